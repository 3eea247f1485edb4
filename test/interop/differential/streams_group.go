package differential

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type (
	topology    = kmsg.StreamsGroupHeartbeatRequestTopology
	subtopology = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology
	copartition = kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup
)

// topologyOf numbers the sub-topologies that have no id.
func topologyOf(subs ...subtopology) *topology {
	for i := range subs {
		if subs[i].SubtopologyID == "" {
			subs[i].SubtopologyID = strconv.Itoa(i)
		}
	}
	return &topology{Subtopologies: subs}
}

// stateless has a task for each partition of the largest topic.
func stateless(topics ...string) *topology { return topologyOf(subtopology{SourceTopics: topics}) }

// stateful has two tasks with a store, whose changelog exists.
func stateful() *topology {
	return topologyOf(subtopology{SourceTopics: []string{"extra"}, StateChangelogTopics: derived("pair-changelog")})
}

// derived are internal topics whose partition count the coordinator works out.
func derived(names ...string) (topics []kmsg.TopicInfo) {
	for _, name := range names {
		topics = append(topics, kmsg.TopicInfo{Topic: name})
	}
	return topics
}

// internalTopic names a topic of this sequence and this target alone.
func (s *Script) internalTopic(name string) string {
	s.norm.ownTopic = s.ownTopicName()
	return s.norm.ownTopic + "-" + name
}

// partitions asks the broker for the partition counts of topics; 0 for one that does not exist.
func (s *Script) partitions(topics ...string) []int {
	r := &kmsg.MetadataRequest{Version: 12}
	for _, name := range topics {
		r.Topics = append(r.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	counts := make([]int, len(topics))
	for _, t := range s.askBroker(r).(*kmsg.MetadataResponse).Topics {
		counts[slices.Index(topics, *t.Topic)] = len(t.Partitions)
	}
	return counts
}

// askBroker sends a request past the daemon without recording it.
func (s *Script) askBroker(req kmsg.Request) kmsg.Response {
	resp, err := roundTrip(s.target.Broker, req)
	if err != nil {
		s.stop("%v", err)
	}
	return resp
}

// record records a part of an answer whose other parts depend on timing.
func (s *Script) record(what string, part any) {
	s.steps = append(s.steps, Step{Label: what, Kind: "answer", Fields: s.norm.flatten(part)})
}

// inStreamsEras is inEras for streams groups.
func inStreamsEras(add adder, focus []int16, eras ...era) consumerAdder {
	return func(name, rules string, run func(*Script, *Group)) {
		for _, e := range eras {
			add(fmt.Sprintf("streams/%s/v%d", name, e), rules, focus, func(s *Script) { run(s, s.Group("g", e)) })
		}
	}
}

func (g *Group) streamsRequest() *kmsg.StreamsGroupDescribeRequest {
	return &kmsg.StreamsGroupDescribeRequest{Version: g.beatVersion(), Groups: []string{g.ID}}
}

// streams describes the group without recording it.
func (g *Group) streams() kmsg.StreamsGroupDescribeResponseGroup {
	return g.onlyStreamsGroup(g.s.ask(g.streamsRequest()))
}

func (g *Group) onlyStreamsGroup(resp kmsg.Response) kmsg.StreamsGroupDescribeResponseGroup {
	groups := resp.(*kmsg.StreamsGroupDescribeResponse).Groups
	if len(groups) != 1 {
		g.s.stop("describing one group gave %d", len(groups))
	}
	return groups[0]
}

// showsStreams records the whole description. The sequence expects this state, group epoch and assignment epoch.
func (g *Group) showsStreams(state string, epoch, assignmentEpoch int32) {
	d := g.onlyStreamsGroup(g.s.look(g.streamsRequest()).Want(0))
	g.s.Check(d.State == state && d.Epoch == epoch && d.AssignmentEpoch == assignmentEpoch,
		"%s %d %d, the sequence expects %s %d %d", d.State, d.Epoch, d.AssignmentEpoch, state, epoch, assignmentEpoch)
}

// showsTopology records the state and the topology, but not the epochs: topics that appear together may cost one or several.
func (g *Group) showsTopology(state string) {
	d := g.streams()
	sortTopology(d.Topology)
	g.s.Observe("state", d.State, state)
	g.s.record("described topology", d.Topology)
}

// settle lets the members heartbeat, without recording it, until the group is stable and all have reported their tasks.
func (g *Group) settle(members ...*thread) {
	g.s.until("a stable group", func() bool {
		quiet := true
		for _, m := range members {
			if summary := m.poll(); m.last.ErrorCode != 0 {
				g.s.stop("%s: %s", m.id, summary)
			}
			quiet = quiet && m.last.ActiveTasks == nil
		}
		return quiet && g.streams().State == "Stable"
	})
}

// handingOver lets two members of stateless("orders") join. a stays in epoch 2 and has been told to give up two tasks; b awaits them in epoch 3.
func handingOver(a, b *thread) (_, _ *thread) {
	a.join().is("2 active 0:4")
	b.join().is("3 none")
	a.short().is("2 active 0:2")
	return a, b
}

// halving is handingOver until both have two tasks in epoch 3.
func halving(a, b *thread) (_, _ *thread) {
	handingOver(a, b)
	a.report().is("3 null")
	b.short().is("3 active 0:2")
	return a, b
}

// pair makes two members of stateless("orders").
func (g *Group) pair() (a, b *thread) {
	return g.thread("a", stateless("orders")), g.thread("b", stateless("orders"))
}

// configureStreams is configure for streams groups. The arguments are name, value, name, value and so on, the names without "streams.".
func (g *Group) configureStreams(pairs ...string) {
	const marker = 1234
	s := g.s
	pairs = append(pairs, "heartbeat.interval.ms", strconv.Itoa(marker))
	for i := 0; i < len(pairs); i += 2 {
		pairs[i] = "streams." + pairs[i]
	}
	s.look(g.alterRequest(pairs...)).Want(0)
	probe := g.thread("probe", stateless("orders"))
	s.patient("group configs to apply", noticed, func() bool {
		return s.ask(probe.joinRequest()).(*streamsResponse).HeartbeatIntervalMillis == marker
	})
	s.ask(probe.at(-1).shortRequest())
	s.ask(g.DeleteGroupsRequest(g.ID))
}

var shortTimerMillis = strconv.FormatInt(shortTimer.Milliseconds(), 10)

// awaitExpiry calls meanwhile until the member is gone, and records that shortTimer had passed since its last heartbeat.
func (t *thread) awaitExpiry(meanwhile func()) {
	start := t.renewed
	t.gone()
	t.g.s.patient("a member to be removed", patience, func() bool {
		meanwhile()
		return !slices.ContainsFunc(t.g.streams().Members, func(m kmsg.StreamsGroupDescribeResponseGroupMember) bool { return m.MemberID == t.id })
	})
	t.g.s.Observe("the member stayed until its timeout", time.Since(start) > shortTimer-shortTimer/10, true)
}
