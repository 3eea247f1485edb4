package differential

import "github.com/twmb/franz-go/pkg/kmsg"

// offsetVersionSequences play in every version of OffsetCommit and OffsetFetch.
func offsetVersionSequences(add consumerAdder) {
	add("who may commit and fetch", "C9.1 C9.4 C9.5 C9.6", func(_ *Script, g *Group) {
		sinceV9 := func(before, after int16) int16 {
			if g.era < 9 {
				return before
			}
			return after
		}
		a, n := g.consumer("a"), g.consumer("n")
		n.at(2).fetch().Want(0)
		a.join().is("2 orders[0 1 2 3]")
		a.commit(0, 1).Want(sinceV9(35, 0))
		a.at(2).static("ignored").commit(2).Want(sinceV9(35, 0))
		a.at(3).commit(0, 1).Want(sinceV9(35, 113))
		a.at(-1).commit(0).Want(sinceV9(35, 113))
		n.at(2).commit(0, 1).Want(25)
		g.CommitSimple(n.conn, "orders", 0, 1).Want(25)
		a.fetch().Want(0)
		for _, epoch := range []int32{-1, 1, 3} {
			a.at(epoch).fetch().Want(sinceV9(0, 113))
			n.at(epoch).fetch().Want(sinceV9(0, 25))
		}
		r := a.fetchRequest()
		r.Groups[0].MemberID = nil
		a.conn.Send(r).Want(sinceV9(0, -1))
		g.Fetch(n.conn)
		a.leave().is("-1 null")
		a.commit(0).Want(25)
		a.at(0).commit(0).Want(25)
		a.fetch().Want(sinceV9(0, 25))
		n.at(-1).commit(3).Want(0)
		g.CommitSimple(n.conn, "extra", 0, 1).Want(0)
		g.Fetch(n.conn)
		g.hasType("consumer")
	})
}

func consumerOffsetSequences(add consumerAdder) {
	add("commits with an older epoch", "C9.2 C9.3 C9.6", func(s *Script, g *Group) {
		a, b := revoking(g.consumer("a"), g.consumer("b"))
		a.commit(0, 1, 2, 3).Want(0)
		a.fetch().Want(0)
		a.owning(0, 1).is("3 null")
		a.at(2).commit(0, 1).Want(0)
		a.at(2).commit(2).Want(113)
		a.at(2).commit(0, 2).Want(113)
		a.at(2).commit(0, 9).Want(3, 0)
		a.at(1).commit(0).Want(113)
		a.at(2).fetch().Want(113)
		b.short().is("3 orders[2 3]")
		b.at(2).commit(2).Want(113)
		a.commit(3).Want(0)
		s.look(g.CommitRequest(3, a.id, nil, "extra", 0, 5)).Want(0)
		g.consumer("0").join().is("4 none")
		a.short().is("3 none")
		a.at(2).commit(1).Want(0)
		g.Fetch(a.conn)
	})
	add("deleting offsets and the group", "C9.7", func(s *Script, g *Group) {
		a := g.consumer("a")
		a.join().is("2 orders[0 1 2 3]")
		a.commit(0, 1).Want(0)
		s.look(g.CommitRequest(2, a.id, nil, "extra", 0, 5)).Want(0)
		both := g.DeleteOffsetsRequest(tp{"orders", []int32{0}}, tp{"extra", []int32{0}})
		s.look(both).Want(0, 86, 0)
		s.look(g.DeleteGroupsRequest(g.ID)).Want(68)
		g.Fetch(a.conn)
		a.leave().is("-1 null")
		s.look(both).Want(0)
		s.look(g.DeleteGroupsRequest(g.ID)).Want(0)
		g.Fetch(a.conn)
		a.short().Want(69)
		a.join().is("2 orders[0 1 2 3]")
	})
}

func consumerTxnSequences(add txnAdder) {
	add("consumer group", "C9.8 2.52", func(_ *Script, p *producer, g *Group) {
		a, b := sharing(g.consumer("a"), g.consumer("b"))
		p.stage(g, 0, 7)
		if p.version >= 3 {
			stale := since[int16](p, 6, 22, 113)
			p.sendAs(g, 3, a.id, nil).Want(0)
			p.sendAs(g, 2, a.id, new("ignored")).Want(0)
			p.sendAs(g, 3, b.id, nil).Want(0)
			p.sendAs(g, 2, b.id, nil).Want(stale)
			for _, epoch := range []int32{-1, 1, 4} {
				p.sendAs(g, epoch, a.id, nil).Want(stale)
			}
			p.sendAs(g, 3, "nobody", nil).Want(25)
			p.sendAs(g, 3, "", nil).Want(25)
			p.sendAs(g, -1, "", new("i")).Want(25)
			m := g.classic("m").static("i").joins(4)
			p.sendAs(g, 4, m.ID, nil).Want(0)
			p.sendAs(g, 5, m.ID, nil).Want(22)
		}
		p.commit()
		g.wantStable(0, 7)
	})
}

// consumerAdminSequences are what tools see of consumer groups.
func consumerAdminSequences(add consumerAdder) {
	add("feature", "C1.1", func(s *Script, _ *Group) {
		r := s.ask(&kmsg.ApiVersionsRequest{Version: 4, ClientSoftwareName: "differential", ClientSoftwareVersion: "1.0"})
		var level int16
		for _, f := range r.(*kmsg.ApiVersionsResponse).FinalizedFeatures {
			if f.Name == "group.version" {
				level = f.MaxVersionLevel
			}
		}
		s.Observe("group.version", level, 1)
	})
	add("describe", "C10.1 C10.2 C10.3", func(s *Script, g *Group) {
		a := g.consumer("a").static("i").subscribe("orders", "nosuch", "extra")
		a.rack, a.conn = new("rack 1"), s.AnonymousConn("a")
		a.join().is("2 extra[0 1] orders[0 1 2 3]")
		classic := s.Group("classic", g.era)
		classic.classic("m").alone()
		r := g.consumersRequest()
		r.Groups = []string{"", classic.ID, g.ID, g.ID, s.Group("missing", 0).ID}
		s.look(r).Want(24, 69, 0, 0, 69)
		r.IncludeAuthorizedOperations = true
		s.look(r).Want(24, 69, 0, 0, 69)
		r.Groups = nil
		s.look(r).Want()
	})
	add("classic tools", "C10.4", func(s *Script, g *Group) {
		a, b := revoking(g.consumer("a"), g.consumer("b"))
		for _, e := range eras(0, 6) {
			old := s.Group("g", e)
			s.Check(old.Describe(a.conn).State == "Dead", "the group is not shown as Dead")
			old.List(a.conn)
		}
		for _, m := range []*consumer{a, b} {
			for _, filter := range []string{"reconciling", "Assigning", "Stable", "Consumer", "classic"} {
				s.look(&kmsg.ListGroupsRequest{Version: 5, StatesFilter: []string{filter}}).Want(0)
				s.look(&kmsg.ListGroupsRequest{Version: 5, TypesFilter: []string{filter}}).Want(0)
			}
			m.leave().is("-1 null")
		}
		g.Describe(a.conn)
	})
}

func groupConfigSequences(add consumerAdder) {
	add("group configs", "C10.6", func(s *Script, g *Group) {
		a := g.consumer("a")
		a.join().is("2 orders[0 1 2 3]")
		for _, value := range []string{"1", "2000", "x"} {
			s.look(g.alterRequest(sessionConfig, value)).Want(40)
		}
		s.look(g.alterRequest("nosuch", "1")).Want(40)
		s.look((&Group{}).alterRequest(sessionConfig, "50000")).Want(42)
		s.look(g.alterRequest(heartbeatConfig, "7000")).Want(0)
		s.patient("the new interval", noticed, func() bool { return s.ask(a.shortRequest()).(*beatResponse).HeartbeatIntervalMillis == 7000 })
		s.look(g.configRequest(heartbeatConfig)).Answer()
		a.short().is("2 null")
	})
}
