package streams

import (
	"hash/fnv"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

// resolution is a topology resolved against the topics of the image. Exactly one of plan and refusal is set.
type resolution struct {
	plan    *topology.Plan
	refusal *topology.Refusal
	hash    uint64 // of those topics, and of the stage of a scaling

	app        *scale.App // nil: the application has no record of a scaling
	scaled     []string   // the inputs that need its factor, sorted
	withheld   string     // see [image.State.Withheld]
	unaccepted bool       // withheld is about the release: it has a risky addition, or it joins topics of different factors
	byOperator bool       // the group is paused

	verdict    scale.Verdict          // on the release, if the application is scaled
	newSources map[string]scale.Input // see [scale.Group.NewSources]
	kept       []bool                 // parallel to the sub-topologies; nil if the record has no parts
}

func (r *resolution) ready() bool { return r.plan != nil && r.plan.Status == topology.Ready }

func layoutOf(r *kind.LeaderState, topic string) string {
	if layout := r.Config.Streams.Layout; layout != nil {
		return layout(topic)
	}
	return ""
}

func (g *Group) setTopology(t *topology.Topology) {
	g.topology = t
	g.topics = t.Topics()
	g.resolved = nil
	g.newTopology = true
	g.unreadySince = g.Leader.Now
}

// resolve returns the group's topology, resolved against the present topics of the image.
func (g *Group) resolve() *resolution {
	app := g.Leader.Durable.App(g.Name)
	if !g.TopicsDue() && g.resolved != nil && g.resolved.app == app && g.resolved.byOperator == g.Image.IsPaused() {
		return g.resolved
	}
	layouts := fnv.New64a()
	if g.Image.IsPaused() {
		_, _ = layouts.Write([]byte("paused")) // a hash never fails
	}
	for _, name := range g.topics {
		_, _ = layouts.Write([]byte(layoutOf(g.Leader, name) + "/")) // a hash never fails
	}
	topics := g.Leader.Durable.TopicsHash(g.topics)
	if g.resolved != nil && g.resolved.app == nil && app == nil && g.resolved.hash == topics+layouts.Sum64() {
		return g.resolved
	}
	r := resolveFor(g.Leader, app, g.topology)
	g.judge(r)
	r.byOperator = g.Image.IsPaused()
	_, _ = layouts.Write([]byte(r.stage()))
	r.hash = topics + layouts.Sum64()
	if g.resolved == nil || g.resolved.hash != r.hash {
		g.unreadySince, g.endpointsStale = g.Leader.Now, true
	}
	g.resolved = r
	return r
}

// agrees reports whether the image has the partition counts that Kafka has answered. It may not: the record of a topic can fail, or be
// overtaken by an older one.
func (g *Group) agrees(topics []string, counts map[string]int32) bool {
	for _, name := range topics {
		if count, ok := counts[name]; !ok || count != g.Leader.Durable.PartitionsOf(name) {
			return false
		}
	}
	return true
}

// acceptTopics makes the present topics those of the next group epoch, and reports whether they have changed. The image learns of
// topics one by one, and may be out of date. So a change that would take all tasks away is accepted only if Kafka has confirmed it.
func (g *Group) acceptTopics(confirmed bool) bool {
	r := g.resolve()
	if r.hash == g.TopicsHash || !r.ready() && !confirmed && !r.paused() {
		return false
	}
	g.TopicsHash = r.hash
	var inputs []image.StreamsInput
	for _, name := range g.topology.Inputs() {
		in := g.state.Input(name)
		if t := g.Leader.Durable.Topic(name); t.Exists() && t.ID != in.ID {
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
	if r.withheld != "" {
		g.Report(event.TasksWithheld, "", r.withheld)
	}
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
