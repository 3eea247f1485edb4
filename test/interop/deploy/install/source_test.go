package install

import (
	"context"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/deploy/internal/shell"
)

const (
	module  = "github.com/coordinatord/coordinatord"
	version = "1.2.3-rc.1"
)

func repoDir(t *testing.T) string {
	dir, err := realkafka.RepoDir()
	require.NoError(t, err)
	return dir
}

// newRepository returns an empty git repository, in which git ignores the user's settings and reaches only files.
func newRepository(t *testing.T) shell.Shell {
	config := shell.Write(t, t.TempDir(), "gitconfig", "[user]\nname = test\nemail = test@example.com\n[maintenance]\nauto = false\n")
	repo := shell.Shell{Dir: t.TempDir(), Env: []string{"GIT_CONFIG_GLOBAL=" + config, "GIT_CONFIG_NOSYSTEM=1", "GIT_ALLOW_PROTOCOL=file"}}
	repo.Run(t, "git", "init")
	return repo
}

// snapshot returns a new repository with the working tree as its one commit, tagged with version.
func snapshot(t *testing.T) shell.Shell {
	repo := newRepository(t)
	repo.Run(t, "git", "--work-tree", repoDir(t), "add", "--all")
	repo.Run(t, "git", "commit", "-m", "snapshot")
	repo.Run(t, "git", "reset", "--hard")
	repo.Run(t, "git", "tag", "v"+version)
	return repo
}

func TestMakeNamesVersionsAsGoDoes(t *testing.T) {
	script := filepath.Join(repoDir(t), "deploy/release/version.sh")
	require.Empty(t, shell.Shell{Dir: t.TempDir()}.Run(t, "sh", script))

	repo, binary := newRepository(t), filepath.Join(t.TempDir(), "program")
	shell.Write(t, repo.Dir, "go.mod", "module example.com/program\n\n"+goDirective(t))
	shell.Write(t, repo.Dir, "main.go", "package main\n\nfunc main() {}\n")
	const commit = "git add . && git commit --allow-empty -m next"
	for _, step := range []string{commit, "git tag v1.9.9-rc.1", commit, "git tag v1.9.9 && git tag very-good", commit, "echo >>main.go"} {
		repo.Run(t, "sh", "-c", step)
		// Go remembers the version of a commit in the module cache.
		repo.Run(t, "env", "GOMODCACHE="+t.TempDir(), "CGO_ENABLED=0", "go", "build", "-trimpath", "-buildvcs=true", "-o", binary)
		require.Contains(t, repo.Run(t, "go", "version", "-m", binary), "example.com/program\t"+repo.Run(t, "sh", script)+"\t", step)
	}
}

func goDirective(t *testing.T) string {
	return regexp.MustCompile(`(?m)^go .*\n`).FindString(shell.Read(t, repoDir(t), "go.mod"))
}

func TestBuildsKnowTheirVersion(t *testing.T) {
	if testing.Short() {
		t.Skip("make release-check runs this")
	}
	repo := snapshot(t)
	build := []string{"env", "CGO_ENABLED=0", "GOFLAGS=-trimpath -buildvcs=false", "make", "build"}
	repo.Run(t, build...)
	require.Contains(t, repo.Run(t, "bin/coordinatord", "version"), " v"+version+" ")

	archive := shell.Shell{Dir: t.TempDir()}
	repo.Run(t, "sh", "-c", `git archive HEAD | tar -x -C "$0"`, archive.Dir)
	archive.Run(t, build...)
	require.Contains(t, archive.Run(t, "bin/coordinatord", "version"), " devel-"+repo.Run(t, "git", "rev-parse", "HEAD")[:12]+" ")
}

// The daemon is installed from a git URL, and the program of docs/guides/worker.md, in a module of its own, handles a record through it.
func TestGoInstallAndImport(t *testing.T) {
	repo := snapshot(t)
	repo.Run(t, "git", "config", "--global", "url.file://"+repo.Dir+".insteadOf", "https://"+module)
	repo.Run(t, "go", "mod", "download")
	// A module cache of its own keeps the made-up version out of the user's, which serves as the only proxy.
	bin := t.TempDir()
	user := shell.Shell{Dir: t.TempDir(), Env: append(repo.Env,
		"GOPROXY=file://"+repo.Run(t, "go", "env", "GOMODCACHE")+"/cache/download", "GOSUMDB=off", "GONOPROXY="+module,
		"GOMODCACHE="+t.TempDir(), "GOFLAGS=-modcacherw -trimpath -buildvcs=false", "CGO_ENABLED=0", "GOBIN="+bin,
	)}
	user.Run(t, "go", "install", module+"/cmd/coordinatord@latest")
	daemon := filepath.Join(bin, "coordinatord")
	require.Contains(t, user.Run(t, daemon, "version"), " v"+version+" ")

	port := shell.Ports(t, 3)
	bootstrap := shell.Loopback(port)
	program := regexp.MustCompile("(?s)```go\n(package main.*?)```").FindStringSubmatch(shell.Read(t, repo.Dir, "docs/guides/worker.md"))[1]
	require.Contains(t, program, "localhost:9192")
	shell.Write(t, user.Dir, "main.go", strings.ReplaceAll(program, "localhost:9192", bootstrap))
	user.Run(t, "go", "mod", "init", "example.com/orders")
	user.Run(t, "go", "get", module+"/worker")
	user.Run(t, "go", "install", ".")

	user.Start(t, daemon, "dev", "--topics", "orders:1", "--listen", bootstrap, "--http", "", "--broker-ports", fmt.Sprintf("%d-%d", port+1, port+2),
		"--group.initial.rebalance.delay.ms", "0").AwaitOutput(t, "BOOTSTRAP=")
	ctx, cancel := context.WithTimeout(t.Context(), shell.Patience)
	defer cancel()
	client, err := kgo.NewClient(kgo.SeedBrokers(bootstrap), kgo.DefaultProduceTopic("orders"))
	require.NoError(t, err)
	defer client.Close()
	require.NoError(t, client.ProduceSync(ctx, kgo.KeyStringRecord("key", "value")).FirstErr())
	user.Start(t, filepath.Join(bin, "orders")).AwaitOutput(t, "orders-0@0 key=value")
}
