package lab

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/coordinatord/coordinatord/internal/test/realkafka"
)

// Released is the commit of the release before this one: a cluster of it is upgraded daemon by daemon.
const Released = "6aca5b6"

// BuildReleased builds the daemon of that commit and returns the path of the binary, which is in dir. It needs the repository's history.
func BuildReleased(ctx context.Context, dir string) (string, error) {
	return BuildWithReleased(ctx, dir, "coordinatord", "./cmd/coordinatord")
}

// BuildWithReleased is BuildReleased for another program: a main package of that commit, or the absolute path of a Go file, which then
// imports the packages of that commit.
func BuildWithReleased(ctx context.Context, dir, name, program string) (string, error) {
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
	bin := filepath.Join(dir, name+"-"+Released)
	for _, step := range []struct {
		in   string
		args []string
	}{
		{root, []string{"git", "archive", "-o", archive, Released}},
		{tree, []string{"tar", "-xf", archive}},
		{tree, []string{"go", "build", "-o", bin, program}},
	} {
		cmd := exec.CommandContext(ctx, step.args[0], step.args[1:]...)
		cmd.Dir = step.in
		if out, err := cmd.CombinedOutput(); err != nil {
			return "", fmt.Errorf("build %s of %s: %w\n%s", name, Released, err, out)
		}
	}
	return bin, nil
}
