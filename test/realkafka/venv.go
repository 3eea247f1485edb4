package realkafka

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// Venv returns the interpreter of a Python environment with the clients of test/interop/drivers/python/requirements.txt. The first call
// installs them.
func Venv(ctx context.Context) (string, error) {
	return InstallPython(ctx, "interop/python", "test/interop/drivers/python/requirements.txt")
}

// InstallPython returns the interpreter of the Python environment .cache/<name>/venv. It is made again when the file of requirements, a
// path within the repository, changes.
func InstallPython(ctx context.Context, name, requirements string) (string, error) {
	root, err := RepoDir()
	if err != nil {
		return "", err
	}
	cache, err := CacheDir()
	if err != nil {
		return "", err
	}
	list := filepath.Join(root, requirements)
	text, err := os.ReadFile(list)
	if err != nil {
		return "", err
	}
	dir := filepath.Join(cache, name)
	venv := filepath.Join(dir, "venv")
	return filepath.Join(venv, "bin", "python"), Once(ctx, dir, string(text), func() error {
		for _, cmd := range []*exec.Cmd{
			exec.CommandContext(ctx, "python3", "-m", "venv", "--clear", venv),
			exec.CommandContext(ctx, filepath.Join(venv, "bin", "pip"), "install", "-q", "--disable-pip-version-check", "-r", list),
		} {
			if out, err := cmd.CombinedOutput(); err != nil {
				return fmt.Errorf("%s: %w\n%s", cmd, err, out)
			}
		}
		return nil
	})
}
