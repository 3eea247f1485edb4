package differential

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func names(topics ...string) []string { return topics }

func sized(topic string, partitions int32) []kmsg.TopicInfo {
	return []kmsg.TopicInfo{{Topic: topic, NumPartitions: partitions}}
}

// firstSources joins a sub-topology's first source topic and its first repartition topic.
var firstSources = []copartition{{SourceTopics: []int16{0}, RepartitionSourceTopics: []int16{0}}}

// topologySequences are the checks of a topology.
func topologySequences(add consumerAdder) {
	add("another topology", "S1.6 S2.1 S3.1 S3.2 S7.1", func(s *Script, g *Group) {
		atEpoch := func(epoch int32, t *topology) *topology {
			t.Epoch = epoch
			return t
		}
		a := g.thread("a", atEpoch(2, stateful()))
		a.join().is("2 active 0:2")
		configured := stateful()
		configured.Subtopologies[0].StateChangelogTopics[0].Configs = []kmsg.TopicInfoConfig{{Key: "retention.ms", Value: "1"}}
		for _, t := range []*topology{atEpoch(2, stateless("orders")), atEpoch(2, configured), atEpoch(3, stateful())} {
			g.thread("n", t).join().Want(42)
		}
		s.DivergesAs("D36", "described partitions of the changelog", "0", "2",
			fmt.Sprint(g.streams().Topology.Subtopologies[0].StateChangelogTopics[0].NumPartitions))
		old := g.thread("old", atEpoch(1, stateful()))
		old.join().is("3 none status 0")
		old.short().is("3 null status 0")
		old.leave().is("-1 null")
		a.leave().is("-1 null")
		g.showsStreams("Empty", 5, 5)
		g.thread("n", atEpoch(2, stateless("orders"))).join().diverges("D31", "error 42", "6 active 0:4")
	})
	add("topologies that cannot be resolved", "S2.1 S2.2 S3.3", func(s *Script, g *Group) {
		r, q := s.internalTopic("r"), s.internalTopic("q")
		for _, t := range []*topology{
			stateless(),
			topologyOf(subtopology{SourceTopics: names("orders")}, subtopology{RepartitionSourceTopics: derived(r)}),
			topologyOf(
				subtopology{RepartitionSourceTopics: derived(q), RepartitionSinkTopics: names(r)},
				subtopology{RepartitionSourceTopics: derived(r), RepartitionSinkTopics: names(q)}),
		} {
			g.thread("a", t).join().Want(130)
		}
		s.look(g.streamsRequest()).Want(69)
	})
	add("malformed topologies", "S3.4", func(s *Script, g *Group) {
		orders := subtopology{SubtopologyID: "0", SourceTopics: names("orders")}
		for i, t := range []*topology{
			topologyOf(orders, orders),
			topologyOf(subtopology{SourceTopics: names("orders"), CopartitionGroups: []copartition{{SourceTopics: []int16{0, 5}}}}),
			{Epoch: -1, Subtopologies: []subtopology{orders}},
		} {
			s.Group(fmt.Sprint(i), g.era).thread("a", t).join().diverges("D35", "error -1", "error 130")
		}
	})
}

// partitionCountSequences let the coordinator create the internal topics of a topology. orders has 4 partitions, extra 2 and clicks 6.
func partitionCountSequences(add consumerAdder) {
	for _, c := range []struct {
		name, rules string
		build       func(topic func(string) string) *topology
		tasks       string
		topics      string
		partitions  []int
	}{
		{"counts of a chain", "S5.2 S5.3 S5.6 S5.7 S6.1 S12.2", func(t func(string) string) *topology {
			return topologyOf(
				subtopology{SourceTopics: names("orders", "clicks"), RepartitionSinkTopics: names(t("r"), t("f")), StateChangelogTopics: derived(t("s0"))},
				subtopology{RepartitionSourceTopics: derived(t("r")), StateChangelogTopics: derived(t("s1"))},
				subtopology{RepartitionSourceTopics: sized(t("f"), 3), RepartitionSinkTopics: names(t("j"))},
				subtopology{SourceTopics: names("extra"), RepartitionSourceTopics: derived(t("j")), CopartitionGroups: firstSources, StateChangelogTopics: derived(t("s3"))})
		}, "0:6 1:6 2:3 3:2", "r f j s0 s1 s3", []int{6, 3, 2, 6, 6, 2}},
		{"joined repartition topics", "S5.4", func(t func(string) string) *topology {
			return topologyOf(joinedRepartitions(t)...)
		}, "0:4 1:2 2:4", "r q", []int{4, 4}},
		{"an unrelated stated count", "S5.4", func(t func(string) string) *topology {
			subs := append(joinedRepartitions(t), subtopology{RepartitionSourceTopics: sized(t("f"), 5)})
			subs[0].RepartitionSinkTopics = names(t("r"), t("f"))
			return topologyOf(subs...)
		}, "0:4 1:2 2:5 3:5", "r q f", []int{5, 5, 5}},
		{"a join does not change counts downstream", "S5.5", func(t func(string) string) *topology {
			return topologyOf(
				subtopology{SourceTopics: names("orders"), RepartitionSinkTopics: names(t("r"))},
				subtopology{SourceTopics: names("extra"), RepartitionSourceTopics: derived(t("r")), CopartitionGroups: firstSources, RepartitionSinkTopics: names(t("z"))},
				subtopology{RepartitionSourceTopics: derived(t("z"))})
		}, "0:4 1:2 2:4", "r z", []int{2, 4}},
	} {
		add(c.name, c.rules, func(s *Script, g *Group) {
			a := g.thread("a", c.build(s.internalTopic))
			a.join().is("2 none status 3")
			a.await("active " + c.tasks)
			var topics []string
			for name := range strings.FieldsSeq(c.topics) {
				topics = append(topics, s.internalTopic(name))
			}
			s.Observe("partitions", s.partitions(topics...), c.partitions)
			g.showsTopology("Stable")
		})
	}
	add("a merge of unequal topics", "S5.6 S5.10", func(_ *Script, g *Group) {
		g.thread("a", stateless("orders", "extra")).join().is("2 active 0:4")
	})
	add("counts that do not fit", "S5.3 S5.8 S7.3 S7.8", func(s *Script, g *Group) {
		r, store := s.internalTopic("r"), s.internalTopic("store")
		for i, t := range []*topology{
			topologyOf(subtopology{
				SourceTopics: names("orders", "extra"), CopartitionGroups: []copartition{{SourceTopics: []int16{0, 1}}}, StateChangelogTopics: derived(store),
			}),
			topologyOf(
				subtopology{SourceTopics: names("orders"), RepartitionSinkTopics: names(r)},
				subtopology{SourceTopics: names("extra"), RepartitionSourceTopics: sized(r, 3), CopartitionGroups: firstSources}),
			topologyOf(subtopology{SourceTopics: names("orders"), StateChangelogTopics: derived("pair-changelog")}),
		} {
			h := s.Group(fmt.Sprint(i), g.era)
			h.thread("a", t).join().is("2 none status 2")
			h.showsStreams("NotReady", 2, 2)
		}
		s.Observe("partitions", s.partitions(r, store, "pair-changelog"), []int{0, 0, 2})
	})
}

// joinedRepartitions repartitions orders and extra, and joins the results.
func joinedRepartitions(t func(string) string) []subtopology {
	return []subtopology{
		{SourceTopics: names("orders"), RepartitionSinkTopics: names(t("r"))},
		{SourceTopics: names("extra"), RepartitionSinkTopics: names(t("q"))},
		{RepartitionSourceTopics: derived(t("r"), t("q")), CopartitionGroups: []copartition{{RepartitionSourceTopics: []int16{0, 1}}}},
	}
}

// streamsTopicSequences create, grow and delete topics under a group.
func streamsTopicSequences(add consumerAdder) {
	grow := func(s *Script, topic string, count int32) {
		s.askBroker(&kmsg.CreatePartitionsRequest{TimeoutMillis: 30000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: count}}})
	}
	add("missing source topics", "S5.1 S7.2 S7.8", func(s *Script, g *Group) {
		store := s.internalTopic("store")
		for i, sources := range [][]string{{"m1"}, {"orders", "m1", "m2", "m3"}, {"m1", "m2", "m3", "m4", "m5"}} {
			h := s.Group(fmt.Sprint(i), g.era)
			a := h.thread("a", topologyOf(subtopology{SourceTopics: sources, StateChangelogTopics: derived(store)}))
			a.join().is("2 none status 1")
			a.holding(roles{}).is("2 null status 1")
			h.showsStreams("NotReady", 2, 2)
		}
		s.Observe("partitions", s.partitions(store), []int{0})
	})
	add("a source appears, grows and is deleted", "S5.9 S7.8 S8.1", func(s *Script, g *Group) {
		topic := s.internalTopic("source")
		a := g.thread("a", stateless(topic))
		a.join().is("2 none status 1")
		if _, err := createTopics(s.target.Broker, map[string]int32{topic: 2}); err != nil {
			s.stop("%v", err)
		}
		a.await("active 0:2")
		g.showsStreams("Stable", 3, 3)
		grow(s, topic, 3)
		a.await("active 0:3")
		g.showsStreams("Stable", 4, 4)
		s.dropTopic(topic)
		a.await("status 1")
		a.report().is("5 null status 1")
		g.showsStreams("NotReady", 5, 5)
	})
	add("a source grows beside a store", "S5.8 S5.9 S7.8", func(s *Script, g *Group) {
		topic, store := g.assignableTopic(), s.internalTopic("store")
		a := g.thread("a", topologyOf(subtopology{SourceTopics: names(topic), StateChangelogTopics: derived(store)}))
		a.await("active 0:2")
		grow(s, topic, 3)
		a.await("status 2")
		a.statuses()
		s.Observe("partitions", s.partitions(store), []int{2})
	})
	add("an internal topic is created, deleted and created again", "S6.1 S6.2 S6.5 S7.4", func(s *Script, g *Group) {
		store := s.internalTopic("store")
		configs := []kmsg.TopicInfoConfig{{Key: "cleanup.policy", Value: "compact"}, {Key: "retention.ms", Value: "12345"}}
		a := g.thread("a", topologyOf(subtopology{
			SourceTopics: names("extra"), StateChangelogTopics: []kmsg.TopicInfo{{Topic: store, ReplicationFactor: -1, Configs: configs}},
		}))
		a.join().is("2 none status 3")
		a.await("active 0:2")
		g.showsStreams("Stable", 3, 3)
		described := s.askBroker(&kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{{
			ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: store, ConfigNames: names("cleanup.policy", "retention.ms"),
		}}})
		set := map[string]string{}
		for _, c := range described.(*kmsg.DescribeConfigsResponse).Resources[0].Configs {
			set[c.Name] = *c.Value
		}
		s.Observe("configs", set, map[string]string{"cleanup.policy": "compact", "retention.ms": "12345"})
		if err := deleteTopic(s.target.Broker, store); err != nil {
			s.stop("%v", err)
		}
		a.await("status 3")
		a.await("active 0:2")
		s.Observe("partitions", s.partitions(store), []int{2})
	})
	add("an internal topic cannot be created", "S6.2 S6.4", func(s *Script, g *Group) {
		for i, bad := range []kmsg.TopicInfo{
			{Topic: s.internalTopic("configured"), Configs: []kmsg.TopicInfoConfig{{Key: "bogus", Value: "1"}}},
			{Topic: s.internalTopic("replicated"), ReplicationFactor: 3},
		} {
			a := s.Group(fmt.Sprint(i), g.era).thread("a", topologyOf(subtopology{SourceTopics: names("extra"), StateChangelogTopics: []kmsg.TopicInfo{bad}}))
			s.patient("the failure", patience, func() bool {
				a.poll()
				return len(a.last.Status) == 1 && strings.Contains(a.last.Status[0].StatusDetail, "Creation failed")
			})
			a.statuses()
		}
	})
}
