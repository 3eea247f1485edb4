package soak

import (
	"fmt"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// pause pauses the group, and may replace a pod or reset a partition meanwhile. The control only waits.
func (g *group) pause() {
	rest, deploys := seconds(g.random, 1, 20), g.random.IntN(3) == 0
	resets := g.random.IntN(2) == 0 && !g.exactlyOnce() && !g.readsView
	var p partition
	var from int64
	if resets {
		p, from = g.replayTarget()
	}
	if *control {
		time.Sleep(rest)
		return
	}
	g.awaitHome()
	g.history.running.end()
	g.command("groups", "pause", g.name, "--force") // the groups with latest have a commit in each partition
	since := testbed.Now()
	if deploys {
		g.stop(g.pods.Running[0])
		g.pods.Start(g.side)
	}
	time.Sleep(rest)
	g.requireNoWork(since)
	if resets {
		g.command("groups", "reset-offsets", g.name, "--topic", fmt.Sprint(p.topic, ":", p.number), "--to-offset", fmt.Sprint(from),
			"--running", "--execute", "--force")
		g.history.reset(p, from)
	}
	g.await("the group is still paused", func(a *lab.Attempt) { require.NotNil(a, g.describe(a).Pause) })
	g.command("groups", "resume", g.name)
}

// requireNoWork excuses a member that a fault has removed, and that has yet to learn of it.
func (g *group) requireNoWork(since int64) {
	if g.exactlyOnce() || g.run.faults.touches(since, testbed.Now()) {
		return
	}
	for _, p := range g.pods.Running {
		require.True(g.t, p.Work() == 0 || p.WorkedAt() <= since, "%s has worked during the pause", p.Name)
	}
}
