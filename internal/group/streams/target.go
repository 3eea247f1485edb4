package streams

import (
	"math"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
)

// complete fills the values that a group's own configs, which may be nil, leave unset.
func complete(own *event.StreamsConfig, c *kind.StreamsConfig) event.StreamsConfig {
	to := event.UnsetStreamsConfig()
	if own != nil {
		to = *own
	}
	to.GroupConfig = kind.Complete(&to.GroupConfig,
		event.GroupConfig{SessionTimeout: c.SessionTimeout, HeartbeatInterval: c.HeartbeatInterval, AssignmentInterval: c.AssignmentInterval})
	to.InitialDelay, to.TaskOffsetInterval = kind.Or(to.InitialDelay, c.InitialDelay), kind.Or(to.TaskOffsetInterval, c.TaskOffsetInterval)
	to.Standbys, to.Warmups = kind.Or(to.Standbys, c.Standbys), kind.Or(to.Warmups, c.Warmups)
	to.AcceptableLag = kind.Or(to.AcceptableLag, int64(c.AcceptableLag))
	return to
}

func settingsOf(c event.StreamsConfig) image.StreamsSettings {
	return image.StreamsSettings{
		Standbys: int32(min(c.Standbys, math.MaxInt32)), Warmups: int32(min(c.Warmups, math.MaxInt32)), AcceptableLag: c.AcceptableLag, RackTags: c.RackTags,
	}
}

// timing returns the group's configs. Those on which assignment depends are read from the stored settings instead.
func (g *Group) timing() event.StreamsConfig { return complete(g.config, &g.Leader.Config.Streams) }

// bumpEpoch raises the group epoch, once, if the caller has a reason or the topics or the settings have changed.
func (g *Group) bumpEpoch(reason string, confirmed bool) {
	because := func(changed bool, why string) {
		if changed && reason == "" {
			reason = why
		}
	}
	because(g.MemberLeft, "a member has left")
	because(g.acceptTopics(confirmed), "a topic has changed")
	if g.config != nil {
		settings := settingsOf(g.timing())
		because(!settings.Equal(&g.state.Settings), "a group config has changed")
		g.state.Settings = settings
	}
	if reason != "" {
		g.RaiseEpoch(reason)
	}
}

// retarget computes the targets for the group epoch, unless a delay has yet to pass, a change of topics awaits confirmation, or a description is due.
func (g *Group) retarget() {
	r, interval := g.resolve(), g.timing().AssignmentInterval
	if r.paused() { // no member may reach an older target
		interval = 0
	}
	if g.delay.Armed() || !g.TargetDue(interval) || r.hash != g.TopicsHash || g.awaitsDescription() && !r.paused() {
		return
	}
	if r.paused() {
		g.releaseAway()
	}
	targets := make([]tasks.Roles, len(g.Members))
	if r.ready() && !r.byOperator {
		members := make([]tasks.Member, len(g.Members))
		for i, mb := range g.Members {
			members[i] = mb.forAssignor()
		}
		targets = g.assign(r, members)
	}
	for i, mb := range g.Members {
		if !mb.state.Target.Equal(targets[i]) {
			mb.state.Target = targets[i]
			g.MarkDirty(mb)
		}
	}
	g.endpointsStale = true
	g.TargetComputed()
}

func (mb *member) forAssignor() tasks.Member {
	m := &mb.state
	return tasks.Member{Process: m.Process, Target: m.Target, Held: m.Held(), Progress: mb.progress, Away: m.Away}
}

func (g *Group) assignorConfig() tasks.Config {
	s := &g.state.Settings
	return tasks.Config{Standbys: int(s.Standbys), Warmups: int(s.Warmups), AcceptableLag: s.AcceptableLag, Ends: g.recentEnds()}
}
