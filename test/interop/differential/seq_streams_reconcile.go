package differential

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func streamsReconcileSequences(add consumerAdder) {
	add("a join and a leave", "S8.1 S8.3 S8.6 S12.2", func(_ *Script, g *Group) {
		a, b := handingOver(g.pair())
		g.showsStreams("Reconciling", 3, 3)
		a.short().is("2 null")
		b.short().is("3 null")
		a.report().is("3 null")
		g.showsStreams("Reconciling", 3, 3)
		b.short().is("3 active 0:2")
		g.showsStreams("Stable", 3, 3)
		a.leave().is("-1 null")
		g.showsStreams("Assigning", 4, 3)
		b.report().is("4 active 0:4")
		b.leave().is("-1 null")
		g.showsStreams("Empty", 5, 5)
	})
	add("changed fields raise the epoch", "S8.1 S12.2", func(_ *Script, g *Group) {
		a := g.thread("a", stateless("orders"))
		a.join().is("2 active 0:4")
		for i, change := range []func(*streamsRequest){
			func(r *streamsRequest) { r.RackID = new("rack 1") },
			func(r *streamsRequest) { r.RebalanceTimeoutMillis = 200000 },
			func(r *streamsRequest) { r.ProcessID = new("another") },
			func(r *streamsRequest) {
				r.ClientTags = []kmsg.StreamsGroupHeartbeatRequestClientTag{{Key: "zone", Value: "1"}, {Key: "cell", Value: "2"}}
			},
			func(r *streamsRequest) {
				r.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "host", Port: 65535}
			},
		} {
			a.with(change).is(fmt.Sprint(3+i, " null"))
			a.with(change).is(fmt.Sprint(3+i, " null"))
		}
		a.short().is("7 null")
		g.showsStreams("Stable", 7, 7)
	})
	add("standbys change roles in place", "S1.6 S8.3 S8.4 S8.5 S12.6", func(_ *Script, g *Group) {
		g.configureStreams("num.standby.replicas", "1")
		a, b := g.thread("a", stateful()), g.thread("b", stateful())
		a.join().is("2 active 0:2")
		b.join().is("3 standby 0:1")
		a.short().is("2 active 0:1 standby 0:1")
		g.showsStreams("Reconciling", 3, 3)
		a.report().is("3 null")
		b.report().is("3 active 0:1 standby 0:1")
		g.showsStreams("Stable", 3, 3)
		a.leave().is("-1 null")
		b.report().is("4 active 0:2")
	})
	add("threads of one process", "S8.3 S9.2", func(_ *Script, g *Group) {
		g.configureStreams("num.standby.replicas", "1")
		a, b := g.thread("a", stateful()).in("p"), g.thread("b", stateful()).in("p")
		a.join().is("2 active 0:2")
		b.join().is("3 none")
		a.short().is("2 active 0:1")
		a.report().is("3 null")
		b.short().is("3 active 0:1")
		c := g.thread("c", stateful())
		g.settle(c, a, b)
		g.s.Observe("tasks of the other process", len(c.assigned.all()), 2)
	})
	add("task offsets are shown", "S9.5", func(_ *Script, g *Group) {
		a := g.thread("a", stateful())
		a.join().is("2 active 0:2")
		a.with(func(r *streamsRequest) { r.RackID = new("rack 1") }).is("3 null") // D36
		a.with(func(r *streamsRequest) {
			r.TaskOffsets = []kmsg.TaskOffset{{SubtopologyID: "0", Partition: 1, Offset: 5}, {SubtopologyID: "0", Offset: 3}}
			r.TaskEndOffsets = []kmsg.TaskOffset{{SubtopologyID: "0", Partition: 1, Offset: 9}}
		}).is("3 null")
		a.short().is("3 null")
		g.showsStreams("Stable", 3, 3)
	})
	add("shutdown", "S7.5 S7.10", func(_ *Script, g *Group) {
		a, b := halving(g.pair())
		a.gone()
		a.at(-1).with(func(r *streamsRequest) { r.ShutdownApplication = true }).is("-1 null")
		b.short().is("4 active 0:4 status 4")
		a.join().is("5 none status 4")
		a.leave().is("-1 null")
		b.leave().is("-1 null")
		a.join().is("8 active 0:4")
		a.with(func(r *streamsRequest) { r.ShutdownApplication = true }).is("8 null status 4")
	})
	add("missing client tags", "S7.7", func(_ *Script, g *Group) {
		g.configureStreams("rack.aware.assignment.tags", "zone")
		a, b := g.pair()
		a.join().is("2 active 0:4" + []string{"", " status 6"}[g.beatVersion()])
		b.tags = []kmsg.StreamsGroupHeartbeatRequestClientTag{{Key: "zone", Value: "1"}}
		b.join().is("3 none")
	})
}

// streamsAssignorSequences let random members come and go, and compare how many copies of each task there are.
func streamsAssignorSequences(add consumerAdder) {
	for standbys := range 3 {
		add(fmt.Sprintf("random groups with %d standbys", standbys), "S8.3 S9.2 S9.3", func(s *Script, g *Group) {
			g.configureStreams("num.standby.replicas", fmt.Sprint(standbys))
			t := topologyOf(stateful().Subtopologies[0], subtopology{SourceTopics: names("clicks")})
			dice := rand.New(rand.NewPCG(uint64(standbys), uint64(g.era)))
			var members []*thread
			for step := range 16 {
				if n := len(members); n == maxThreads || n > 1 && dice.IntN(3) == 0 {
					i := dice.IntN(n)
					members[i].leave().is("-1 null")
					members = slices.Delete(members, i, i+1)
				} else {
					members = append(members, g.thread(fmt.Sprint("m", step), t).in(fmt.Sprint("p", dice.IntN(4))))
				}
				g.settle(members...)
				processes, copies := map[string]bool{}, map[task][3]int{}
				for _, m := range members {
					processes[m.process] = true
					for role, tasks := range m.assigned {
						for _, k := range tasks {
							n := copies[k]
							n[role]++
							copies[k] = n
						}
					}
				}
				want := map[task][3]int{}
				for p := range topicPartitions["extra"] {
					want[task{"0", p}] = [3]int{1, min(standbys, len(processes)-1)}
				}
				for p := range topicPartitions["clicks"] {
					want[task{"1", p}] = [3]int{1}
				}
				s.Observe("copies of each task, by role", copies, want)
			}
		})
	}
}

func streamsTimerSequences(add consumerAdder) {
	add("initial delay", "S7.6 S8.2", func(s *Script, g *Group) {
		g.configureStreams("initial.rebalance.delay.ms", shortTimerMillis)
		a, b := g.pair()
		start := time.Now()
		a.join().is("1 none status 5")
		b.join().is("1 none status 5")
		g.showsStreams("Assigning", 3, 1)
		s.OnTime(start, shortTimer)
		a.await("active 0:2")
		s.Observe("the delay has passed", time.Since(start) > shortTimer-shortTimer/10, true)
		b.short().is("3 active 0:2")
	})
	add("assignment interval", "S7.6 S8.2", func(s *Script, g *Group) {
		g.configureStreams("assignment.interval.ms", shortTimerMillis)
		a, b := g.pair()
		start := time.Now()
		a.join().is("2 active 0:4")
		b.join().is("2 none status 5")
		a.report().diverges("D29", "2 null status 5", "2 null")
		g.showsStreams("Assigning", 3, 2)
		s.OnTime(start, shortTimer)
		a.await("active 0:2")
		s.Observe("the interval has passed", time.Since(start) > shortTimer-shortTimer/10, true)
	})
	add("session timeout", "S8.1 S8.7", func(s *Script, g *Group) {
		g.configureStreams("session.timeout.ms", shortTimerMillis)
		g.session = shortTimer
		a, b := halving(g.pair())
		b.awaitExpiry(func() {
			a.poll()
			s.ask(g.CommitRequest(b.epoch, b.id, nil, "orders", 0, 1))
			s.ask(b.at(9).shortRequest())
		})
		a.await("active 0:4")
		b.short().Want(25)
		g.showsStreams("Stable", 4, 4)
	})
	add("rebalance timeout", "S8.7", func(_ *Script, g *Group) {
		a, b := g.pair()
		a.rebalance = int32(shortTimer.Milliseconds())
		handingOver(a, b)
		a.awaitExpiry(func() { a.aside(a.shortRequest()).unrecorded() })
		a.short().Want(25)
		b.short().is("4 active 0:4")
	})
	add("a static member stays away", "S8.7 S8.8", func(_ *Script, g *Group) {
		g.configureStreams("session.timeout.ms", shortTimerMillis)
		g.session = shortTimer
		a := g.thread("a", stateless("orders")).static("i")
		a.join().is("2 active 0:4")
		a.away().is("-2 null")
		a.awaitExpiry(func() {})
		g.showsStreams("Empty", 3, 3)
	})
}

func staticThreadSequences(add consumerAdder) {
	add("a static member is replaced", "S1.6 S8.8", func(s *Script, g *Group) {
		a, b := g.pair()
		halving(a.static("i"), b)
		had := a.assigned
		n := g.thread("n", a.topology).static("i").in(a.process)
		n.join().Want(111)
		a.away().is("-2 null")
		g.showsStreams("Reconciling", 3, 3)
		b.report().is("3 null")
		n.join().is("3 active 0:2")
		s.Observe("it has the same tasks", maps.Equal(taskSet(had[0]), taskSet(n.assigned[0])), true)
		a.short().Want(82)
		g.showsStreams("Stable", 3, 3)
		n.away().is("-2 null")
		g.thread("z", a.topology).static("i").join().is("4 active 0:2")
	})
	add("a static member leaves while revoking", "S8.8", func(_ *Script, g *Group) {
		a, b := g.pair()
		handingOver(a.static("i"), b)
		a.away().is("-2 null")
		b.short().is("3 active 0:2")
		a.join().is("3 active 0:2")
		a.leave().is("-1 null")
		b.short().is("4 active 0:4")
	})
}

func taskSet(tasks []task) map[task]bool {
	set := map[task]bool{}
	for _, k := range tasks {
		set[k] = true
	}
	return set
}

func streamsRestartSequences(add consumerAdder) {
	add("restart while revoking", "S0.5", func(s *Script, g *Group) {
		a, b := g.pair()
		a.rack = new("rack 1")
		handingOver(a.serving(1), b.serving(2).static("i"))
		s.Restart()
		a.conn, b.conn = s.Conn("a"), s.Conn("b")
		b.await("none")
		a.await("active 0:2")
		b.await("active 0:2")
		g.showsStreams("Stable", 3, 3)
		g.thread("n", stateless("extra")).join().Want(42)
	})
}

// streamsDefaultSequences play where neither side's intervals and warm-ups are set.
func streamsDefaultSequences(add consumerAdder) {
	add("default intervals", "S4.1 S12.7", func(s *Script, g *Group) {
		a := g.thread("a", stateless("orders"))
		g.settle(a)
		a.poll()
		s.DivergesAs("D34", "interval in a stable group", "5000", "1000", fmt.Sprint(a.last.HeartbeatIntervalMillis))
		m := s.Group("missing", g.era).thread("m", stateless("m1"))
		m.await("status 1")
		s.Observe("interval while a source topic is missing", m.last.HeartbeatIntervalMillis, 5000)
	})
	add("a cold member", "S9.4", func(s *Script, g *Group) {
		a, b := g.thread("a", stateful()), g.thread("b", stateful())
		g.settle(a)
		const end = 1_000_000
		ends := []kmsg.TaskOffset{{SubtopologyID: "0", Offset: end}, {SubtopologyID: "0", Partition: 1, Offset: end}}
		a.with(func(r *streamsRequest) { r.TaskOffsets, r.TaskEndOffsets = ends, ends }).summary()
		s.patient("a task for the new member", patience, func() bool {
			b.poll()
			a.poll()
			return len(b.assigned.all()) > 0
		})
		s.DivergesAs("D33", "the new member", "active 0:1", "warm-up 0:1", b.assigned.String())
		b.with(func(r *streamsRequest) { r.TaskOffsets, r.TaskEndOffsets = ends, ends }).summary()
		g.settle(a, b)
		s.Observe("the new member, having caught up", b.assigned, "active 0:1")
	})
}
