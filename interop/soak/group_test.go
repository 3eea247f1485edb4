package soak

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/internal/httpapi"
	"github.com/coordinatord/coordinatord/internal/test/lab"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/interop/member"
	"github.com/coordinatord/coordinatord/interop/testbed"
)

// gracePeriod is the time between SIGTERM and SIGKILL, as in Kubernetes.
const gracePeriod = 30 * time.Second

// A group is the pods of an application, and their operator. Its methods run on one goroutine at a time.
type group struct {
	application
	journal
	run     *run
	drivers *drivers
	history *history
	random  *rand.Rand
	t       *lab.Attempt
	failed  bool

	// The operator's intent. It follows from the seed alone, so the control takes the same steps.
	side       side
	topics     []string
	lanes      bool
	parked     string // a key; "": none
	leftParked string // the key that was parked at the last rollback

	pods           []*pod // oldest first
	started, steps int

	deletion backlog // the log, which the group repeats after its last deletion
}

type pod struct {
	name, instance string
	process        *testbed.Process
	workedAt       atomic.Int64
}

func newGroup(r *run, app application, d *drivers) *group {
	if app.driver == java { // One group covers the three protocols over three seeds.
		app.protocol = []string{eager, cooperative, consumer}[*seed%3]
	}
	return &group{application: app, run: r, drivers: d, history: newHistory(), random: newRand(app.name), side: app.origin, topics: []string{app.topic}}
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
	since := now()
	patience := b.leftAt(since, &g.run.faults) + testbed.Patience
	for ; ; time.Sleep(interval) {
		g.restartExited()
		err := lab.Try(condition)
		if err == nil {
			g.note("operator", "%s", event)
			return
		}
		if g.run.faults.outside(since, now()) > patience {
			g.t.Errorf("stalled before %q: %v", event, err)
			g.t.FailNow()
		}
	}
}

// restartExited replaces the pods that have given up, which only a fault excuses.
func (g *group) restartExited() {
	for _, p := range slices.Clone(g.pods) {
		select {
		case <-p.process.Done():
			require.True(g.t, g.run.faults.touches(p.workedAt.Load(), now()), "%s has exited: %v", p.name, p.process.Err())
			g.kill(p)
			g.start()
		default:
		}
	}
}

// start adds a pod on the group's side. A static one takes the first free instance id.
func (g *group) start() {
	g.started++
	p := &pod{name: fmt.Sprint(g.side, "-pod-", g.started)}
	p.workedAt.Store(now())
	for i := 0; g.static && p.instance == ""; i++ {
		id := fmt.Sprint("instance-", i)
		if !slices.ContainsFunc(g.pods, func(other *pod) bool { return other.instance == id }) {
			p.instance = id
		}
	}
	g.note("operator", "start %s %s", p.name, p.instance)
	cmd := g.drivers.command(g.application, g.run.bootstrap(g.side), g.subscription(), p)
	cmd.Stderr = testbed.Lines(func(text []byte) { g.note(p.name, "stderr: %s", text) })
	if g.exactlyOnce() {
		g.watchTransactions(p, cmd)
	} else {
		g.watchConsumer(p, cmd)
	}
	p.process = testbed.StartProcess(g.run.T, p.name, cmd)
	g.pods = append(g.pods, p)
}

func (g *group) subscription() []string {
	if g.readsView && !*control {
		return append([]string{view}, g.topics[1:]...)
	}
	return g.topics
}

func (g *group) watchConsumer(p *pod, cmd *exec.Cmd) {
	cmd.Stdout = testbed.Lines(func(text []byte) {
		g.note(p.name, "%s", text)
		var line member.Line
		if json.Unmarshal(text, &line) != nil {
			return // Log4j writes here
		}
		g.history.add(p.name, line, g.handlerTime())
		if line.Event == "record" {
			p.workedAt.Store(line.Time)
		}
	})
}

// watchTransactions keeps each transaction open for a while after its offsets are staged, so that steps and faults meet one.
func (g *group) watchTransactions(p *pod, cmd *exec.Cmd) {
	stdin, err := cmd.StdinPipe()
	require.NoError(g.t, err)
	cmd.Stdout = testbed.Lines(func(text []byte) {
		g.note(p.name, "%s", text)
		if bytes.HasPrefix(text, []byte("staged")) {
			p.workedAt.Store(now())
			lab.Pause(g.run.T.Context(), time.Second)
			io.WriteString(stdin, "\n")
		}
	})
}

func (g *group) stop(p *pod) {
	g.note("operator", "stop %s", p.name)
	ctx, cancel := context.WithTimeout(g.run.T.Context(), gracePeriod)
	defer cancel()
	if err := p.process.Stop(ctx); err != nil {
		g.note("operator", "%s: %v", p.name, err)
	}
	g.remove(p)
}

func (g *group) kill(p *pod) {
	g.note("operator", "kill %s", p.name)
	p.process.Kill()
	g.remove(p)
}

func (g *group) remove(p *pod) {
	g.pods = slices.DeleteFunc(g.pods, func(other *pod) bool { return other == p })
}

// resize starts pods, or stops the oldest, until there are n.
func (g *group) resize(n int) {
	for len(g.pods) < n {
		g.start()
	}
	for len(g.pods) > n {
		g.stop(g.pods[0])
	}
}

// awaitWork waits until n pods have done further work.
func (g *group) awaitWork(n int) {
	since := now()
	g.await(fmt.Sprint(n, " of the pods work"), func(a *lab.Attempt) {
		working := slices.DeleteFunc(slices.Clone(g.pods), func(p *pod) bool { return p.workedAt.Load() <= since })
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
	Home   side
	Reason string `json:"home_reason"`
	Lag    *int64 `json:"lag_records"`
	Parked []parkedKey
	Lanes  struct {
		Split int `json:"split_partitions"`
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
	g.note("operator", "$ %s: %s", strings.Join(args, " "), bytes.TrimSpace(out))
	require.NoError(t, err, "%s", out)
}

// command repeats a command until it succeeds. The control has none.
func (g *group) command(args ...string) {
	if !*control {
		g.await(strings.Join(args[:2], " ")+" succeeds", func(a *lab.Attempt) { g.try(a, args...) })
	}
}
