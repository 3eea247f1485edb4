package realkafka

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// NodePackages returns the directory in which the packages of test/interop/drivers/node are installed. They are installed again when their lock
// file changes.
func NodePackages(ctx context.Context) (string, error) {
	root, errRoot := RepoDir()
	cache, errCache := CacheDir()
	if err := errors.Join(errRoot, errCache); err != nil {
		return "", err
	}
	source, dir := filepath.Join(root, "test", "interop", "drivers", "node"), filepath.Join(cache, "interop", "node")
	lock, err := os.ReadFile(filepath.Join(source, "package-lock.json"))
	if err != nil {
		return "", err
	}
	return dir, Once(ctx, dir, string(lock), func() error {
		for _, name := range []string{"package.json", "package-lock.json"} {
			text, err := os.ReadFile(filepath.Join(source, name))
			if err != nil {
				return err
			}
			if err := os.WriteFile(filepath.Join(dir, name), text, 0o644); err != nil {
				return err
			}
		}
		cmd := exec.CommandContext(ctx, "npm", "ci", "--silent", "--no-audit", "--no-fund")
		cmd.Dir = dir
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w\n%s", cmd, err, out)
		}
		return nil
	})
}
