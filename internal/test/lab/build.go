package lab

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/test/realkafka"
)

// Build builds the daemon with the build tags and returns the path of the binary in dir. The tag plant_NAME plants the fault NAME of
// internal/plant. Binaries are cached in bin/linked of the repository: several packages need the same one, and linking takes seconds.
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

// buildFlags turns tags into flags of go build.
func buildFlags(tags []string) (flags []string) {
	tags = slices.Clone(tags)
	for i, tag := range tags {
		if name, ok := strings.CutPrefix(tag, "plant_"); ok {
			tags[i] = "plant"
			flags = append(flags, "-ldflags", "-X github.com/coordinatord/coordinatord/internal/plant.chosen="+name)
		}
	}
	return append(flags, "-tags", strings.Join(tags, ","))
}
