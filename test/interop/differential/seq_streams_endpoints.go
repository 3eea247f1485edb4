package differential

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// directory is the member's last list of endpoints, with the numbers of partitions: "1 active orders:2; 2".
func (t *thread) directory() string {
	var entries []string
	for _, e := range t.endpoints {
		var words []string
		for _, p := range e.ActivePartitions {
			words = append(words, fmt.Sprintf(" active %s:%d", p.Topic, len(p.Partitions)))
		}
		for _, p := range e.StandbyPartitions {
			words = append(words, fmt.Sprintf(" standby %s:%d", p.Topic, len(p.Partitions)))
		}
		slices.Sort(words)
		entries = append(entries, fmt.Sprint(e.UserEndpoint.Port, strings.Join(words, "")))
	}
	slices.Sort(entries)
	return t.g.s.norm.text(strings.Join(entries, "; "))
}

// locates says whether the member finds exactly the active tasks of another one at that one's endpoint.
func (t *thread) locates(other *thread, topic string) bool {
	var listed []task
	for _, e := range t.endpoints {
		for _, p := range e.ActivePartitions {
			for _, n := range p.Partitions {
				if e.UserEndpoint.Port == other.endpoint.Port && p.Topic == topic {
					listed = append(listed, task{"0", n})
				}
			}
		}
	}
	return maps.Equal(taskSet(listed), taskSet(other.assigned[0]))
}

// endpointSequences follow the lists by which interactive queries find a key.
func endpointSequences(add consumerAdder) {
	add("endpoints follow the tasks", "S1.6 S10.1 S10.2 S10.4", func(s *Script, g *Group) {
		a, b := g.pair()
		a.serving(1).join().is("2 active 0:4")
		a.report().is("2 null")
		s.Observe("alone", a.directory(), "1 active orders:4")
		a.short().is("2 null")
		s.Observe("an unchanged list is sent", a.last.PartitionsByUserEndpoint != nil, false)
		a.with(func(r *streamsRequest) { r.EndpointInformationEpoch += 5 }).is("2 null")
		s.Observe("a higher epoch gets the list", a.last.PartitionsByUserEndpoint != nil, true)
		b.serving(2).join().is("3 none")
		s.Observe("a member without tasks", b.directory(), "1 active orders:4; 2")
		a.short().is("2 active 0:2")
		b.short().is("3 null")
		s.DivergesAs("D30", "during the handover", "1 active orders:2; 2", "1 active orders:4; 2", b.directory())
		a.report().is("3 null")
		b.short().is("3 active 0:2")
		a.short().is("3 null")
		for _, m := range []*thread{a, b} {
			s.Observe("afterwards", m.directory(), "1 active orders:2; 2 active orders:2")
			s.Observe("the partitions are those of the tasks", m.locates(a, "orders") && m.locates(b, "orders"), true)
		}
	})
	add("endpoints of standbys", "S10.1", func(s *Script, g *Group) {
		g.configureStreams("num.standby.replicas", "1")
		a, b := g.thread("a", stateful()).serving(1), g.thread("b", stateful()).serving(2)
		g.settle(a, b)
		s.Observe("endpoints", a.directory(), "1 active extra:1 standby extra:1; 2 active extra:1 standby extra:1")
	})
	add("endpoints of threads, repartition topics and unequal sources", "S10.1", func(s *Script, g *Group) {
		a := g.thread("a", topologyOf(
			subtopology{SourceTopics: names("orders", "extra"), RepartitionSinkTopics: names("clicks")},
			subtopology{RepartitionSourceTopics: sized("clicks", 6)})).serving(1)
		g.settle(a)
		s.Observe("endpoints", a.directory(), "1 active clicks:6 active extra:2 active orders:4")
		h := s.Group("threads", g.era)
		b, c := h.pair()
		silent := h.thread("silent", b.topology)
		last := h.thread("last", b.topology)
		h.settle(b.in("p").serving(1), c.in("p").serving(1), silent, last)
		s.Observe("endpoints", silent.directory(), "1 active orders:1; 1 active orders:1")
	})
	add("a member without tasks leaves", "S10.3", func(s *Script, g *Group) {
		a, b, idle := g.thread("a", stateless("extra")), g.thread("b", stateless("extra")), g.thread("idle", stateless("extra"))
		g.settle(a.serving(1), b.serving(2))
		g.settle(a, b, idle.serving(3))
		const working = "1 active extra:1; 2 active extra:1"
		s.Observe("before", a.directory(), working+"; 3")
		idle.leave().is("-1 null")
		g.settle(a, b)
		s.DivergesAs("D30", "afterwards", working+"; 3", working, a.directory())
	})
}
