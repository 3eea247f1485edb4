package consumer

import (
	"maps"
	"slices"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/keyrange"
)

// bumpEpoch raises the group epoch, once, if the caller has a reason or the assignor or the topics have changed.
func (g *Group) bumpEpoch(reason string) {
	because := func(changed bool, why string) {
		if changed && reason == "" {
			reason = why
		}
	}
	because(g.MemberLeft, "a member has left")
	assignor := kind.AssignorUniform
	if g.votes[kind.AssignorRange] > g.votes[kind.AssignorUniform] {
		assignor = kind.AssignorRange
	}
	because(assignor != g.assignor, "the assignor has changed")
	if paused := g.Image.IsPaused(); g.TopicsDue() || paused != g.paused {
		hash := g.Leader.Durable.TopicsHash(g.topics())
		if paused { // so that the next leader knows for what the targets were computed
			hash++
		}
		because(hash == g.TopicsHash+1 || hash == g.TopicsHash-1, "the group is paused or resumed")
		because(hash != g.TopicsHash, "a topic has changed")
		g.paused = paused
		g.TopicsHash = hash
	}
	if g.holdingsDue {
		g.holdingsDue = false
		because(g.TargetEpoch == g.Epoch && !g.paused && g.lacksTarget(), "withheld partitions can be assigned")
	}
	if reason != "" {
		g.assignor = assignor
		g.RaiseEpoch(reason)
	}
}

// HoldingsChanged makes the next heartbeat look for partitions that are no longer withheld.
func (g *Group) HoldingsChanged() { g.holdingsDue = true }

// lacksTarget reports whether a subscribed partition that may be assigned is in no member's target.
func (g *Group) lacksTarget() bool {
	targeted := make(map[partition]bool)
	for _, mb := range g.Members {
		for _, p := range mb.state.Target {
			targeted[partition{p.Topic, p.Partition}] = true
		}
	}
	holdings := g.Holdings()
	return slices.ContainsFunc(g.topics(), func(name string) bool {
		t := g.Leader.Durable.Topic(name)
		for n := int32(0); t.Exists() && n < t.Partitions; n++ {
			if !targeted[partition{name, n}] && holdings.Has(name, t.ID, n) {
				return true
			}
		}
		return false
	})
}

func (g *Group) topics() []string { return slices.Sorted(maps.Keys(g.subscribers)) }

// retarget computes the targets for the group epoch, unless the assignment interval has yet to pass.
func (g *Group) retarget() {
	interval := g.Leader.GroupConfig(g.config).AssignmentInterval
	if g.paused { // no member may reach an older target
		interval = 0
	}
	if !g.TargetDue(interval) {
		return
	}
	assign := assignment.Uniform
	if g.assignor == kind.AssignorRange {
		assign = assignment.Range
	}
	in, topics := g.assignorInput()
	targets := make([]image.Grants, len(g.Members))
	holdings := g.Holdings() // the assignor still sees all partitions, so that joined topics stay aligned
	for i, pieces := range assign(in).Partitions {
		p, w := in.Partitions[i], pieces[0].Worker
		if t := topics[p.Topic]; w != 0 && !g.paused && (p.Now != nil || holdings.Has(t.Name, t.ID, p.Partition)) {
			targets[w-1] = append(targets[w-1], image.Grant{Topic: t.Name, ID: t.ID, Partition: p.Partition})
		}
	}
	for i, mb := range g.Members {
		if !slices.Equal(mb.state.Target, targets[i]) {
			mb.state.Target = targets[i]
			g.MarkDirty(mb)
		}
	}
	g.TargetComputed()
}

// assignorInput numbers the members from 1 in the order of the member list. The former targets count as held, which makes the assignment sticky.
func (g *Group) assignorInput() (*assignment.Input, []*image.Topic) {
	in := &assignment.Input{MaxOwners: 1}
	var topics []*image.Topic
	type place struct{ topic, firstPartition int }
	places := make(map[string]place)
	for _, name := range g.topics() {
		t := g.Leader.Durable.Topic(name)
		if !t.Exists() {
			continue
		}
		places[name] = place{len(topics), len(in.Partitions)}
		for p := range t.Partitions {
			in.Partitions = append(in.Partitions, assignment.Partition{Topic: len(topics), Partition: p})
		}
		in.Topics, topics = append(in.Topics, name), append(topics, t)
	}
	for i, mb := range g.Members {
		w := assignment.Worker{Worker: keyrange.Worker(i + 1), Name: "member " + mb.ID, Weight: 1, Whole: true}
		if mb.Instance != nil {
			w.Name = "instance " + *mb.Instance // sorts first, as in Kafka's range assignor
		}
		for _, name := range mb.state.Topics() {
			if at, ok := places[name]; ok {
				w.Topics = append(w.Topics, at.topic)
			}
		}
		whole := []assignment.Piece{{Range: keyrange.Whole(), Worker: w.Worker}}
		for _, p := range mb.state.Target {
			if at, ok := places[p.Topic]; ok && p.Partition >= 0 && p.Partition < topics[at.topic].Partitions {
				in.Partitions[at.firstPartition+int(p.Partition)].Now = whole
			}
		}
		in.Workers = append(in.Workers, w)
	}
	return in, topics
}
