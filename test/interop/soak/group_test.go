package soak

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/pods"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// gracePeriod is the time between SIGTERM and SIGKILL, as in Kubernetes.
const gracePeriod = 30 * time.Second

// A group is the pods of an application, and their operator. Its methods run on one goroutine at a time.
type group struct {
	application
	testbed.Timeline
	run     *run
	history *history
	random  *rand.Rand
	t       *lab.Attempt
	failed  bool

	// The operator's intent. It follows from the seed alone, so the control takes the same steps.
	side       side
	topics     []string
	lanes      bool
	order      string // of its lanes
	parked     string // a key; "": none
	leftParked string // the key that was parked at the last rollback

	pods  *pods.Set
	steps int

	deletion backlog // the log, which the group repeats after its last deletion
}

// newGroup installs the driver. The run needs no servers yet.
func newGroup(t *testing.T, r *run, app application) *group {
	if app.driver == java { // One group covers the three protocols over three seeds.
		app.protocol = []string{eager, cooperative, consumer}[*seed%3]
	}
	g := &group{application: app, run: r, history: newHistory(), random: newRand(app.name), side: app.origin, order: byKey, topics: []string{app.topic}}
	watch := pods.Watch{Timeline: &g.Timeline, Verbatim: true, Line: func(p *pods.Pod, line member.Line) { g.history.add(p.Name, line, g.handlerTime()) }}
	if app.exactlyOnce() {
		watch.Hold = time.Second
	}
	command := app.install(t)
	g.pods = pods.NewSet(t, watch, func(p *pods.Pod) *exec.Cmd { return command(r.bootstrap(p.Side), g.subscription(), p) })
	g.pods.Static = app.static
	return g
}

// await repeats a condition until it holds. The time of faults does not count.
func (g *group) await(event string, condition func(*lab.Attempt)) {
	g.awaitBehind(backlog{}, event, condition)
}

// awaitAfterReplay is await for a condition that the replay after a deletion holds up.
func (g *group) awaitAfterReplay(event string, condition func(*lab.Attempt)) {
	g.awaitBehind(g.deletion, event, condition)
}

// awaitBehind is await with a patience that counts from the end of a backlog.
func (g *group) awaitBehind(b backlog, event string, condition func(*lab.Attempt)) {
	since := testbed.Now()
	patience := b.leftAt(since, &g.run.faults) + testbed.Patience
	for ; ; time.Sleep(interval) {
		g.restartExited()
		err := lab.Try(condition)
		if err == nil {
			g.Step("%s", event)
			return
		}
		if g.run.faults.outside(since, testbed.Now()) > patience {
			g.t.Errorf("stalled before %q: %v", event, err)
			g.t.FailNow()
		}
	}
}

// restartExited replaces the pods that have given up, which only a fault excuses.
func (g *group) restartExited() {
	for _, p := range g.pods.Running {
		if p.Exited() {
			require.True(g.t, g.run.faults.touches(p.WorkedAt(), testbed.Now()), "%s has exited: %v", p.Name, p.Err())
			g.pods.Kill(p)
			g.pods.Start(g.side)
		}
	}
}

func (g *group) subscription() []string {
	if g.readsView && !*control {
		return append([]string{view}, g.topics[1:]...)
	}
	return g.topics
}

func (g *group) stop(p *pods.Pod) {
	if err := g.pods.Stop(p, gracePeriod); err != nil {
		g.Step("%s: %v", p.Name, err)
	}
}

// resize starts pods, or stops the oldest, until there are n.
func (g *group) resize(n int) {
	for len(g.pods.Running) < n {
		g.pods.Start(g.side)
	}
	for len(g.pods.Running) > n {
		g.stop(g.pods.Running[0])
	}
}

// awaitWork waits until n pods have done further work.
func (g *group) awaitWork(n int) {
	since := testbed.Now()
	g.await(fmt.Sprint(n, " of the pods work"), func(a *lab.Attempt) {
		working := slices.DeleteFunc(slices.Clone(g.pods.Running), func(p *pods.Pod) bool { return p.WorkedAt() <= since })
		require.GreaterOrEqual(a, len(working), n)
	})
	g.history.running.begin()
}

// awaitHome waits until the group's home is the side of its new pods.
func (g *group) awaitHome() {
	if g.staysOnKafka() || *control {
		return
	}
	g.await(fmt.Sprint("the home is ", g.side), func(a *lab.Attempt) {
		d := g.describe(a)
		require.Equal(a, g.side, d.Home, d.Reason)
	})
	if g.side == daemon {
		g.history.atHome.begin()
	}
}

// A description is the part of a group's JSON that all releases since v0.4.0 have.
type description struct {
	Pause  *struct{}
	Home   side
	Reason string `json:"home_reason"`
	Lag    *int64 `json:"lag_records"`
	Parked []parkedKey
	Lanes  struct {
		Split int `json:"split_partitions"`
		Order string
	}
}

type parkedKey struct {
	Topic    string
	Offset   int64
	Revoking bool
}

// describe leaves out the park that a key gets in a joined topic.
func (g *group) describe(t require.TestingT) (d description) {
	g.run.Get(t, httpapi.GroupPath(g.name), &d)
	d.Parked = slices.DeleteFunc(d.Parked, func(p parkedKey) bool { return p.Topic != g.topic })
	return d
}

// spread returns by how many offsets keys are ahead of the group's committed offsets.
func (g *group) spread(t require.TestingT) int64 {
	out, err := g.run.Cmd("keys", "list", "--group", g.name, "--output", "json").Output()
	require.NoError(t, err)
	var list struct{ Spread int64 }
	require.NoError(t, json.Unmarshal(out, &list))
	return list.Spread
}

// try runs a command of the daemon's binary once.
func (g *group) try(t require.TestingT, args ...string) {
	out, err := g.run.Cmd(args...).CombinedOutput()
	g.Step("$ %s: %s", strings.Join(args, " "), bytes.TrimSpace(out))
	require.NoError(t, err, "%s", out)
}

// command repeats a command until it succeeds. The control has none.
func (g *group) command(args ...string) {
	if !*control {
		g.await(strings.Join(args[:2], " ")+" succeeds", func(a *lab.Attempt) { g.try(a, args...) })
	}
}
