package stuck

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/pods"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	livenessTimeout = 8 * time.Second // after which a hanging process is killed
	restartDelay    = 2 * time.Second
	gracePeriod     = 30 * time.Second // from SIGTERM to SIGKILL
	pollInterval    = 500 * time.Millisecond
)

// A deployment is the pods of one group. Its methods run on the row's goroutine, unless they say otherwise.
type deployment struct {
	*testbed.Bed
	*ledger
	group   string
	topics  []string // Topic, and those that are joined with it
	command podCommand
	proxy   *testbed.Proxy // between the daemons and Kafka, in some rows

	// Of the pods that start next.
	app       application
	bootstrap string

	pods       []*pod // oldest first
	started    int
	stopFeed   func()
	background *testbed.Background
	figures    []string // for the row's line of the table
}

// A pod is a process that is started again when it exits, and killed when it hangs.
type pod struct {
	name, group, bootstrap, subscription string

	app  application
	stop func()
}

// scale starts pods, or stops the oldest, until there are n.
func (d *deployment) scale(n int) {
	for len(d.pods) < n {
		d.started++
		p := &pod{name: fmt.Sprint("pod-", d.started), group: d.group, bootstrap: d.bootstrap, subscription: d.Topic, app: d.app}
		if len(d.topics) > 1 {
			p.subscription = "^(" + strings.Join(d.topics, "|") + ")$"
		}
		p.stop = d.background.Go(func(ctx context.Context) {
			for life := 1; ctx.Err() == nil; life++ {
				d.runProcess(ctx, p, fmt.Sprint(p.name, ".", life))
				await.Sleep(ctx, restartDelay)
			}
		})
		d.pods = append(d.pods, p)
	}
	var stopping sync.WaitGroup
	for len(d.pods) > n {
		stopping.Go(d.pods[0].stop)
		d.pods = d.pods[1:]
	}
	stopping.Wait()
}

// runProcess runs on the pod's goroutine.
func (d *deployment) runProcess(ctx context.Context, p *pod, name string) {
	alive, dead := context.WithCancel(d.T.Context())
	defer dead()
	cmd := d.command(p)
	cmd.Env = slices.Concat(cmd.Env, p.app.env, []string{member.FaultVariable + "=" + string(p.app.fault)})
	watch := pods.Watch{Timeline: &d.Timeline, Stderr: d.complain, Line: func(_ *pods.Pod, line member.Line) {
		d.add(name, line)
		if line.Event == "failed" && p.app.fault == member.Hang {
			time.AfterFunc(livenessTimeout, dead)
		}
	}}
	d.Note(name, "starts")
	process := &pods.Pod{Name: name}
	if !assert.NoError(d.T, watch.Start(ctx, process, cmd)) { //nolint:testifylint // not on the goroutine of the test
		return
	}
	select {
	case <-process.Done():
	case <-alive.Done():
	case <-ctx.Done():
		grace, cancel := context.WithTimeout(alive, gracePeriod)
		defer cancel()
		process.Stop(grace)
	}
	process.Kill()
	d.add(name, member.Line{Time: testbed.Now(), Event: "exit"})
}

func (d *deployment) await(event string, condition func(*lab.Attempt)) {
	d.T.Helper()
	d.awaitWithin(*patience, event, condition)
}

func (d *deployment) awaitWithin(limit time.Duration, event string, condition func(*lab.Attempt)) {
	d.T.Helper()
	testbed.Until(d.T, limit, pollInterval, event, func() error { return lab.Try(condition) })
	d.Step("%s", event)
}

// awaitHandled waits for the required records that are written by now, except those of some keys.
func (d *deployment) awaitHandled(event string, except ...string) {
	d.T.Helper()
	written := d.entriesWith(func(e *entry) bool { return e.fate == required && !slices.Contains(except, string(e.Key)) })
	d.await(event, func(a *lab.Attempt) {
		if left := d.unhandled(written); len(left) > 0 {
			a.Errorf("%d records are left, first %v", len(left), left[0])
		}
	})
}

// awaitFlow writes a record of each key, and waits for all but those of the parked keys.
func (d *deployment) awaitFlow(parked ...string) {
	d.T.Helper()
	d.write(d.round()...)
	d.awaitHandled("the keys go on", parked...)
}

func (d *deployment) describe(t require.TestingT) (g httpapi.Group) {
	d.Get(t, httpapi.GroupPath(d.group), &g)
	return g
}

// awaitMembers waits until all pods are members with an assignment.
func (d *deployment) awaitMembers() {
	d.T.Helper()
	d.await("all pods are members", func(a *lab.Attempt) {
		g := d.describe(a)
		require.Len(a, g.Members, len(d.pods))
		require.Contains(a, []string{"Stable", "Empty"}, g.State)
		for _, m := range g.Members {
			require.NotEmpty(a, m.Assignment, m.Reason)
		}
	})
}

// begin enables lanes with some flags, and starts the pods and the feed. It returns once each partition has a commit.
func (d *deployment) begin(flags ...string) {
	d.T.Helper()
	if d.app.library != worker {
		d.eventually(append([]string{"lanes", "enable", d.group}, flags...)...)
	}
	d.start()
}

func (d *deployment) start() {
	d.T.Helper()
	if d.app.library == transactional {
		d.readOutput()
	}
	d.write(d.round()...)
	d.scale(d.app.members)
	d.awaitHandled("the pods work")
	d.awaitNoLag()
	d.startFeed()
	d.awaitMembers()
	d.awaitFlow()
}

// awaitNoLag waits until an autoscaler sees no lag. The feed must be stopped.
func (d *deployment) awaitNoLag() {
	d.T.Helper()
	since := time.Now()
	d.await("there is no lag", func(a *lab.Attempt) {
		var lag httpapi.GroupLag
		d.Get(a, httpapi.GroupPath(d.group)+"/lag", &lag)
		require.True(a, lag.MeasuredAt.After(since))
		require.NotNil(a, lag.LagRecords, lag.LagError)
		require.Zero(a, *lag.LagRecords)
		require.Equal(a, new(0.0), lag.LagSeconds)
	})
}

// rest stops the feed, and waits until all but the parked keys are committed.
func (d *deployment) rest(parked ...string) {
	d.T.Helper()
	d.stopFeed()
	d.awaitHandled("the backlog is gone", parked...)
	d.awaitNoLag()
}

// mend stops all pods, so that the group is empty, and starts healthy ones.
func (d *deployment) mend() {
	d.T.Helper()
	d.scale(0)
	d.awaitMembers()
	d.app.fault = ""
	d.scale(d.app.members)
}

// roll replaces the pods one by one.
func (d *deployment) roll(parked ...string) {
	d.T.Helper()
	for range d.app.members {
		d.scale(d.app.members + 1)
		newest := d.pods[d.app.members].name + ".1"
		d.await("the new pod has joined", func(a *lab.Attempt) { require.Contains(a, d.counts("assigned", 0), newest) })
		d.scale(d.app.members)
		d.awaitFlow(parked...)
	}
}
