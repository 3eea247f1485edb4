package lab

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/test/realkafka"
)

// Build builds the daemon with the build tags and returns the path of the binary in dir. The tag plant_NAME plants the fault NAME of
// internal/plant, and the tag race turns the race detector on.
// Binaries are cached in bin/linked of the repository: several packages need the same one, and linking takes seconds.
func Build(ctx context.Context, dir string, tags ...string) (string, error) {
	root, err := realkafka.RepoDir()
	if err != nil {
		return "", err
	}
	shared := filepath.Join(root, "bin", "linked")
	lock, err := realkafka.Lock(shared)
	if err != nil {
		return "", fmt.Errorf("build the daemon: %w", err)
	}
	defer func() { _ = lock.Close() }()

	name := strings.Join(append([]string{"coordinatord"}, tags...), "-")
	linked := filepath.Join(shared, name)
	args := append([]string{"build", "-o", linked}, buildFlags(tags)...)
	cmd := exec.CommandContext(ctx, "go", append(args, "./cmd/coordinatord")...)
	cmd.Dir = root // The caller may be in another module of the repository.
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("build the daemon: %w\n%s", err, out)
	}
	// A copy: the next one to build may have changed a file, while this one still starts daemons.
	binary, err := os.ReadFile(linked)
	if err != nil {
		return "", fmt.Errorf("build the daemon: %w", err)
	}
	bin := filepath.Join(dir, name)
	return bin, os.WriteFile(bin, binary, 0o755)
}

// BuildLikeCaller is [Build] with the tags of the running program, and with the race detector if that has it. The two then share their
// compiled packages.
func BuildLikeCaller(ctx context.Context, dir string) (string, error) {
	info, ok := debug.ReadBuildInfo()
	if !ok || len(info.Settings) == 0 {
		return "", errors.New("build the daemon: this program does not know its build flags")
	}
	var tags []string
	for _, setting := range info.Settings {
		switch setting.Key {
		case "-race":
			tags = append(tags, "race")
		case "-tags":
			tags = append(tags, strings.Split(setting.Value, ",")...)
		}
	}
	return Build(ctx, dir, tags...)
}

// buildFlags turns tags into flags of go build.
func buildFlags(tags []string) (flags []string) {
	tags = slices.Clone(tags)
	if i := slices.Index(tags, "race"); i >= 0 {
		tags = slices.Delete(tags, i, i+1)
		flags = append(flags, "-race")
	}
	for i, tag := range tags {
		if name, ok := strings.CutPrefix(tag, "plant_"); ok {
			tags[i] = "plant"
			flags = append(flags, "-ldflags", "-X github.com/coordinatord/coordinatord/internal/plant.chosen="+name)
		}
	}
	return append(flags, "-tags", strings.Join(tags, ","))
}
