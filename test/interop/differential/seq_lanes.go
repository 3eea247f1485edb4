package differential

import (
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// laneSequences play commits, OffsetFetch and fencing in a group with lanes, whole and split.
func laneSequences(add adder) {
	for _, shape := range []string{"whole", "split"} {
		in := func(protocol string, e era, name, rules string, run func(*lanedGroup)) {
			add(fmt.Sprintf("lanes/%s/%s/%s/v%d", shape, protocol, name, e), rules, only(keyOffsetCommit, keyOffsetFetch), func(s *Script) {
				run(s.lanedGroup(e, protocol == "classic", shape == "split"))
			})
		}
		for _, protocol := range []string{"classic", "consumer"} {
			in(protocol, 9, "values", "2.36 2.37 2.38 4.8", laneValues)
			in(protocol, 10, "partitions", "2.32 2.38", lanePartitions)
			in(protocol, 9, "transactions", "T21", laneTransactions)
		}
		in("classic", 7, "fencing", "2.34 2.35", laneClassicFencing)
		in("consumer", 10, "fencing", "C9.1 C9.4 C9.5 C9.6", laneConsumerFencing)
		in("consumer", 9, "revocation", "C9.1", laneRevocation)
	}
}

func laneValues(g *lanedGroup) {
	for _, offset := range []int64{50, 60, 50, 0, -1, 70, -2, -7, laneRecords} {
		g.stores(fmt.Sprint("offset ", offset), g.owner, g.at(offset, ""))
	}
	for _, metadata := range []string{"a", "b", strings.Repeat("é", 4096), ""} {
		g.stores("metadata", g.owner, g.at(40, metadata))
	}
	g.stores("metadata without an offset", g.owner, g.at(-1, "c"))
	g.answers("large metadata", g.commitRequest(g.owner.sender(), g.at(41, strings.Repeat("😀", 2049))), 12)
	for _, epoch := range []int32{0, 5, 3, -1} {
		c := g.at(42, "")
		c.epoch = epoch
		g.storesUnlessSplit("D27", fmt.Sprint("leader epoch ", epoch), g.owner, c, g.at(42, ""))
	}
	for _, offset := range []int64{laneRecords + 1, 1<<63 - 1} {
		c := g.at(offset, "")
		g.answers("beyond the log end", g.commitRequest(g.owner.sender(), c), 0)
		ours := c
		if g.split {
			ours = g.at(42, "")
		}
		g.s.DivergesAs("D39", "beyond the log end, fetched", c.value(), ours.value(), g.stored(c))
	}
	g.stores("back in the log", g.owner, g.at(10, ""))
}

func lanePartitions(g *lanedGroup) {
	owner := g.owner.sender()
	for _, offset := range []int64{11, 5, -1} {
		g.stores("a topic without subscribers", g.owner, commit{"extra", 1, offset, new("m"), 2})
	}
	g.answers("no such partition", g.commitRequest(owner, commit{topic: g.topic, partition: 1<<31 - 1}, commit{topic: g.topic, partition: -1}, g.at(20, "")), 3, 3, 0)
	g.answers("no such topic", g.commitRequest(owner, commit{topic: "no-such-topic"}, g.at(21, "")), 100, 0)
	g.answers("no topics", g.commitRequest(owner))
	g.answers("twice", g.commitRequest(owner, g.at(40, "x"), g.at(30, "")), 0, 0)
	last := g.at(30, "")
	g.s.Observe("twice, fetched", g.stored(last), last.value())

	g.storesUnlessSplit("D38", "forward by another member", g.other, g.at(50, ""), last)
	g.stores("the owner goes on", g.owner, g.at(45, ""))
	g.answers("back by another member", g.commitRequest(g.other.sender(), g.at(10, "")), 0)
	g.s.DivergesAs("D38", "back by another member, fetched", g.at(10, "").value(), g.at(45, "").value(), g.stored(last))

	g.answers("OffsetDelete", g.DeleteOffsetsRequest(tp{g.topic, []int32{0}}, tp{"extra", []int32{1}}), 0, 86, 0)
	g.answers("DeleteGroups", g.DeleteGroupsRequest(g.ID), 68)
}

func laneTransactions(g *lanedGroup) {
	p, owner := g.s.producer("p", 6), g.owner.sender()
	stage := func(from sender, c commit) string {
		r := p.request(g.Group, c)
		r.MemberID, r.Generation, r.InstanceID = from.id, from.generation, from.instance
		return fmt.Sprint(codes(p.send(r).unrecorded()))
	}
	decided := func(what string, want commit) {
		g.s.until("a stable offset", func() bool { return g.stored(want) != "error 88" })
		g.s.Observe(what, g.stored(want), want.value())
	}
	for _, c := range []commit{g.at(20, "back"), g.at(30, ""), {"extra", 0, 9, new("m"), -1}} {
		g.s.Observe("staged", stage(owner, c), "[0]")
		g.s.Observe("open", g.stored(c), "error 88")
		p.commit()
		decided("committed", c)
	}
	g.s.Observe("without a member", stage(sender{generation: -1}, g.at(10, "aborted")), "[0]")
	p.abort()
	decided("aborted", g.at(30, ""))

	stale := "[22]"
	if g.owner.consumer != nil {
		stale = "[113]"
	}
	g.s.Observe("a later generation", stage(sender{owner.id, owner.generation + 9, nil}, g.at(40, "")), stale)
	g.s.Observe("an unknown member", stage(sender{"nobody", owner.generation, nil}, g.at(40, "")), "[25]")
	g.s.DivergesAs("D38", "another member", "[0]", "[22]", stage(g.other.sender(), g.at(40, "")))
	p.abort()
}

func laneClassicFencing(g *lanedGroup) {
	a, m := g.owner.sender(), g.owner.classic
	for _, tc := range []struct {
		name string
		from sender
		want int16
	}{
		{"no member", sender{"", -1, nil}, 25},
		{"no generation", sender{a.id, -1, nil}, 22},
		{"an earlier generation", sender{a.id, a.generation - 1, nil}, 22},
		{"a later generation", sender{a.id, a.generation + 1, nil}, 22},
		{"an unknown member", sender{"nobody", a.generation, nil}, 25},
		{"an unknown instance", sender{a.id, a.generation, new("unknown")}, 25},
		{"another member's instance", sender{g.other.classic.ID, a.generation, a.instance}, 82},
		{"the instance alone", sender{"", -1, a.instance}, 82},
		{"no instance", sender{a.id, a.generation, nil}, 0},
	} {
		claimed := *m
		claimed.ID, claimed.Gen = tc.from.id, tc.from.generation
		claimed.Instance = tc.from.instance
		g.answers("OffsetCommit with "+tc.name, g.commitRequest(tc.from, g.at(laneRecords, "")), tc.want)
		g.answers("Heartbeat with "+tc.name, claimed.HeartbeatRequest(), tc.want)
		g.answers("SyncGroup with "+tc.name, claimed.SyncRequest(), tc.want)
	}
	for version := int16(2); version <= 10; version++ {
		r := g.commitRequest(a, g.at(laneRecords, ""))
		r.Version = version
		g.answers(fmt.Sprint("OffsetCommit v", version), r, 0)
	}
	g.answers("OffsetFetch of an unknown member", g.fetchAs(sender{"nobody", 1, nil}), 0, 0)

	m.ID, m.Gen = "", -1
	g.settle()
	g.answers("a replaced member", g.commitRequest(a, g.at(1, "")), 82)
	g.stores("its successor", g.owner, g.at(2, ""))
	g.answers("LeaveGroup", g.LeaveRequest(g.owner.classic.ID, ""), 0, 0)
	g.answers("a member that has left", g.commitRequest(g.owner.sender(), g.at(3, "")), 25)
	g.answers("LeaveGroup", g.LeaveRequest(g.other.classic.ID, ""), 0, 0)
	g.answers("a member of a group that is empty now", g.commitRequest(g.owner.sender(), g.at(3, "")), 25)
	g.answers("a tool", g.CommitRequest(-1, "", nil, g.topic, 0, 7), 0)
	g.s.Observe("a tool, fetched", g.stored(g.at(7, "")), g.at(7, "").value())
}

func (g *lanedGroup) fetchAs(from sender) kmsg.Request {
	r := g.FetchRequest(tp{g.topic, []int32{g.number}})
	r.Version = 9
	r.Groups[0].MemberID, r.Groups[0].MemberEpoch = &from.id, from.generation
	return r
}

func laneConsumerFencing(g *lanedGroup) {
	a, m, c := g.owner.sender(), g.owner.consumer, g.at(laneRecords, "")
	fenced := func(what string, from sender, want int16) {
		g.answers("OffsetCommit with "+what, g.commitRequest(from, c), want)
		g.answers("OffsetFetch with "+what, g.fetchAs(from), want)
	}
	fenced("no epoch", sender{a.id, -1, nil}, 113)
	fenced("a later epoch", sender{a.id, a.generation + 1, nil}, 113)
	fenced("an unknown member", sender{"nobody", a.generation, nil}, 25)
	g.answers("OffsetFetch with an earlier epoch", g.fetchAs(sender{a.id, 1, nil}), 113)
	early := g.s.ask(g.commitRequest(sender{a.id, 1, nil}, c))
	g.s.DivergesAs("D22", "OffsetCommit with an epoch from before the assignment", "[113]", "[0]", fmt.Sprint(codes(early)))
	g.answers("OffsetFetch", g.fetchAs(a), 0, 0)
	g.answers("no member", g.commitRequest(sender{"", -1, nil}, c), 25)
	g.answers("an unknown instance", g.commitRequest(sender{a.id, a.generation, new("ignored")}, c), 0)
	old := g.commitRequest(a, c)
	old.Version = 8
	g.answers("OffsetCommit v8", old, 35)
	g.answers("a heartbeat with a later epoch", m.at(a.generation+1).shortRequest(), 110)
	g.answers("a second process", g.consumer("twin").static(*a.instance).fullRequest(), 111)
	for i := 2; i < maxConsumers; i++ {
		g.answers("a further member", g.consumer(fmt.Sprint("m", i)).fullRequest(), 0)
	}
	g.answers("a member too many", g.consumer("last").fullRequest(), 81)
	g.answers("a static leave", m.at(-2).shortRequest(), 0)
	fenced("a member that is away", a, 113)
}

func laneRevocation(g *lanedGroup) {
	m := g.owner.consumer.subscribe("extra")
	m.rebalance = int32(shortTimer.Milliseconds())
	keeps, start := m.fullRequest(), time.Now()
	g.s.patient("the member to be removed", patience, func() bool { return codes(m.conn.Send(keeps).unrecorded())[0] == 25 })
	g.s.Observe("the member stayed until its timeout", time.Since(start) > shortTimer-shortTimer/10, true)
	g.answers("its commit", g.commitRequest(g.owner.sender(), g.at(1, "")), 25)
}
