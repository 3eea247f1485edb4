package differential

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// streamsOffsetVersionSequences play in every version of OffsetCommit and OffsetFetch.
func streamsOffsetVersionSequences(add consumerAdder) {
	add("who may commit and fetch", "S11.1 S11.3", func(_ *Script, g *Group) {
		sinceV9 := func(before, after int16) int16 {
			if g.era < 9 {
				return before
			}
			return after
		}
		commit := func(t *thread) *Call {
			return t.conn.Send(g.CommitRequest(t.epoch, t.id, nil, "orders", 1, int64(len(g.s.steps))))
		}
		a, n := g.pair()
		a.join().is("2 active 0:4")
		commit(a).Want(sinceV9(35, 0))
		commit(a.at(3)).Want(sinceV9(35, 113))
		commit(a.at(-1)).Want(sinceV9(35, 113))
		commit(n.at(2)).Want(25)
		g.CommitSimple(n.conn, "orders", 0, 1).Want(25)
		a.fetch().Want(0)
		for _, epoch := range []int32{-1, 1, 3} {
			a.at(epoch).fetch().Want(sinceV9(0, 113))
			n.at(epoch).fetch().Want(sinceV9(0, 25))
		}
		g.Fetch(n.conn)
		a.leave().is("-1 null")
		commit(a).Want(25)
		g.CommitSimple(n.conn, "extra", 0, 1).Want(0)
		g.Fetch(n.conn)
		g.hasType("streams")
	})
}

func streamsOffsetSequences(add consumerAdder) {
	add("commits with an older epoch", "S11.1", func(s *Script, g *Group) {
		a, b := g.pair()
		a.join().is("2 active 0:4")
		all := a.assigned[0]
		b.join().is("3 none")
		a.short().is("2 active 0:2")
		a.commit(0, all...)
		a.report().is("3 null")
		b.short().is("3 active 0:2")
		kept, moved := a.assigned[0], b.assigned[0]
		a.at(2).commit(0, kept...)
		a.at(2).commit(113, moved[0])
		a.at(2).commit(113, kept[0], moved[0])
		a.at(1).commit(113, kept[0])
		b.at(2).commit(113, moved[0])
		a.commit(0, moved...)
		s.look(g.CommitRequest(3, a.id, nil, "extra", 0, 5)).Want(0)
		s.look(g.CommitRequest(2, a.id, nil, "extra", 0, 6)).Want(113)
		g.Fetch(a.conn)
	})
	add("deleting offsets and the group", "S11.4", func(s *Script, g *Group) {
		a := g.thread("a", stateful())
		a.join().is("2 active 0:2")
		for _, topic := range []string{"orders", "extra"} {
			s.look(g.CommitRequest(2, a.id, nil, topic, 0, 5)).Want(0)
		}
		both := g.DeleteOffsetsRequest(tp{"extra", []int32{0}}, tp{"orders", []int32{0}})
		s.look(both).Want(0, 86, 0)
		s.look(g.DeleteGroupsRequest(g.ID)).Want(68)
		g.Fetch(a.conn)
		a.leave().is("-1 null")
		s.look(both).Answer()
		s.look(g.DeleteGroupsRequest(g.ID)).Want(0)
		g.Fetch(a.conn)
		a.short().Want(69)
		g.thread("n", stateless("orders")).join().is("2 active 0:4")
	})
	add("to and from an empty classic group", "S11.5", func(s *Script, g *Group) {
		m := g.classic("m").alone()
		m.Commit("orders", 0, 5).Want(0)
		m.Leave().Want(0)
		a := g.thread("a", stateless("orders"))
		a.join().is("2 active 0:4")
		g.hasType("streams")
		s.look(g.CommitRequest(2, a.id, nil, "orders", 1, 6)).Want(0)
		a.leave().is("-1 null")
		n := g.classic("n").alone()
		g.hasType("classic")
		s.look(g.streamsRequest()).Want(69)
		n.Leave().Want(0)
		g.thread("b", stateless("extra")).join().is("2 active 0:2")
		g.Fetch(a.conn)
	})
	add("classic members", "S1.6 S2.1 S11.6", func(s *Script, g *Group) {
		classic := s.Group("classic", g.era)
		classic.classic("m").alone()
		n := classic.thread("n", stateless("orders"))
		n.join().Want(69)
		n.at(1).short().Want(69)
		n.leave().Want(69)
		g.thread("a", stateless("orders")).join().is("2 active 0:4")
		m := g.classic("m")
		m.Join().Want(23)
		m.ID, m.Gen = "a", 2
		m.Heartbeat().Want(25)
		m.Sync().Want(25)
		m.Leave().Want(25)
		g.showsStreams("Stable", 2, 2)
	})
	add("consumer groups", "S2.1 S11.7", func(s *Script, g *Group) {
		other := s.Group("consumers", g.era)
		a, c := g.thread("a", stateless("orders")), other.consumer("c")
		a.join().is("2 active 0:4")
		c.join().is("2 orders[0 1 2 3]")
		g.consumer("n").join().Want(69)
		other.thread("n", a.topology).join().Want(69)
		a.leave().is("-1 null")
		c.leave().is("-1 null")
		g.consumer("n").join().Want(69)
		other.thread("n", a.topology).join().Want(69)
	})
}

func streamsTxnSequences(add txnAdder) {
	add("streams group", "S1.6 S11.2", func(s *Script, p *producer, g *Group) {
		a, b := halving(g.pair())
		p.stage(g, 0, 7)
		if p.version >= 3 {
			stage := func(epoch int32, member string, k task) []int16 {
				r := p.request(g, commit{topic: "orders", partition: k.partition, offset: 7})
				r.Generation, r.MemberID = epoch, member
				return codes(p.send(r).unrecorded())
			}
			send := func(epoch int32, member string, k task, want int16) {
				s.Observe("commit in a transaction", stage(epoch, member, k), []int16{want})
			}
			kept, moved, stale := a.assigned[0][0], b.assigned[0][0], since[int16](p, 6, 22, 113)
			send(3, b.id, moved, 0)
			s.DivergesAs("D37", "commit for another member's task", "[0]", fmt.Sprint([]int16{stale}), fmt.Sprint(stage(3, a.id, moved)))
			send(2, a.id, kept, 0)
			send(2, a.id, moved, stale)
			send(2, b.id, moved, stale)
			for _, epoch := range []int32{-1, 1, 4} {
				send(epoch, a.id, kept, stale)
			}
			send(3, "nobody", kept, 25)
			send(3, "", kept, 25)
		}
		p.commit()
		g.wantStable(0, 7)
	})
}

// streamsAdminSequences are what tools see of streams groups.
func streamsAdminSequences(add consumerAdder) {
	add("feature", "S1.1", func(s *Script, _ *Group) {
		r := s.ask(&kmsg.ApiVersionsRequest{Version: 4, ClientSoftwareName: "differential", ClientSoftwareVersion: "1.0"}).(*kmsg.ApiVersionsResponse)
		var level int16
		if i := slices.IndexFunc(r.FinalizedFeatures, func(f kmsg.ApiVersionsResponseFinalizedFeature) bool { return f.Name == "streams.version" }); i >= 0 {
			level = r.FinalizedFeatures[i].MaxVersionLevel
		}
		s.Observe("streams.version", level, 1)
	})
	add("describe", "S12.1 S12.2", func(s *Script, g *Group) {
		a := g.thread("a", stateful()).static("i").serving(8080)
		a.conn = s.AnonymousConn("a")
		a.join().is("2 active 0:2")
		a.with(func(r *streamsRequest) { r.RackID = new("rack 1") }).is("3 null") // D36
		classic := s.Group("classic", g.era)
		classic.classic("m").alone()
		r := g.streamsRequest()
		r.Groups = []string{"", classic.ID, g.ID, g.ID, s.Group("missing", 0).ID}
		s.look(r).Want(24, 69, 0, 0, 69)
		r.IncludeAuthorizedOperations, r.IncludeTopologyDescription = true, true
		s.look(r).Want(24, 69, 0, 0, 69)
		r.Groups = nil
		s.look(r).Want()
	})
	add("other tools", "S12.3", func(s *Script, g *Group) {
		a, b := handingOver(g.pair())
		for _, e := range eras(0, 6) {
			old := s.Group("g", e)
			old.Describe(a.conn)
			old.List(a.conn)
		}
		s.look(g.consumersRequest()).Want(69)
		for _, m := range []*thread{a, b} {
			for _, filter := range []string{"reconciling", "Assigning", "Stable", "Streams", "consumer", "classic"} {
				s.look(&kmsg.ListGroupsRequest{Version: 5, StatesFilter: []string{filter}}).Want(0)
				s.look(&kmsg.ListGroupsRequest{Version: 5, TypesFilter: []string{filter}}).Want(0)
			}
			m.leave().is("-1 null")
		}
		s.Group("waiting", g.era).thread("w", stateless("m1")).join().is("2 none status 1")
		for _, filter := range []string{"not_ready", "Empty"} {
			s.look(&kmsg.ListGroupsRequest{Version: 5, StatesFilter: []string{filter}}).Want(0)
		}
		listed := s.ask(&kmsg.ListGroupsRequest{Version: 5, StatesFilter: []string{"NotReady"}}).(*kmsg.ListGroupsResponse)
		s.norm.canonical(nil, listed)
		s.DivergesAs("D36", "groups in the state NotReady", "0", "1", fmt.Sprint(len(listed.Groups)))
	})
	add("group configs", "S12.6 S12.7 S12.8", func(s *Script, g *Group) {
		a, b := g.thread("a", stateful()), g.thread("b", stateful())
		g.settle(a, b)
		for _, pair := range [][]string{{"streams.session.timeout.ms", "1"}, {"streams.num.standby.replicas", "3"}, {"streams.assignor.name", "nosuch"}} {
			s.look(g.alterRequest(pair...)).Want(40)
		}
		s.look(g.alterRequest("streams.num.standby.replicas", "1", "streams.heartbeat.interval.ms", "7000",
			"streams.task.offset.interval.ms", "20000", "streams.acceptable.recovery.lag", "77")).Want(0)
		s.patient("a standby", noticed, func() bool {
			a.poll()
			b.poll()
			return len(a.assigned[1]) == 1
		})
		g.settle(a, b)
		a.short().is("4 null")
		s.look(g.configRequest("streams.num.standby.replicas")).Answer()
	})
}
