package rollout

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/internal/test/lab"
	"github.com/coordinatord/coordinatord/internal/test/testca"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/interop/member"
	"github.com/coordinatord/coordinatord/interop/testbed"
)

// One more pod than the replicas still gets a partition, and two more need lanes.
const (
	replicas   = 2
	partitions = replicas + 1
)

// A side is the bootstrap.servers of a pod, or the home of a group.
type side string

const (
	kafka  side = "kafka"
	daemon side = "daemon"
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

	pods       []*pod // running, oldest first
	started    int
	lastExit   time.Time // of a member; a static one stays until its successor has work
	stopFeed   func()
	background sync.WaitGroup // ends with the test's context
	figures    []string       // for the row's line of the table
}

type pod struct {
	name     string
	side     side
	instance string // group.instance.id
	process  *testbed.Process
	work     atomic.Int64 // records or transactions
	commits  atomic.Int64 // acknowledged ones
	// uncommitted means that it has handled a record since its last commit or revocation.
	uncommitted atomic.Bool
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
	for deadline := time.Now().Add(*patience); ; time.Sleep(testbed.Interval) {
		for _, p := range d.pods {
			select {
			case <-p.process.Done():
				d.T.Fatalf("%s has exited before %s: %v", p.name, event, p.process.Err())
			default:
			}
		}
		err := lab.Try(condition)
		if err == nil {
			d.step("%s", event)
			return
		}
		if time.Now().After(deadline) {
			d.T.Fatalf("stalled before %s: %v", event, err)
		}
	}
}

// start adds a pod. A static one takes the first free instance id.
func (d *deployment) start(s side) *pod {
	d.started++
	p := &pod{name: fmt.Sprint(s, "-pod-", d.started), side: s}
	for i := 0; d.app.static && p.instance == ""; i++ {
		id := fmt.Sprint("instance-", i)
		if !slices.ContainsFunc(d.pods, func(other *pod) bool { return other.instance == id }) {
			p.instance = id
		}
	}
	d.step("start %s %s", p.name, p.instance)
	cmd := d.command(d, p)
	cmd.Stderr = testbed.Lines(func(text []byte) { d.note(p.name, "stderr: %s", text) })
	if d.app.transactional {
		d.watchTransactions(p, cmd)
	} else {
		d.watchConsumer(p, cmd)
	}
	p.process = testbed.StartProcess(d.T, p.name, cmd)
	d.pods = append(d.pods, p)
	return p
}

func (d *deployment) watchConsumer(p *pod, cmd *exec.Cmd) {
	cmd.Stdout = testbed.Lines(func(text []byte) {
		var line member.Line
		if json.Unmarshal(text, &line) != nil {
			d.note(p.name, "%s", text) // Log4j writes here
			return
		}
		d.add(p, line)
	})
}

// watchTransactions keeps each transaction open for a while after its offsets are staged, so that a hand-over meets one.
func (d *deployment) watchTransactions(p *pod, cmd *exec.Cmd) {
	stdin, err := cmd.StdinPipe()
	require.NoError(d.T, err)
	cmd.Stdout = testbed.Lines(func(text []byte) {
		d.note(p.name, "%s", text)
		if bytes.HasPrefix(text, []byte("staged")) {
			p.work.Add(1)
			lab.Pause(d.T.Context(), 1500*time.Millisecond)
			io.WriteString(stdin, "\n")
		}
	})
}

// stop ends a pod by SIGTERM. A transactional driver dies of it, mostly in an open transaction.
func (d *deployment) stop(p *pod) {
	d.T.Helper()
	if d.app.library == java && d.app.protocol == cooperative {
		d.awaitRejoined(p)
	}
	d.step("stop %s", p.name)
	ctx, cancel := context.WithTimeout(d.T.Context(), *patience)
	defer cancel()
	require.NoError(d.T, p.process.Stop(ctx), p.name)
	d.remove(p)
}

// awaitRejoined waits until a Java pod has left the last rebalance, which it does only in a poll, after the group is stable. Until then it
// goes on with its cooperative partitions, but can commit nothing, and close reports them as lost. So only a commit proves the end.
func (d *deployment) awaitRejoined(p *pod) {
	d.T.Helper()
	before := p.commits.Load()
	d.await(p.name+" has rejoined", func(a *lab.Attempt) {
		require.True(a, p.commits.Load() > before || !p.uncommitted.Load(), "it does not commit")
	})
}

func (d *deployment) kill(p *pod) {
	d.step("kill %s", p.name)
	p.process.Kill()
	d.killed = append(d.killed, p.name)
	d.remove(p)
}

func (d *deployment) remove(p *pod) {
	d.exited(p)
	d.lastExit = time.Now()
	d.pods = slices.DeleteFunc(slices.Clone(d.pods), func(other *pod) bool { return other == p })
}

// awaitWork waits until each pod has done further work, and then for progress.
func (d *deployment) awaitWork() {
	d.T.Helper()
	before := map[*pod]int64{}
	for _, p := range d.pods {
		before[p] = p.work.Load()
	}
	d.await("all pods work", func(a *lab.Attempt) {
		d.requireAssigned(a)
		for _, p := range d.pods {
			require.Greater(a, p.work.Load(), before[p]+1, "%s gets no work", p.name)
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
	owners := map[*pod]bool{}
	for _, t := range held {
		owners[t.pod] = true
	}
	require.GreaterOrEqual(t, len(held), partitions, "partitions with an owner")
	require.GreaterOrEqual(t, len(owners), min(len(d.pods), partitions), "pods with a partition")
}

func (d *deployment) awaitAssigned() {
	d.T.Helper()
	d.await("the partitions are assigned", func(a *lab.Attempt) { d.requireAssigned(a) })
}

// awaitProgress waits until each partition has advanced.
func (d *deployment) awaitProgress() {
	d.T.Helper()
	since := now()
	d.await("all partitions advance", func(a *lab.Attempt) { require.Empty(a, d.idlePartitions(since), "these partitions stand still") })
}

// scale starts pods on a side, or stops the oldest, until there are n, and waits until all work.
func (d *deployment) scale(s side, n int) {
	d.T.Helper()
	for len(d.pods) < n {
		d.start(s)
	}
	for len(d.pods) > n {
		d.stop(d.pods[0])
	}
	d.awaitWork()
}

// replace is one step of a rolling deploy: the oldest pod stops once a new one has work. A static one stops first, as in a StatefulSet.
func (d *deployment) replace(to side) {
	d.T.Helper()
	n := len(d.pods)
	if d.app.static {
		d.stop(d.pods[0])
		p := d.start(to)
		d.await("the successor works", func(a *lab.Attempt) { require.Positive(a, p.work.Load()) })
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
	for range len(d.pods) {
		d.replace(to)
	}
}
