package differential

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// noticed bounds the wait for a changed topic (D20) or regex; Kafka resolves a group's regexes at most once in 10 s.
const noticed = time.Minute

// topicChangeSequences create, grow and delete a subscribed topic behind the daemon's back.
func topicChangeSequences(add consumerAdder) {
	add("a topic appears and grows", "C4.1 C4.6", func(s *Script, g *Group) {
		topic := s.ownTopicName()
		a := g.consumer("a").subscribe(topic)
		a.join().is("2 none")
		s.makeTopic(topic, 2)
		a.await(ownTopicLabel + "[0 1]")
		g.shows("Stable", 3, 3)
		grow := &kmsg.CreatePartitionsRequest{TimeoutMillis: 30000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: 4}}}
		if _, err := roundTrip(s.target.Broker, grow); err != nil {
			s.stop("%v", err)
		}
		a.await(ownTopicLabel + "[0 1 2 3]")
		g.shows("Stable", 4, 4)
	})
	add("a topic is deleted", "C4.6 C10.2", func(s *Script, g *Group) {
		topic := g.assignableTopic()
		a := g.consumer("a").subscribe(topic, "extra")
		a.join().is("2 extra[0 1] " + ownTopicLabel + "[0 1]")
		s.look(g.CommitRequest(a.epoch, a.id, nil, topic, 0, 1)).Want(0)
		start := time.Now()
		s.dropTopic(topic)
		a.await("extra[0 1]")
		s.Observe("the partitions stayed until the offsets were dropped", fmt.Sprint(time.Since(start) > 25*time.Second), "false")
		g.shows("Reconciling", 3, 3)
		a.full().is("3 extra[0 1]")
	})
	add("a topic is created anew", "C4.6", func(s *Script, g *Group) {
		topic := g.assignableTopic()
		a := g.consumer("a").subscribe(topic)
		a.join().is("2 " + ownTopicLabel + "[0 1]")
		s.norm.topics[s.ownID] = "the deleted topic"
		s.recreateTopic(topic, 2)
		a.await("none")
		a.await(ownTopicLabel + "[0 1]")
		s.Observe("state", g.consumers().State, "Stable") // deletion and creation may cost one epoch or two
	})
}

// byRegex makes a member that names no topic and no assignor, so that only its regex raises the group epoch.
func (g *Group) byRegex(id, regex string) *consumer {
	c := g.consumer(id).matching(regex)
	c.topics, c.assignor = nil, nil
	return c
}

// regexSequences begin with a probe: beside a slow Kafka, a daemon that has no list of topics yet answers without matches.
func regexSequences(plain consumerAdder) {
	add := func(name, rules string, run func(*Script, *Group)) {
		plain(name, rules, func(s *Script, g *Group) {
			s.Group("probe", g.era).byRegex("probe", "extra").await("extra[0 1]")
			run(s, g)
		})
	}
	add("regex that does not compile", "C2.1 C2.2 C7.1", func(s *Script, g *Group) {
		a := g.consumer("a")
		for _, regex := range []string{"(", "[", `\y`, "*", "a**", "(?=a)"} {
			a.matching(regex).join().Want(128)
		}
		s.look(g.consumersRequest()).Want(69)
		a.matching("").join().is("2 orders[0 1 2 3]")
		a.matching("(").at(9).full().Want(110)
		a.subscribe("extra").full().Want(128)
		g.shows("Stable", 2, 2)
	})
	add("regex matches whole names", "C7.1 C7.3 C7.5 C9.7", func(s *Script, g *Group) {
		const regex = "^ext|xtra|ord.*"
		a := g.byRegex("a", regex)
		a.join().diverges("D19", "1 none", "2 orders[0 1 2 3]")
		a.await("orders[0 1 2 3]")
		g.shows("Stable", 2, 2)
		s.look(g.DeleteOffsetsRequest(tp{"orders", []int32{0}})).Want(86)
		b := g.consumer("b").subscribe().matching(regex)
		b.join().is("3 none")
		a.owning().is("3 orders[0 1]")
		b.short().is("3 orders[2 3]")
	})
	add("regex matches internal topics", "C7.1", func(s *Script, g *Group) {
		a := g.byRegex("a", "__consumer.*")
		s.patient("partitions", noticed, func() bool { a.poll(); return len(a.owned) > 0 })
		g.shows("Stable", 2, 2)
	})
	add("regex and names", "C4.1 C7.2", func(_ *Script, g *Group) {
		g.byRegex("idle", "").join().is("1 none")
		a := g.byRegex("a", "ord.*")
		a.await("orders[0 1 2 3]")
		a.subscribe("extra").full().is("3 extra[0 1] orders[0 1 2 3]")
		a.matching("").full().is("3 extra[0 1]")
		a.full().is("4 extra[0 1]")
		g.shows("Reconciling", 4, 4)
	})
	add("regex changes", "C7.4", func(_ *Script, g *Group) {
		a := g.byRegex("a", "ord.*")
		a.await("orders[0 1 2 3]")
		a.matching("ext.*").full().is("2 none")
		a.await("extra[0 1]")
		g.shows("Stable", 3, 3)
	})
	add("regex finds a new topic", "C4.1 C7.4", func(s *Script, g *Group) {
		topic := s.ownTopicName()
		a := g.byRegex("a", "extra|"+topic)
		a.await("extra[0 1]")
		s.makeTopic(topic, 2)
		// Clients send their regex only once.
		s.patient("the new topic", noticed, func() bool { a.short().summary(); return len(a.owned) == 2 })
		s.Observe("state", g.consumers().State, "Stable")
	})
	add("regex is not inherited by a classic member", "C11.17", func(_ *Script, g *Group) {
		a := g.byRegex("a", "ext.*").static("i")
		a.await("extra[0 1]")
		g.byRegex("idle", "").join().is("2 none")
		a.away().is("-2 null")
		g.classic("m").static("i").joins(3).gets("orders[0 1 2 3]")
		g.shows("Reconciling", 3, 3)
	})
}

// assignableTopic is ownTopic for consumer groups: Kafka's group coordinator learns of a topic later than the rest of the broker.
func (g *Group) assignableTopic() string {
	topic := g.s.ownTopic()
	probe := g.s.Group("probe", g.era).consumer("probe").subscribe(topic)
	probe.await(ownTopicLabel + "[0 1]")
	return topic
}
