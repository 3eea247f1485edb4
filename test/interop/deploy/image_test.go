package deploy

import (
	"bytes"
	"debug/elf"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/moby/buildkit/frontend/dockerfile/instructions"
	"github.com/moby/buildkit/frontend/dockerfile/linter"
	"github.com/moby/buildkit/frontend/dockerfile/parser"
	"github.com/moby/patternmatcher"
	"github.com/moby/patternmatcher/ignorefile"
	"github.com/stretchr/testify/require"
)

// root is the directory of the Dockerfile.
const root = "../../.."

// maxImage bounds the program, which is nearly all that the image has, in bytes.
const maxImage = 40 << 20

// image is what the Dockerfile makes: the program, and how a container runs it.
type image struct {
	bin         string
	env         []string
	command     []string
	healthcheck []string
}

// buildImage lints the Dockerfile, and runs its commands on the files that an engine would send.
func buildImage(t *testing.T) *image {
	text, err := os.ReadFile(filepath.Join(root, "Dockerfile"))
	require.NoError(t, err)
	ast, err := parser.Parse(bytes.NewReader(text))
	require.NoError(t, err)
	require.Empty(t, ast.Warnings)
	stages, args, err := instructions.Parse(ast.AST, linter.New(&linter.Config{
		Warn: func(rule, _, _, msg string, _ []parser.Range) { t.Errorf("Dockerfile: %s: %s", rule, msg) },
	}))
	require.NoError(t, err)
	require.Empty(t, args)
	require.Len(t, stages, 2)

	work := t.TempDir()
	src, out := filepath.Join(work, "src"), filepath.Join(work, "out")
	copyContext(t, src)
	require.NoError(t, os.Mkdir(out, 0o755))
	for _, c := range stages[0].Commands {
		run, ok := c.(*instructions.RunCommand)
		if !ok {
			continue
		}
		cmd := exec.CommandContext(t.Context(), "sh", "-c", strings.ReplaceAll(strings.Join(run.CmdLine, " "), "/out/", out+"/"))
		cmd.Dir = src
		text, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s", text)
	}

	img := &image{bin: filepath.Join(out, "coordinatord")}
	user := ""
	var files []string
	for _, c := range stages[1].Commands {
		switch c := c.(type) {
		case *instructions.EnvCommand:
			for _, e := range c.Env {
				img.env = append(img.env, e.Key+"="+e.Value)
			}
		case *instructions.EntrypointCommand:
			img.command = append(img.command, c.CmdLine...)
		case *instructions.CmdCommand:
			img.command = append(img.command, c.CmdLine...)
		case *instructions.HealthCheckCommand:
			require.Equal(t, "CMD", c.Health.Test[0], "there is no shell")
			img.healthcheck = c.Health.Test[1:]
		case *instructions.CopyCommand:
			files = append(files, c.DestPath)
		case *instructions.UserCommand:
			user = c.User
		}
	}
	require.Contains(t, files, "/etc/ssl/certs/ca-certificates.crt", "where Go looks for the system's CAs")
	require.NotContains(t, []string{"", "0", "root", "0:0"}, user)
	require.Equal(t, "/coordinatord", img.command[0])
	require.Equal(t, "/coordinatord", img.healthcheck[0])
	img.command[0], img.healthcheck[0] = img.bin, img.bin

	info, err := os.Stat(img.bin)
	require.NoError(t, err)
	require.Less(t, info.Size(), int64(maxImage))
	f, err := elf.Open(img.bin)
	require.NoError(t, err)
	defer f.Close()
	libs, err := f.ImportedLibraries()
	require.NoError(t, err)
	require.Empty(t, libs, "it has to run without any library")
	return img
}

// copyContext copies what .dockerignore lets through.
func copyContext(t *testing.T, to string) {
	f, err := os.Open(filepath.Join(root, ".dockerignore"))
	require.NoError(t, err)
	defer f.Close()
	patterns, err := ignorefile.ReadAll(f)
	require.NoError(t, err)
	ignored, err := patternmatcher.New(patterns)
	require.NoError(t, err)
	err = filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		name, err := filepath.Rel(root, path)
		if err != nil || name == "." {
			return err
		}
		if d.IsDir() && strings.HasPrefix(name, ".") {
			return filepath.SkipDir // ignored, and large
		}
		skip, err := ignored.MatchesOrParentMatches(name)
		if err != nil || skip || !d.Type().IsRegular() {
			return err
		}
		text, err := os.ReadFile(path)
		target := filepath.Join(to, name)
		return errors.Join(err, os.MkdirAll(filepath.Dir(target), 0o755), os.WriteFile(target, text, 0o644))
	})
	require.NoError(t, err)
}
