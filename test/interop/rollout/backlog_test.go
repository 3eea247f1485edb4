package rollout

import (
	"os"
	"os/exec"
	"slices"
	"testing"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/pods"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// In these rows a group goes back to whole partitions while one key has a backlog.
func TestWaysBackFromABacklog(t *testing.T) {
	plain := application{library: librdkafka, protocol: cooperative}
	exact := application{library: librdkafka, protocol: eager, transactional: true}
	runRows(t, oneBroker, []row{
		{story: "backlog-return", app: plain, play: returnFromBacklog},
		{story: "backlog-return", app: application{library: franz, protocol: consumer}, play: returnFromBacklog},
		{story: "backlog-return", app: exact, play: returnFromBacklog, prepare: smallTransactions},
		{story: "backlog-disable", app: application{library: franz, protocol: eager}, play: disableInBacklog},
		{story: "backlog-stopped", app: plain, play: disableStopped},
		{story: "backlog-deserted", app: plain, play: desert},
		{story: "backlog-deserted", app: exact, play: desertTransactions, prepare: smallTransactions},
		{story: "backlog-recreated", app: exact, play: recreateTransactions, prepare: smallTransactions},
		{story: "backlog-exported", app: exact, play: exportTransactions, prepare: smallTransactions},
	})
}

// A burst is a run of offsets that all have the key of the first.
type burst struct {
	partition int32
	from, to  int64
}

// keyAt is keyOf with the burst. The caller holds mu.
func (h *history) keyAt(partition int32, offset int64) string {
	if b := h.burst; partition == b.partition && b.from <= offset && offset < b.to {
		offset = b.from
	}
	return keyOf(partition, offset)
}

// smallTransactions makes a pod need more than two minutes for a burst.
func smallTransactions(_ *testing.T, d *deployment, _ *testbed.Options) {
	command := d.command
	d.command = func(d *deployment, p *pods.Pod) *exec.Cmd {
		cmd := command(d, p)
		cmd.Env = append(os.Environ(), "INTEROP_MAX_BATCH=8")
		return cmd
	}
}

func (d *deployment) describe(t require.TestingT) (g httpapi.Group) {
	d.Get(t, httpapi.GroupPath(d.group), &g)
	return g
}

// fallBehind splits a guarded group, and gives one key so many records. It returns once another lane has committed beyond them.
func (d *deployment) fallBehind(records int64) {
	d.begin(kafka)
	d.roll(daemon)
	d.awaitHome(daemon)
	d.split()
	d.stopFeed()
	d.await("the pods have caught up", func(a *lab.Attempt) { require.Empty(a, d.verdict().Lost) })
	var partition int32
	d.await("two pods share a partition", func(a *lab.Attempt) { partition = d.sharedPartition(a) })
	d.mu.Lock()
	d.burst = burst{partition, d.progress[partition].end, d.progress[partition].end + records}
	d.mu.Unlock()
	d.fill(partition, d.burst.to+2*keys)
	d.await("a lane is ahead", func(a *lab.Attempt) {
		require.GreaterOrEqual(a, d.handledBeyond(partition, d.burst.to), 2)
	})
	d.startFeed()
}

func (d *deployment) sharedPartition(t require.TestingT) int32 {
	groups, err := d.DaemonAdmin().DescribeGroups(d.T.Context(), d.group)
	require.NoError(t, err)
	var owners [partitions]int
	for _, m := range groups[d.group].Members {
		if assigned, ok := m.Assigned.AsConsumer(); ok && len(assigned.Topics) > 0 {
			for _, p := range assigned.Topics[0].Partitions {
				owners[p]++
			}
		}
	}
	require.Greater(t, slices.Max(owners[:]), 1)
	return int32(slices.Index(owners[:], slices.Max(owners[:])))
}

// handledBeyond counts the handler calls of a partition from an offset on.
func (h *history) handledBeyond(partition int32, offset int64) (n int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, c := range h.calls {
		if c.Partition == partition && c.Offset >= offset {
			n++
		}
	}
	return n
}

// awaitBurst waits for the burst in steps, each of which has the row's patience.
func (d *deployment) awaitBurst() {
	const step = 100
	for left := d.burst.to - d.burst.from; left > 0; left -= step {
		d.await("the slowest lane advances", func(a *lab.Attempt) {
			p, offset := d.burst.partition, d.burst.to-max(1, left-step)
			after := d.handledBeyond(p, offset)
			require.Greater(a, after, d.handledBeyond(p, d.burst.to))
		})
	}
}

// awaitReason does not end the row if the group returns without giving the reason, so that the oracle can count the repeats.
func (d *deployment) awaitReason(pattern string) {
	d.await("the return has the reason "+pattern, func(a *lab.Attempt) {
		if g := d.describe(a); assert.NotEqual(d.T, string(kafka), g.Home, "the group has not waited") {
			require.Regexp(a, pattern, g.Reason)
		}
	})
}

func (d *deployment) stopSide(s side) {
	for _, p := range d.pods.Running {
		if p.Side == s {
			d.stop(p)
		}
	}
}

const waitsForLane = `lane \d+ .* is at offset \d+, and the faster lanes wait`

func returnFromBacklog(d *deployment) {
	d.fallBehind(750)
	d.pods.Start(kafka)
	d.awaitReason(waitsForLane)
	d.awaitBurst()
	d.awaitHome(kafka)
	d.awaitProgress()
}

func disableInBacklog(d *deployment) {
	d.fallBehind(500)
	cmd := d.Cmd("lanes", "disable", d.group, "--timeout", "10s")
	out, _ := cmd.CombinedOutput() // the exit code is judged
	assert.Equal(d.T, 1, cmd.ProcessState.ExitCode())
	assert.Regexp(d.T, `--force ends it and repeats up to \d+ committed records.*`+waitsForLane, string(out))
	d.awaitBurst()
	d.Command(d.T, "lanes", "disable", d.group)
	d.awaitProgress()
}

// disableStopped has the next pod level the lanes, after an export was refused.
func disableStopped(d *deployment) {
	d.fallBehind(500)
	d.stopSide(daemon)
	out, err := d.Cmd("groups", "export", "--group", d.group, "--to", d.Kafka.Bootstrap(), "--execute").CombinedOutput()
	require.Error(d.T, err)
	assert.Regexp(d.T, `up to \d+ records.*--force`, string(out))
	d.Command(d.T, "lanes", "disable", d.group)
	d.stopFeed()
	d.pods.Start(daemon)
	d.awaitBurst()
	d.Command(d.T, "lanes", "disable", d.group)
	d.startFeed()
	d.awaitProgress()
}

// desert stops the daemon's pods while the return waits. Only reported repeats are excused.
func desert(d *deployment) {
	d.fallBehind(750)
	began := testbed.Now()
	d.pods.Start(kafka)
	d.awaitReason(waitsForLane)
	d.stopSide(daemon)
	d.awaitHome(kafka)
	d.stopFeed()
	d.awaitBurst()
	d.excuseReported(began)
	require.NotEmpty(d.T, d.unmerged, "the repeats are reported")
}

// desertTransactions has the return wait without any member, also under a new leader, until a pod on the daemon levels the lanes.
func desertTransactions(d *deployment) {
	d.fallBehind(250)
	d.stopFeed()
	d.pods.Start(kafka)
	d.awaitReason(waitsForLane)
	d.stopSide(daemon)
	d.awaitReason(`commits in transactions.*--force`)
	d.Daemons.Kill()
	require.NoError(d.T, d.Daemons.Start(d.T.Context()))
	d.awaitReason(`commits in transactions.*--force`)
	d.pods.Start(daemon)
	d.awaitBurst()
	d.awaitHome(kafka)
	d.startFeed()
	d.awaitProgress()
}
