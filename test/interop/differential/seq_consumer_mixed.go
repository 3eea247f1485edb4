package differential

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// classicMemberSequences play in every version of the classic APIs, as members of a consumer group.
func classicMemberSequences(add consumerAdder) {
	add("a cooperative member through both conversions", "C11.2 C11.5 C11.7 C11.11 C11.13 C11.15", func(_ *Script, g *Group) {
		m, c := g.classic("m").alone(), g.consumer(lastID)
		c.join().is("2 none")
		g.shows("Reconciling", 2, 2)
		g.Describe(m.conn)
		m.Heartbeat().Want(27)
		m.Sync().Want(27)
		m.owning(0, 1, 2, 3).joins(1).gets("orders[0 1]")
		m.Heartbeat().Want(27)
		m.Commit("orders", 3, 1).Want(0)
		c.short().is("2 null")
		m.owning(0, 1).joins(2).gets("orders[0 1]")
		m.Heartbeat().Want(0)
		m.conn.Send(g.CommitRequest(1, m.ID, nil, "orders", 0, 2)).Want(0)
		m.conn.Send(g.CommitRequest(1, m.ID, nil, "orders", 3, 3)).Want(22)
		m.conn.Send(g.CommitRequest(3, m.ID, nil, "orders", 0, 4)).Want(22)
		c.short().is("2 orders[2 3]")
		g.shows("Stable", 2, 2)
		c.leave().is("-1 null")
		g.hasType("classic")
		g.Describe(m.conn)
		m.Heartbeat().Want(27)
		m.Commit("orders", 1, 5).Want(0)
		m.joins(3)
		g.SyncAll(m)
		g.Fetch(m.conn)
	})
	add("a classic member joins and leaves", "C11.7 C11.9 C11.12 C11.14", func(_ *Script, g *Group) {
		m, c := g.classic("m"), g.consumer(lastID)
		c.join().is("2 orders[0 1 2 3]")
		meta := kmsg.ConsumerMemberMetadata{Version: int16(g.era % 4), Topics: []string{"orders"}, Generation: -1, Rack: new("rack 1")}
		m.Protos = protos("mine", string(meta.AppendTo(nil)), "range", string(meta.AppendTo(nil)))
		m.joins(3).gets("none")
		m.Sync(m.ID, ordersAssignment(nil, 3)).Want(0)
		m.Heartbeat().Want(0)
		c.owning().is("3 orders[2 3]")
		m.Heartbeat().Want(27)
		m.joins(3).gets("orders[0 1]")
		g.shows("Stable", 3, 3)
		m.Leave().Want(0)
		m.Leave().Want(25)
		c.short().is("4 orders[0 1 2 3]")
	})
	add("classic requests are refused", "C11.7 C11.10 C11.12", func(_ *Script, g *Group) {
		m, c := mixed(g.classic("m"), g.consumer(lastID))
		refused := func(code int16, id string, generation int32, instance *string) {
			x := *m
			x.ID, x.Gen, x.Instance = id, generation, instance
			x.Heartbeat().Want(code)
			x.Sync().Want(code)
		}
		refused(25, "nobody", 9, nil)
		refused(25, c.id, 9, nil)
		refused(22, m.ID, 1, nil)
		refused(22, m.ID, 3, nil)
		if g.era >= 5 {
			refused(25, m.ID, 2, new("nosuch"))
			m.Proto = new("other")
			m.Sync().Want(23)
			m.Type, m.Proto = "connect", nil
			m.Sync().Want(23)
		}
		n := g.classic("n")
		n.Type = "connect"
		n.Join().Want(23)
		n.Type, n.Protos[0].Name = "consumer", "other"
		n.Join().Want(23)
		n.Protos = nil
		n.Join().Want(23)
		g.shows("Stable", 2, 2)
	})
}

// upgradeSequences turn classic groups into consumer groups.
func upgradeSequences(add consumerAdder) {
	add("a group with offsets only", "C11.1", func(_ *Script, g *Group) {
		a := g.consumer("a")
		g.CommitSimple(a.conn, "orders", 0, 5).Want(0)
		a.join().is("2 orders[0 1 2 3]")
		a.fetch().Want(0)
	})
	add("upgrade with a parked join", "C11.2", func(s *Script, g *Group) {
		m, n := g.classic("m").alone(), g.classic("n")
		parked := n.Enter()
		g.Await("PreparingRebalance", 2)
		g.consumer(lastID).join().is("2 none")
		parked.Want(27)
		m.joins(2).gets("orders[0 1]")
		s.DivergesAs("D25", "members", "3", "2", fmt.Sprint(len(g.consumers().Members)))
		join := n.Join()
		join.adopt(asJoin(join.unrecorded()))
		s.DivergesAs("D25", "the new member's generation", "2", "3", fmt.Sprint(n.Gen))
		n.Heartbeat().Want(0)
	})
	add("upgrade with a parked sync", "C11.2", func(_ *Script, g *Group) {
		m, n := g.classic("m").alone().owning(0, 1, 2, 3), g.classic("n")
		entering := n.Enter()
		g.Await("PreparingRebalance", 2)
		m.joins(2)
		entering.Joined()
		parked := n.Sync()
		parked.Silent(lull)
		g.consumer(lastID).join().is("3 none")
		parked.Want(27)
		m.Sync().Want(27)
		g.shows("Reconciling", 3, 3)
	})
	add("upgrade after an eager member has joined", "C11.2", func(_ *Script, g *Group) {
		m := g.classic("m").alone().joins(2)
		g.consumer(lastID).join().diverges("D25", "3 none", "3 orders[2 3]")
		m.joins(3).gets("orders[0 1]")
	})
	add("upgrade is refused", "C11.4", func(s *Script, g *Group) {
		for i, c := range []struct{ protocolType, subscription, assignment string }{
			{"connect", subscription(0, "orders"), ordersAssignment(nil, 0)},
			{"consumer", "x", ordersAssignment(nil, 0)},
			{"consumer", subscription(0, "orders"), "x"},
			{"consumer", subscription(0, "orders"), ordersAssignment([]byte("user data"), 0)},
		} {
			m := s.Group(fmt.Sprint(i), g.era).classic(fmt.Sprint("m", i))
			m.Type, m.Protos = c.protocolType, protos("range", c.subscription)
			m.joins(1).Sync(m.ID, c.assignment).Want(0)
			m.g.consumer(fmt.Sprint("a", i)).join().Want(69)
			m.Heartbeat().Want(0)
		}
	})
	add("a static member changes its protocol", "C11.6 C11.17", func(_ *Script, g *Group) {
		m, c := g.classic("m").static("i").alone(), g.consumer("c").static("i")
		c.assignor = nil
		c.join().is("1 orders[0 1 2 3]")
		g.shows("Stable", 1, 1)
		m.Heartbeat().Want(82)
		m.Sync().Want(82)
		m.Join().Want(82)
		m.Instance = nil
		m.Heartbeat().Want(25)
		n := g.classic("n").static("i").joins(1).gets("orders[0 1 2 3]")
		n.Heartbeat().Want(0)
		g.hasType("classic")
		g.Describe(n.conn)
		c.short().Want(69)
	})
}

// downgradeSequences remove the last member of the consumer protocol.
func downgradeSequences(add consumerAdder) {
	add("downgrade with a member that is behind", "C11.15", func(_ *Script, g *Group) {
		m, c := g.classic("m").alone(), g.consumer(lastID)
		c.join().is("2 none")
		c.leave().is("-1 null")
		m.Heartbeat().Diverges("D21", "22", "27", patience)
		m.joins(3)
	})
	add("downgrade by LeaveGroup", "C11.14 C11.15", func(s *Script, g *Group) {
		m, c := mixed(g.classic("m").static("i"), g.consumer("c").static("j"))
		d := g.consumer("d").subscribe()
		d.join().is("2 none")
		s.look(g.LeaveRequest("nobody", "", "", "nosuch", "nobody", "j")).Want(0, 25, 25, 82)
		s.look(g.LeaveRequest(d.id, "", "", "j")).Want(0)
		g.hasType("classic")
		c.short().Want(69)
		m.Heartbeat().Want(27)
		m.joins(3)
	})
	add("LeaveGroup removes two members at once", "C4.1 C11.14 C11.16", func(s *Script, g *Group) {
		m, c := mixed(g.classic("m"), g.consumer(lastID))
		s.look(g.LeaveRequest(c.id, "", m.ID, "")).Want(0)
		g.shows("Empty", 3, 3)
		m.Heartbeat().Want(25)
		m.Sync().Want(25)
	})
	add("downgrade by a static member with other topics", "C11.17", func(s *Script, g *Group) {
		c, m := g.consumer("c").static("i").subscribe("extra"), g.classic("m").static("i")
		c.join().is("2 extra[0 1]")
		c.away().is("-2 null")
		join := m.Join()
		resp := asJoin(join.unrecorded())
		join.adopt(resp)
		s.DivergesAs("D18", "generation", "0", "3", fmt.Sprint(m.Gen))
		s.DivergesAs("D18", "state of the classic group", "PreparingRebalance", "Stable", g.describe().State)
		sync, _ := m.Sync().Diverges("D18", "22", "0", patience).(*kmsg.SyncGroupResponse)
		s.DivergesAs("D18", "it has its new topic", "false", "true", fmt.Sprint(sync != nil && string(sync.MemberAssignment) == ordersAssignment(nil, 0, 1, 2, 3)))
	})
}

// mixedTimerSequences await the timers of a group with members of both protocols.
func mixedTimerSequences(add consumerAdder) {
	short := int32(shortTimer.Milliseconds())
	add("a classic member does not join again", "C11.8", func(s *Script, g *Group) {
		m, c := g.classic("m"), g.consumer(lastID)
		m.Rebalance = short
		start := time.Now()
		m.alone()
		s.OnTime(start, shortTimer)
		c.join().is("2 none")
		g.awaitRemoval(m.ID, time.Now(), func() { s.ask(m.HeartbeatRequest()) })
		m.Heartbeat().Want(25)
		c.short().is("3 orders[0 1 2 3]")
	})
	add("a classic member does not sync", "C11.12", func(s *Script, g *Group) {
		g.consumer(lastID).join().is("2 orders[0 1 2 3]")
		m := g.classic("m")
		m.Rebalance = short
		start := time.Now()
		m.joins(3)
		g.awaitRemoval(m.ID, start, func() { s.ask(m.HeartbeatRequest()) })
		g.shows("Assigning", 4, 3)
	})
	add("a classic member has its own session", "C11.7", func(s *Script, g *Group) {
		g.consumer(lastID).join().is("2 orders[0 1 2 3]")
		m := g.classic("m")
		m.Session = short
		start := time.Now()
		m.joins(3).gets("none")
		s.Pause(shortTimer / 4)
		renewal := m.Heartbeat()
		renewal.Want(0)
		s.OnTime(start, shortTimer)
		g.awaitRemoval(m.ID, renewal.sentAt, func() {})
		g.shows("Assigning", 4, 3)
	})
	add("downgrade by the end of a session", "C11.15", func(_ *Script, g *Group) {
		g.shortSessions()
		m, c := mixed(g.classic("m"), g.consumer(lastID))
		g.awaitRemoval(c.id, c.renewed, func() {})
		g.hasType("classic")
		m.Heartbeat().Want(27)
		m.joins(3)
	})
}

// policySequences play under one migration policy. Heartbeats are polled, because the profile Slow has different intervals (D15).
// The classic members are static, because its sweep may remove a group that has only pending members (F44).
func policySequences(add consumerAdder, policy string) {
	add("policy "+policy+", empty groups", "C11.1 C11.16", func(s *Script, g *Group) {
		m, c := g.classic("m").static("i").alone(), g.consumer("c")
		m.Commit("orders", 0, 5).Want(0)
		m.Leave().Want(0)
		g.Await("Empty", 0)
		s.Observe("join", c.poll(), "2 orders[0 1 2 3]")
		c.leave().is("-1 null")
		g.shows("Empty", 3, 3)
		g.hasType("consumer")
		g.SyncAll(g.classic("n").static("j").joins(1))
		g.hasType("classic")
		g.wantStable(0, 5)
	})
	add("policy "+policy+", upgrade", "C11.4", func(s *Script, g *Group) {
		g.classic("m").static("i").alone()
		if c := g.consumer("c"); policy == "disabled" || policy == "downgrade" {
			c.join().Want(69)
		} else {
			s.Observe("join", c.poll(), "2 none")
		}
	})
	add("policy "+policy+", downgrade", "C11.10 C11.15", func(_ *Script, g *Group) {
		m, c := g.classic("m").static("i"), g.consumer("c")
		if policy == migrationPolicies[Slow] {
			g.configure(assignmentConfig, 0)
		}
		g.converge(c)
		if policy == "disabled" {
			m.Join().Want(23)
			return
		}
		m.joins(3).gets("none")
		c.leave().is("-1 null")
		if policy == "upgrade" {
			g.hasType("consumer")
			m.Heartbeat().Answer()
			m.joins(4).gets("orders[0 1 2 3]")
		} else {
			g.hasType("classic")
		}
	})
}

// oversizeSequences play where a consumer group may have two members.
func oversizeSequences(add consumerAdder) {
	add("upgrade of too large a group", "C11.4", func(_ *Script, g *Group) {
		m := g.classic("m").static("i").alone()
		g.classic("n").static("j").Join()
		g.classic("o").static("k").Join()
		g.Await("PreparingRebalance", 3)
		m.joins(2)
		g.consumer("c").join().Want(69)
	})
}
