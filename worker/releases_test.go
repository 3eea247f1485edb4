package worker

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// TestOldAndNewReleases runs worker processes of the last release and of this tree against the daemon of either.
func TestOldAndNewReleases(t *testing.T) {
	kafka := startKafka(t)
	dir := t.TempDir()
	source, err := filepath.Abs("testdata/member/main.go")
	require.NoError(t, err)
	oldWorker, err := lab.LastRelease.BuildProgram(t.Context(), dir, "member", source)
	require.NoError(t, err)
	newWorker := filepath.Join(dir, "member")
	out, err := exec.CommandContext(t.Context(), "go", "build", "-o", newWorker, source).CombinedOutput()
	require.NoError(t, err, "%s", out)
	oldDaemon, err := lab.LastRelease.Build(t.Context(), dir)
	require.NoError(t, err)
	unfiltered, err := lab.BeforeLanes.Build(t.Context(), dir)
	require.NoError(t, err)
	newDaemon, err := daemonBinary()
	require.NoError(t, err)

	for _, c := range []struct {
		name, daemon string
		workers      [3]string
	}{
		{"old workers, new daemon", newDaemon, [3]string{oldWorker, oldWorker, oldWorker}},
		{"new workers, old daemon", oldDaemon, [3]string{newWorker, newWorker, newWorker}},
		{"new workers, daemon without filters", unfiltered, [3]string{newWorker, newWorker, newWorker}},
		{"both workers, new daemon", newDaemon, [3]string{newWorker, oldWorker, newWorker}},
	} {
		t.Run(c.name, func(t *testing.T) {
			bootstrap := startBinary(t, c.daemon, append([]string{"serve", "--kafka-brokers", kafka, "--first-broker-id", "1"}, quickRebalances...)...)
			cl, err := kgo.NewClient(kgo.SeedBrokers(bootstrap))
			require.NoError(t, err)
			defer cl.Close()
			versions, err := requestAPIVersions(t.Context(), cl)
			require.NoError(t, err)
			require.Equal(t, c.daemon != unfiltered, supports(versions, krframe.FeatureFilter))
			newPipeline(t, &dev{t, bootstrap, cl}, 1).joinLeaveAndKill(c.workers)
		})
	}
}

// joinLeaveAndKill runs three programs that share a partition under a live producer. The first leaves, and the third is killed.
func (p *pipeline) joinLeaveAndKill(programs [3]string) {
	// All append to one file, so its lines are in the order of handling.
	journal, err := os.OpenFile(filepath.Join(p.t.TempDir(), "journal"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	require.NoError(p.t, err)
	defer journal.Close()
	read := func() string {
		text, err := os.ReadFile(journal.Name())
		require.NoError(p.t, err)
		return string(text)
	}
	join := func(program, id, session string) *exec.Cmd {
		cmd := exec.CommandContext(p.t.Context(), program, p.bootstrap, p.name, id, session)
		cmd.Stdout, cmd.Stderr = journal, p.t.Output()
		require.NoError(p.t, cmd.Start())
		p.t.Cleanup(func() { _ = cmd.Wait() })
		p.feedUntil(id+" handles records", func() bool { return strings.Count(read(), id+" ") >= 50 })
		return cmd
	}
	first, second := join(programs[0], "first", "5m"), join(programs[1], "second", "5m")
	killed := join(programs[2], "killed", "3s")
	require.NoError(p.t, first.Process.Signal(syscall.SIGTERM))
	p.feed(keys(60, 30)...)
	require.NoError(p.t, first.Wait())
	require.NoError(p.t, killed.Process.Kill())
	p.feed(keys(60, 30)...)
	p.committed(p.name, p.name, 0, p.ends[0])
	require.NoError(p.t, second.Process.Signal(syscall.SIGTERM))
	require.NoError(p.t, second.Wait())

	got, handledBy := map[string][]string{}, map[string][]string{}
	for line := range strings.Lines(read()) {
		f := strings.Fields(line)
		id, key, at := f[0], f[1], f[2]
		if len(handledBy[at]) == 0 {
			got[key] = append(got[key], at)
		}
		require.False(p.t, slices.ContainsFunc(handledBy[at], func(by string) bool { return by != "killed" }), "%s repeats %s after %v", id, at, handledBy[at])
		handledBy[at] = append(handledBy[at], id)
	}
	require.Equal(p.t, p.want, got)
}
