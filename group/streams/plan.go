package streams

import (
	"hash/fnv"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

// resolution is a topology resolved against the topics of the image. Exactly one of plan and refusal is set.
type resolution struct {
	plan    *topology.Plan
	refusal *topology.Refusal
	hash    uint64 // of those topics
}

func (r *resolution) ready() bool { return r.plan != nil && r.plan.Status == topology.Ready }

func layoutOf(r *kind.Reign, topic string) string {
	if layout := r.Config.Streams.Layout; layout != nil {
		return layout(topic)
	}
	return ""
}

// partitionCount returns 0 for a topic that does not exist.
func partitionCount(r *kind.Reign, topic string) int32 {
	if t := r.Durable.Topic(topic); t.Exists() {
		return t.Partitions
	}
	return 0
}

func resolveTopology(r *kind.Reign, t *topology.Topology) *resolution {
	plan, refusal := t.Resolve(func(name string) topology.Topic {
		return topology.Topic{Partitions: partitionCount(r, name), Layout: layoutOf(r, name)}
	})
	return &resolution{plan: plan, refusal: refusal}
}

func (g *Group) setTopology(t *topology.Topology) {
	g.topology, g.topics, g.resolved, g.newTopology, g.unreadySince = t, t.Topics(), nil, true, g.Now
}

// resolve returns the group's topology, resolved against the present topics of the image.
func (g *Group) resolve() *resolution {
	if !g.TopicsDue() && g.resolved != nil {
		return g.resolved
	}
	layouts := fnv.New64a()
	for _, name := range g.topics {
		_, _ = layouts.Write([]byte(layoutOf(g.Reign, name) + "/")) // a hash never fails
	}
	if hash := g.Durable.TopicsHash(g.topics) + layouts.Sum64(); g.resolved == nil || g.resolved.hash != hash {
		g.resolved, g.unreadySince = resolveTopology(g.Reign, g.topology), g.Now
		g.resolved.hash, g.endpointsStale = hash, true
	}
	return g.resolved
}

// agrees reports whether the image has the partition counts that Kafka has answered. It may not: the record of a topic can fail, or be
// overtaken by an older one.
func (g *Group) agrees(topics []string, counts map[string]int32) bool {
	for _, name := range topics {
		if count, ok := counts[name]; !ok || count != partitionCount(g.Reign, name) {
			return false
		}
	}
	return true
}

// acceptTopics makes the present topics those of the next group epoch, and reports whether they have changed. The image learns of
// topics one by one, and may be out of date. So a change that would take all tasks away is accepted only if Kafka has confirmed it.
func (g *Group) acceptTopics(confirmed bool) bool {
	r := g.resolve()
	if r.hash == g.TopicsHash || !r.ready() && !confirmed {
		return false
	}
	g.TopicsHash = r.hash
	var inputs []image.StreamsInput
	for _, name := range g.topology.Inputs() {
		in := g.state.Input(name)
		if t := g.Durable.Topic(name); t.Exists() && t.ID != in.ID {
			if in.ID != (image.TopicID{}) {
				in.Former, in.Since = in.ID, g.Epoch+1
			}
			in.Topic, in.ID = name, t.ID
		}
		if in.Topic != "" {
			inputs = append(inputs, in)
		}
	}
	g.state.Inputs = inputs
	if r.ready() {
		for _, warning := range r.plan.Warnings {
			g.Report(event.TasksWillStall, "", warning)
		}
	}
	return true
}

// logStatus reports a topology that does not fit its topics, once for each cause.
func (g *Group) logStatus(plan *topology.Plan) {
	switch {
	case plan.Detail == g.logged:
	case plan.Status == topology.MissingInternalTopics:
		g.Report(event.InternalTopicsMissing, "", plan.Detail)
	case plan.Status != topology.Ready:
		g.Report(event.TopologyNotReady, "", plan.Detail)
	}
	g.logged = plan.Detail
}
