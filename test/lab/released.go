package lab

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/coordinatord/coordinatord/test/realkafka"
)

// A Release is the commit of a released version.
type Release string

const (
	// LastRelease is the one from which a cluster is upgraded daemon by daemon.
	LastRelease = WithPositions
	// WithPositions is v0.5.0, the first release that mirrors every group and keeps the positions of partitions without a commit.
	WithPositions Release = "5b75d43c"
	// WithHomes is v0.4.0, the first release with homes, parked keys and scaling in place.
	WithHomes Release = "eda3f0c0"
	// BeforeLanes is v0.2.0, which has no lanes, streams groups, filtered fetch or views that grow.
	BeforeLanes Release = "6aca5b6"
)

// Build builds the release's daemon and returns the path of the binary, which is in dir. It needs the repository's history.
func (r Release) Build(ctx context.Context, dir string) (string, error) {
	return r.BuildProgram(ctx, dir, "coordinatord", "./cmd/coordinatord")
}

// BuildProgram is Build for another program: a main package of that commit, or the absolute path of a Go file, which then
// imports the packages of that commit.
func (r Release) BuildProgram(ctx context.Context, dir, name, program string) (string, error) {
	root, err := realkafka.RepoDir()
	if err != nil {
		return "", err
	}
	tree := filepath.Join(dir, "released")
	if err := os.MkdirAll(tree, 0o755); err != nil {
		return "", err
	}
	defer func() { _ = os.RemoveAll(tree) }()
	archive := filepath.Join(dir, "released.tar")
	defer func() { _ = os.Remove(archive) }()
	bin := filepath.Join(dir, name+"-"+string(r))
	for _, step := range []struct {
		in   string
		args []string
	}{
		{root, []string{"git", "archive", "-o", archive, string(r)}},
		{tree, []string{"tar", "-xf", archive}},
		{tree, []string{"go", "build", "-o", bin, program}},
	} {
		cmd := exec.CommandContext(ctx, step.args[0], step.args[1:]...)
		cmd.Dir = step.in
		if out, err := cmd.CombinedOutput(); err != nil {
			return "", fmt.Errorf("build %s of %s: %w\n%s", name, r, err, out)
		}
	}
	return bin, nil
}
