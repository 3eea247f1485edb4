package differential

import "time"

// consumerTimerSequences await the end of sessions and rebalance timeouts.
func consumerTimerSequences(add consumerAdder) {
	add("only heartbeats renew a session", "C2.2 C5.8 C6.1 C10.6", func(s *Script, g *Group) {
		g.shortSessions()
		a, b := sharing(g.consumer("a"), g.consumer("b"))
		g.awaitRemoval(b.id, b.renewed, func() {
			a.poll()
			s.ask(b.commitRequest(2))
			s.ask(b.fetchRequest())
			s.ask(b.at(9).shortRequest())
		})
		a.full().is("4 orders[0 1 2 3]")
		b.short().Want(25)
	})
	add("rebalance timeout", "C6.2", func(s *Script, g *Group) {
		a, b := g.consumer("a"), g.consumer("b")
		a.join().is("2 orders[0 1 2 3]")
		a.rebalance = int32(shortTimer.Milliseconds())
		a.full().is("2 orders[0 1 2 3]")
		b.join().is("3 none")
		a.short().is("2 orders[0 1]")
		g.awaitRemoval(a.id, a.renewed, func() { s.ask(a.shortRequest()) })
		a.short().Want(25)
		b.short().is("4 orders[0 1 2 3]")
	})
	add("revoking ends the rebalance timeout", "C6.2", func(s *Script, g *Group) {
		a := g.consumer("a")
		a.rebalance = int32(shortTimer.Milliseconds())
		start := time.Now()
		sharing(a, g.consumer("b"))
		s.OnTime(start, shortTimer)
		s.Pause(shortTimer + lull)
		a.short().is("3 null")
	})
	add("a static member stays away", "C6.3", func(_ *Script, g *Group) {
		g.shortSessions()
		a := g.consumer("a").static("i")
		a.join().is("2 orders[0 1 2 3]")
		a.away().is("-2 null")
		g.awaitRemoval(a.id, a.renewed, func() {})
		g.shows("Empty", 3, 3)
	})
	add("a killed static member returns after its session", "C6.4", func(s *Script, g *Group) {
		g.shortSessions()
		a, n := g.consumer("a").static("i"), g.consumer("n").static("i")
		a.join().is("2 orders[0 1 2 3]")
		n.join().Want(111)
		s.OnTime(a.renewed, shortTimer)
		g.awaitRemoval(a.id, a.renewed, func() {})
		n.join().is("4 orders[0 1 2 3]")
	})
}

func staticConsumerSequences(add consumerAdder) {
	add("a static member is replaced", "C4.2 C4.5 C6.3 C6.4 C6.5 C6.6 C10.2", func(_ *Script, g *Group) {
		a, b := sharing(g.consumer("a").static("i"), g.consumer("b"))
		n := g.consumer("n").static("i")
		n.join().Want(111)
		a.at(0).join().Want(111)
		a.away().is("-2 null")
		a.away().is("-2 null")
		g.shows("Reconciling", 3, 3)
		a.short().Want(110)
		a.commit(0).Want(113)
		b.short().is("3 null")
		n.join().is("3 orders[0 1]")
		n.at(1).commit(0).Diverges("D24", "0", "113", patience)
		n.at(2).commit(0).Want(0)
		a.short().Want(82)
		a.instance, n.instance = nil, nil
		a.short().Want(25)
		n.short().is("3 null")
		g.shows("Stable", 3, 3)
	})
	add("a static member leaves while revoking", "C6.3 C6.4", func(_ *Script, g *Group) {
		a, b := revoking(g.consumer("a").static("i"), g.consumer("b"))
		a.away().is("-2 null")
		b.short().is("3 orders[2 3]")
		g.shows("Reconciling", 3, 3)
		a.join().is("3 orders[0 1]")
		a.leave().is("-1 null")
		b.short().is("4 orders[0 1 2 3]")
	})
	add("a static member returns changed", "C6.4 C8.1", func(_ *Script, g *Group) {
		a, b, c := g.consumer("a").static("i"), g.consumer("b").static("i"), g.consumer("c").static("i")
		a.assignor, a.rack = new("uniform"), new("rack 1")
		a.join().is("2 orders[0 1 2 3]")
		a.away().is("-2 null")
		b.join().is("3 orders[0 1 2 3]")
		g.shows("Stable", 3, 3)
		b.away().is("-2 null")
		c.subscribe("extra").join().is("4 extra[0 1]")
		g.shows("Stable", 4, 4)
	})
}

func consumerRestartSequences(add consumerAdder) {
	add("restart while revoking", "C6.7", func(s *Script, g *Group) {
		a, b := revoking(g.consumer("a"), g.consumer("b"))
		z := g.consumer("z").static("i").subscribe("nosuch")
		z.join().is("4 none")
		z.away().is("-2 null")
		other := s.Group("h", g.era) // a further topic would give g one more epoch on the daemon (D43)
		owner := other.consumer("owner").static("i").subscribe("extra")
		owner.join().is("2 extra[0 1]")
		owner.away().is("-2 null")
		s.Restart()
		other.shows("Reconciling", 2, 2)
		a.conn, b.conn = s.Conn("a"), s.Conn("b")
		g.shows("Reconciling", 4, 4)
		b.short().is("4 null")
		a.short().diverges("D40", "2 null", "error 16")
		a.short().is("2 null")
		a.owning(0, 1).is("4 null")
		b.short().is("4 orders[2 3]")
	})
}

// defaultSequences play where neither side's intervals and switches are set.
func defaultSequences(add consumerAdder) {
	add("default intervals", "C10.5", func(s *Script, g *Group) {
		a, b := g.consumer("a"), g.consumer("b")
		g.converge(a)
		a.short().diverges("D40", "2 null", "error 16") // it has joined on another connection
		s.DivergesAs("D15", "interval in a stable group", "5000", "1000", a.short().interval())
		s.patient("the target", patience, func() bool { return b.poll() == "3 none" })
		b.short().diverges("D40", "3 null", "error 16")
		s.DivergesAs("D15", "interval while waiting", "5000", "200", b.short().interval())
		s.DivergesAs("D15", "interval while revoking", "5000", "200", a.short().interval())
		g.converge(a, b)
		s.DivergesAs("D15", "interval afterwards", "5000", "1000", b.short().interval())
	})
	add("a static member repeats its join", "C6.4", func(_ *Script, g *Group) {
		a := g.consumer("a").static("i")
		g.converge(a)
		a.join().diverges("D16", "error 111", "2 orders[0 1 2 3]")
		g.consumer("n").static("i").join().Want(111)
		g.converge(a.at(2))
		g.shows("Stable", 2, 2)
	})
}
