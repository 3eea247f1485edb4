package rollout

import (
	"os/exec"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/testca"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/pods"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// One more pod than the replicas still gets a partition, and two more need lanes.
const (
	replicas   = 2
	partitions = replicas + 1
)

type side = pods.Side

const (
	kafka  = pods.Kafka
	daemon = pods.Daemon
)

// A deployment is the pods of one group. Its methods run on the row's goroutine.
type deployment struct {
	*testbed.Bed
	*history
	app       application
	group     string
	command   podCommand
	authority *testca.Authority // nil: no TLS
	proxy     *testbed.Proxy    // between the daemons and Kafka, in some rows

	pods       *pods.Set
	lastExit   time.Time // of a member; a static one stays until its successor has work
	stopFeed   func()
	background *testbed.Background
	figures    []string // for the row's line of the table
}

func (d *deployment) bootstrap(s side) string {
	switch {
	case s == daemon:
		return d.Daemons.Bootstrap()
	case d.authority != nil:
		return d.Kafka.Encrypted()
	}
	return d.Kafka.Bootstrap()
}

// await repeats a condition until it holds. A pod that exits meanwhile fails the row.
func (d *deployment) await(event string, condition func(*lab.Attempt)) {
	d.T.Helper()
	testbed.Until(d.T, *patience, testbed.Interval, event, func() error {
		for _, p := range d.pods.Running {
			require.False(d.T, p.Exited(), "%s has exited before %s: %v", p.Name, event, p.Err())
		}
		return lab.Try(condition)
	})
	d.Step("%s", event)
}

func (d *deployment) newPods() *pods.Set {
	watch := pods.Watch{Timeline: &d.Timeline, Line: d.add}
	if d.app.transactional {
		watch.Hold = 1500 * time.Millisecond
	}
	set := pods.NewSet(d.T, watch, func(p *pods.Pod) *exec.Cmd { return d.command(d, p) })
	set.Static = d.app.static
	return set
}

// stop ends a pod by SIGTERM. A transactional driver dies of it, mostly in an open transaction.
func (d *deployment) stop(p *pods.Pod) {
	d.T.Helper()
	if d.app.library == java && d.app.protocol == cooperative {
		d.awaitRejoined(p)
	}
	require.NoError(d.T, d.pods.Stop(p, *patience), p.Name)
	d.noteExit(p)
}

// awaitRejoined waits until a Java pod has left the last rebalance, which it does only in a poll, after the group is stable. Until then it
// goes on with its cooperative partitions, but can commit nothing, and close reports them as lost. So only a commit proves the end.
func (d *deployment) awaitRejoined(p *pods.Pod) {
	d.T.Helper()
	before := p.Commits()
	d.await(p.Name+" has rejoined", func(a *lab.Attempt) {
		require.True(a, p.Commits() > before || !p.Uncommitted(), "it does not commit")
	})
}

func (d *deployment) kill(p *pods.Pod) {
	d.pods.Kill(p)
	d.killed = append(d.killed, p.Name)
	d.noteExit(p)
}

func (d *deployment) noteExit(p *pods.Pod) {
	d.exited(p)
	d.lastExit = time.Now()
}

// awaitWork waits until each pod has done further work, and then for progress.
func (d *deployment) awaitWork() {
	d.T.Helper()
	before := map[*pods.Pod]int64{}
	for _, p := range d.pods.Running {
		before[p] = p.Work()
	}
	d.await("all pods work", func(a *lab.Attempt) {
		d.requireAssigned(a)
		for _, p := range d.pods.Running {
			require.Greater(a, p.Work(), before[p]+1, "%s gets no work", p.Name)
		}
	})
	d.awaitProgress()
}

// requireAssigned requires that no rebalance is under way. A pod that stops during one loses its last commit, on Kafka too.
func (d *deployment) requireAssigned(t require.TestingT) {
	if d.app.transactional || d.app.library == streams {
		return // these drivers print no assignments
	}
	held := d.held()
	owners := map[*pods.Pod]bool{}
	for _, t := range held {
		owners[t.pod] = true
	}
	require.GreaterOrEqual(t, len(held), partitions, "partitions with an owner")
	require.GreaterOrEqual(t, len(owners), min(len(d.pods.Running), partitions), "pods with a partition")
}

func (d *deployment) awaitAssigned() {
	d.T.Helper()
	d.await("the partitions are assigned", func(a *lab.Attempt) { d.requireAssigned(a) })
}

// awaitProgress waits until each partition has advanced.
func (d *deployment) awaitProgress() {
	d.T.Helper()
	since := testbed.Now()
	d.await("all partitions advance", func(a *lab.Attempt) { require.Empty(a, d.idlePartitions(since), "these partitions stand still") })
}

// scale starts pods on a side, or stops the oldest, until there are n, and waits until all work.
func (d *deployment) scale(s side, n int) {
	d.T.Helper()
	for len(d.pods.Running) < n {
		d.pods.Start(s)
	}
	for len(d.pods.Running) > n {
		d.stop(d.pods.Running[0])
	}
	d.awaitWork()
}

// replace is one step of a rolling deploy: the oldest pod stops once a new one has work. A static one stops first, as in a StatefulSet.
func (d *deployment) replace(to side) {
	d.T.Helper()
	n := len(d.pods.Running)
	if d.app.static {
		d.stop(d.pods.Running[0])
		p := d.pods.Start(to)
		d.await("the successor works", func(a *lab.Attempt) { require.Positive(a, p.Work()) })
		d.lastExit = time.Now()
		d.awaitWork()
		return
	}
	d.scale(to, n+1)
	d.scale(to, n)
}

// roll replaces all pods.
func (d *deployment) roll(to side) {
	d.T.Helper()
	for range len(d.pods.Running) {
		d.replace(to)
	}
}
