package differential

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// beatFaults spoil a join, in the order in which Kafka looks for them.
var beatFaults = []struct {
	code  int16
	spoil func(*beatRequest)
}{
	{42, func(r *beatRequest) { r.Group = "" }},
	{42, func(r *beatRequest) { r.InstanceID = new("") }},
	{42, func(r *beatRequest) { r.RackID = new("") }},
	{42, func(r *beatRequest) { r.RebalanceTimeoutMillis = -1 }},
	{42, func(r *beatRequest) { r.Topics = nil }},
	{42, func(r *beatRequest) { r.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{{Partitions: []int32{0}}} }},
	{42, func(r *beatRequest) { r.SubscribedTopicNames = nil }},
	{112, func(r *beatRequest) { r.ServerAssignor = new("sticky") }},
	{112, func(r *beatRequest) { r.ServerAssignor = new("") }},
}

// beatCheckSequences are the refusals of ConsumerGroupHeartbeat.
func beatCheckSequences(add consumerAdder) {
	add("malformed joins", "C2.1 C2.2 1.21", func(s *Script, g *Group) {
		a := g.consumer("a")
		all := a.fullRequest()
		for _, f := range slices.Backward(beatFaults) {
			one := a.fullRequest()
			f.spoil(one)
			a.send(one).Want(f.code)
			f.spoil(all)
			a.send(all).Want(f.code)
		}
		all.MemberID = ""
		a.send(all).Want(42)
		s.look(g.consumersRequest()).Want(69)
	})
	add("blank names", "C2.1", func(_ *Script, g *Group) {
		a := g.consumer("a")
		for _, spoil := range []func(*beatRequest){
			func(r *beatRequest) { r.Group = " " },
			func(r *beatRequest) { r.MemberID = " " },
			func(r *beatRequest) { r.InstanceID = new(" \t") },
			func(r *beatRequest) { r.RackID = new(" ") },
		} {
			r := a.at(1).fullRequest()
			spoil(r)
			a.send(r).Want(42)
		}
	})
	add("epochs without a group", "C2.1", func(_ *Script, g *Group) {
		a := g.consumer("a")
		a.at(1).short().Want(69)
		a.leave().Want(69)
		a.away().Want(42)
		a.at(-3).short().Want(42)
		a.static("i").away().Want(69)
		a.assignor = new("sticky")
		for _, epoch := range []int32{1, -1, -2} {
			a.at(epoch).full().Want(112)
		}
		a.at(-3).full().Want(42)
		a.id = ""
		a.at(1).short().Want(42)
		a.leave().Want(42)
		a.away().Answer()
	})
	add("rebalance timeouts that pass", "C2.1", func(s *Script, g *Group) {
		for _, timeout := range []int32{0, -2} {
			a := s.Group(fmt.Sprint(timeout), g.era).consumer("a")
			a.rebalance = timeout
			a.join().is("2 orders[0 1 2 3]")
		}
	})
	add("heartbeat to a classic group", "C2.1", func(s *Script, g *Group) {
		g.classic("m").alone()
		simple := s.Group("simple", g.era)
		simple.CommitSimple(s.Conn("c"), "orders", 0, 1).Want(0)
		for _, a := range []*consumer{g.consumer("a"), simple.consumer("b")} {
			a.at(1).full().Want(69)
			a.leave().Want(69)
		}
	})
	add("full group", "C2.1 C10.5 C11.10", func(_ *Script, g *Group) {
		a, z := g.consumer("a"), g.consumer("z").static("i")
		sharing(z, a)
		for i := 2; i < maxConsumers; i++ {
			g.consumer(fmt.Sprint("m", i)).join().Want(0)
		}
		n := g.consumer("n")
		n.join().Want(81)
		n.at(3).short().Want(81)
		n.leave().Want(25)
		m := g.classic("m")
		m.Type = "connect"
		m.Join().Want(81)
		a.join().Want(0)
		n.static("j").join().Want(81)
		z.away().is("-2 null")
		n.static("i").join().Want(0)
	})
	add("unknown and fenced members", "C2.1 C2.2 C2.4", func(_ *Script, g *Group) {
		a, n := g.consumer("a").static("i"), g.consumer("n")
		a.join().is("2 orders[0 1 2 3]")
		n.at(2).short().Want(25)
		n.leave().Want(25)
		for _, epoch := range []int32{2, -1, -2} {
			n.at(epoch).static("j").short().Want(25)
			a.at(epoch).static("j").short().Want(25)
			n.at(epoch).static("i").short().Want(82)
		}
		a.at(9).subscribe("extra").full().Want(110)
		a.at(1).full().Want(110)
		g.shows("Stable", 2, 2)
		a.instance = nil
		a.leave().is("-1 null")
		g.shows("Empty", 3, 3)
		n.static("i").join().is("4 orders[0 1 2 3]")
	})
	add("no member id", "C2.3", func(s *Script, g *Group) {
		a := g.consumer("a")
		a.id = ""
		if g.beatVersion() > 0 {
			a.join().Want(42)
			s.look(g.consumersRequest()).Want(69)
			return
		}
		a.join().is("2 orders[0 1 2 3]")
		s.Observe("length of the id", len(a.id), 22)
		a.short().is("2 null")
		g.shows("Stable", 2, 2)
	})
}

// beatAnswerSequences show when an answer has an assignment, and how a member recovers from a lost one.
func beatAnswerSequences(add consumerAdder) {
	add("only full requests get the assignment", "C3.1 C3.2 C3.3 C3.5", func(_ *Script, g *Group) {
		a := g.consumer("a").subscribe("orders", "extra")
		a.join().is("2 extra[0 1] orders[0 1 2 3]")
		a.short().is("2 null")
		a.full().is("2 extra[0 1] orders[0 1 2 3]")
		for _, omit := range []func(*beatRequest){
			func(r *beatRequest) { r.RebalanceTimeoutMillis = -1 },
			func(r *beatRequest) { r.SubscribedTopicNames = nil },
			func(r *beatRequest) { r.Topics = nil },
		} {
			r := a.fullRequest()
			omit(r)
			a.send(r).is("2 null")
		}
		a.leave().is("-1 null")
		a.leave().Want(25)
	})
	add("lost answer", "C3.4 C5.0", func(_ *Script, g *Group) {
		a, b := sharing(g.consumer("a"), g.consumer("b"))
		a.at(2).short().Want(110)
		a.at(2).owning(0, 1, 2).Want(110)
		a.at(1).owning(0, 1).Want(110)
		a.at(2).owning(0, 1).is("3 null")
		a.at(2).owning().is("3 null")
		a.at(2).full().is("3 orders[0 1]")
		a.owning(0, 1, 2, 3, 77).is("3 null")
		b.at(2).owning().Want(110)
		g.shows("Stable", 3, 3)
	})
	add("previous epoch after a second change", "C3.4", func(_ *Script, g *Group) {
		a, b := sharing(g.consumer("a"), g.consumer("b"))
		g.consumer("0").join().is("4 none")
		a.at(2).full().is("3 none")
		a.at(2).owning(0, 1).Want(110)
		a.owning().is("4 null")
		b.owning().is("4 orders[3]")
		a.at(3).owning().is("4 orders[2]")
		a.at(3).owning().diverges("D23", "error 110", "4 null")
	})
	add("a known member joins again", "C3.6", func(_ *Script, g *Group) {
		a, b := revoking(g.consumer("a"), g.consumer("b"))
		a.join().is("3 orders[0 1]")
		b.join().is("3 orders[2 3]")
		a.join().is("3 orders[0 1]")
		g.shows("Stable", 3, 3)
		a.subscribe("orders", "extra").join().is("4 extra[0 1] orders[0 1]")
	})
}
