package differential

import (
	"fmt"
	"slices"
	"time"
)

// epochSequences show what raises the group epoch, and when the target follows.
func epochSequences(add consumerAdder) {
	add("what raises the group epoch", "C4.1 C4.2 C4.6 C8.5", func(s *Script, g *Group) {
		a := g.consumer("a").subscribe()
		a.assignor = nil
		a.join().is("1 none")
		g.shows("Stable", 1, 1)
		a.subscribe("nosuch").full().is("2 none")
		a.assignor = new("range")
		a.subscribe("orders", "extra").full().is("3 extra[0 1] orders[0 1 2 3]")
		a.rack, a.rebalance, a.conn = new("rack 1"), 70000, s.Conn("another client id")
		a.subscribe("extra", "orders", "extra").full().is("3 extra[0 1] orders[0 1 2 3]")
		a.short().is("3 null")
		b := g.consumer("b").subscribe()
		b.join().is("3 none")
		g.shows("Stable", 3, 3)
		b.leave().is("-1 null")
		g.shows("Assigning", 4, 3)
		a.short().is("4 null")
	})
	add("a guarded group gets a further topic", "C4.1", func(s *Script, g *Group) {
		a := g.consumer("a").subscribe("orders")
		a.join().is("2 orders[0 1 2 3]")
		a.subscribe("orders", "extra").full().diverges("D43", "3 extra[0 1] orders[0 1 2 3]", "3 orders[0 1 2 3]")
		s.patient("the further topic", noticed, func() bool { a.poll(); return len(a.owned) == 2 })
		s.DivergesAs("D43", "the epoch", "3", "4", fmt.Sprint(a.epoch))
	})
	add("names that no topic can have", "C4.6", func(_ *Script, g *Group) {
		g.consumer("a").subscribe("", "not a name!", "extra").join().is("2 extra[0 1]")
		g.shows("Stable", 2, 2)
	})
	add("the target waits for its interval", "C4.3 C4.4 C4.5 C10.6", func(s *Script, g *Group) {
		g.configure(assignmentConfig, shortTimer)
		a, b, c := g.consumer("a"), g.consumer("b"), g.consumer("c")
		start := time.Now()
		a.join().is("2 orders[0 1 2 3]")
		b.join().is("2 none")
		c.join().is("2 none")
		for range 10 {
			b.short().is("2 null")
		}
		g.shows("Assigning", 4, 2)
		s.OnTime(start, shortTimer)
		s.patient("the target", patience, func() bool { return b.poll() == "4 none" })
		s.Observe("the interval had passed", time.Since(start) > shortTimer-shortTimer/10, true)
		g.shows("Reconciling", 4, 4)
	})
	add("what does not wait for the interval", "C4.3 C5.5 C11.3", func(s *Script, g *Group) {
		const interval = 15 * time.Second
		g.configure(assignmentConfig, interval)
		m, a := g.classic("m").alone(), g.consumer(lastID).subscribe("orders", "extra")
		start := time.Now()
		a.join().is("2 extra[0 1]")
		a.subscribe("nosuch").full().is("2 none")
		m.Leave().Want(0)
		a.full().is("2 none")
		g.shows("Assigning", 4, 2)
		a.leave().is("-1 null")
		g.consumer("b").join().is("6 orders[0 1 2 3]")
		s.OnTime(start, interval)
	})
}

// reconcileSequences move partitions between members.
func reconcileSequences(add consumerAdder) {
	add("a partition moves after it is revoked", "C4.5 C5.1 C5.2 C5.3 C5.7 C10.2", func(_ *Script, g *Group) {
		a, b := revoking(g.consumer("a"), g.consumer("b"))
		a.short().is("2 null")
		a.owning(0, 1, 2, 3).is("2 null")
		a.owning(0, 1, 2).is("2 null")
		b.short().is("3 null")
		g.shows("Reconciling", 3, 3)
		g.hasType("consumer")
		a.owning(0, 1).is("3 null")
		g.shows("Reconciling", 3, 3)
		b.short().is("3 orders[2 3]")
		g.shows("Stable", 3, 3)
		a.leave().is("-1 null")
		g.shows("Assigning", 4, 3)
		g.hasType("consumer")
		b.short().is("4 orders[0 1 2 3]")
	})
	add("epochs are skipped", "C5.2 C5.3", func(_ *Script, g *Group) {
		a, b := revoking(g.consumer("a"), g.consumer("b"))
		c := g.consumer("c").subscribe("orders", "extra")
		c.join().is("4 extra[0 1]")
		g.consumer("d").join().is("5 none")
		a.short().is("2 null")
		a.owning(0, 1).is("2 orders[0]")
		b.short().is("5 null")
		c.short().is("5 extra[0 1] orders[2]")
		a.owning(0).is("5 null")
		b.short().is("5 orders[1]")
		g.shows("Reconciling", 5, 5)
	})
	add("nothing to revoke", "C5.4", func(_ *Script, g *Group) {
		a, b := g.consumer("a"), g.consumer("b")
		a.join().is("2 orders[0 1 2 3]")
		b.join().is("3 none")
		a.owning(0).is("3 orders[0 1]")
		b.short().is("3 orders[2 3]")
	})
	add("a topic is dropped while revoking", "C5.5", func(_ *Script, g *Group) {
		a, b := revoking(g.consumer("a"), g.consumer("b"))
		r := a.shortRequest()
		r.SubscribedTopicNames = []string{"extra"}
		a.send(r).is("2 none")
		a.owning(0).is("2 null")
		b.short().is("4 null")
		g.shows("Reconciling", 4, 4)
		a.owning().is("4 extra[0 1]")
		b.short().is("4 orders[0 1 2 3]")
	})
	add("a partition returns while it is revoked", "C5.6 C9.2", func(_ *Script, g *Group) {
		a, b := revoking(g.consumer("a"), g.consumer("b"))
		b.leave().is("-1 null")
		a.short().is("2 null")
		a.owning(0, 1, 2, 3).is("2 null")
		a.owning(0, 1).is("4 orders[0 1 2 3]")
		a.at(2).commit(0).Want(0)
		a.at(2).commit(2).Want(113)
		g.consumer("c").join().is("5 none")
		g.shows("Reconciling", 5, 5)
	})
}

func assignorSequences(add consumerAdder) {
	add("range", "C8.2", func(_ *Script, g *Group) {
		members := []*consumer{g.consumer("m2"), g.consumer("m1"), g.consumer("y").static("j"), g.consumer("z").static("i")}
		for _, m := range members {
			m.subscribe("orders", "extra")
		}
		members[2].subscribe("extra")
		g.converge(members...)
		for i, want := range []string{"5 orders[3]", "5 orders[2]", "5 extra[1]", "5 extra[0] orders[0 1]"} {
			members[i].full().is(want)
		}
	})
	add("uniform", "C8.3 C8.4", func(s *Script, g *Group) {
		var members []*consumer
		for i, want := range []string{"[6]", "[3 3]", "[2 2 2]", "[1 1 2 2]", "[1 1 1 1 2]"} {
			n := g.consumer(fmt.Sprint("m", i)).subscribe("orders", "extra")
			n.assignor = nil
			alike := i < 4
			if !alike {
				n.subscribe("orders")
			}
			members = append(members, n)
			before, _ := owners(members)
			g.converge(members...)
			after, sizes := owners(members)
			s.Observe("sizes", sizes, want)
			s.Observe("partitions with an owner", len(after), 6)
			if alike {
				sticky := true
				for p, owner := range after {
					sticky = sticky && (owner == n || owner == before[p])
				}
				s.Observe("only the new member gains", sticky, true)
			}
		}
	})
	add("the most wanted assignor", "C4.1 C8.1", func(s *Script, g *Group) {
		a, b, c, d := g.consumer("a"), g.consumer("b").subscribe(), g.consumer("c").subscribe(), g.consumer("d").subscribe()
		a.assignor, d.assignor = nil, new("uniform")
		a.join().is("2 orders[0 1 2 3]")
		s.Observe("assignor", g.consumers().AssignorName, "uniform")
		b.join().is("3 none")
		c.join().is("3 none")
		d.join().is("3 none")
		s.Observe("assignor", g.consumers().AssignorName, "range")
		c.assignor = d.assignor
		c.full().is("4 none")
		s.Observe("assignor", g.consumers().AssignorName, "uniform")
		d.leave().is("-1 null")
		a.poll()
		tie := g.consumers().AssignorName
		if !s.target.Daemon && (tie == "range" || tie == "uniform") {
			tie = "either"
		}
		s.DivergesAs("D17", "assignor at a tie", "either", "uniform", tie)
	})
}

// owners maps each partition to its member, and lists in ascending order how many partitions the members have.
func owners(members []*consumer) (of map[string]*consumer, sizes []int) {
	of = map[string]*consumer{}
	for _, m := range members {
		size := 0
		for _, t := range m.owned {
			size += len(t.Partitions)
			for _, p := range t.Partitions {
				of[fmt.Sprint(t.TopicID, p)] = m
			}
		}
		sizes = append(sizes, size)
	}
	slices.Sort(sizes)
	return of, sizes
}
