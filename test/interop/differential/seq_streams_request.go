package differential

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var oneTask = []kmsg.TaskIDs{{SubtopologyID: "0", Partitions: []int32{0}}}

// streamsFaults spoil a join, in the order in which Kafka looks for them.
var streamsFaults = []struct {
	code  int16
	spoil func(*streamsRequest)
}{
	{130, func(r *streamsRequest) { r.Topology.Subtopologies[0].RepartitionSinkTopics = []string{offsetsTopic} }},
	{130, func(r *streamsRequest) { r.Topology.Subtopologies[0].SourceTopics = []string{"no name"} }},
	{42, func(r *streamsRequest) { r.Topology.Subtopologies[0].SourceTopicRegex = []string{"ord.*"} }},
	{42, func(r *streamsRequest) { r.MemberID = "" }},
	{42, func(r *streamsRequest) { r.Group = "" }},
	{42, func(r *streamsRequest) { r.InstanceID = new("") }},
	{42, func(r *streamsRequest) { r.RackID = new("") }},
	{42, func(r *streamsRequest) { r.RebalanceTimeoutMillis = -1 }},
	{42, func(r *streamsRequest) { r.ActiveTasks = nil }},
	{42, func(r *streamsRequest) { r.ActiveTasks = oneTask }},
	{42, func(r *streamsRequest) { r.StandbyTasks = nil }},
	{42, func(r *streamsRequest) { r.StandbyTasks = oneTask }},
	{42, func(r *streamsRequest) { r.WarmupTasks = nil }},
	{42, func(r *streamsRequest) { r.WarmupTasks = oneTask }},
	{130, func(r *streamsRequest) {
		r.Topology.Subtopologies[0].StateChangelogTopics = []kmsg.TopicInfo{{Topic: "sized-changelog", NumPartitions: 3}}
	}},
}

// streamsCheckSequences are the refusals of StreamsGroupHeartbeat.
func streamsCheckSequences(add consumerAdder) {
	add("malformed joins", "S2.1 S2.2 S1.6", func(s *Script, g *Group) {
		a := g.thread("a", stateless("orders"))
		all := a.joinRequest()
		for _, f := range slices.Backward(streamsFaults) {
			a.topology = stateless("orders")
			one := a.joinRequest()
			f.spoil(one)
			a.send(one).Want(f.code)
			f.spoil(all)
			a.send(all).Want(f.code)
		}
		a.topology = nil
		a.join().Want(42)
		s.look(g.streamsRequest()).Want(69)
	})
	add("epochs without a group", "S2.1", func(_ *Script, g *Group) {
		a := g.thread("a", stateless("orders"))
		a.at(1).short().Want(69)
		a.leave().Want(69)
		a.away().Want(42)
		a.at(-3).short().Want(42)
		a.at(1).with(func(r *streamsRequest) { r.StandbyTasks = oneTask }).Want(42)
		a.at(1).with(func(r *streamsRequest) { r.Topology = a.topology }).Want(42)
		a.at(1).with(func(r *streamsRequest) { r.MemberID = " " }).Want(42)
		a.static("i").away().Want(69)
	})
	add("full group", "S2.1", func(_ *Script, g *Group) {
		a, z := g.pair()
		halving(a, z.static("i"))
		for i := 2; i < maxThreads; i++ {
			g.thread(fmt.Sprint("m", i), a.topology).join().Want(0)
		}
		n := g.thread("n", a.topology)
		n.join().Want(81)
		n.at(3).short().Want(25)
		n.leave().Want(25)
		n.static("j").join().Want(81)
		z.away().is("-2 null")
		s := g.s
		s.Observe("a static member returns", codes(n.static("i").join().unrecorded()), []int16{0})
		s.Observe("a member joins again", codes(a.join().unrecorded()), []int16{0})
	})
	add("unknown and fenced members", "S2.1 S2.2 S4.1", func(_ *Script, g *Group) {
		a, n := g.pair()
		a.static("i").join().is("2 active 0:4")
		n.at(2).short().Want(25)
		n.leave().Want(25)
		for _, epoch := range []int32{2, -1, -2} {
			n.at(epoch).static("j").short().Want(25)
			a.at(epoch).static("j").short().Want(25)
			n.at(epoch).static("i").short().Want(82)
		}
		n.at(0).static("i").join().Want(111)
		a.at(9).report().Want(110)
		a.at(1).report().Want(110)
		g.showsStreams("Stable", 2, 2)
		a.instance = nil
		a.leave().is("-1 null")
		a.leave().Want(25)
		g.showsStreams("Empty", 3, 3)
	})
	add("tasks that do not exist", "S2.1", func(_ *Script, g *Group) {
		a := g.thread("a", stateless("orders"))
		a.join().is("2 active 0:4")
		for role := range roleNames {
			for _, k := range []task{{"7", 0}, {"0", 4}, {"0", -1}} {
				var held roles
				held[role] = []task{k}
				a.holding(held).Want(42)
			}
		}
		twice := []kmsg.TaskOffset{{SubtopologyID: "0", Offset: 1}, {SubtopologyID: "0", Offset: 2}}
		a.with(func(r *streamsRequest) { r.TaskOffsets = twice }).Want(42)
		a.at(-1).holding(roles{{{"7", 0}}}).is("-1 null")
	})
}

// streamsAnswerSequences show when an answer has tasks, and what becomes of a member that has lost one.
func streamsAnswerSequences(add consumerAdder) {
	add("only changes are sent", "S4.1 S4.2 S4.3 S8.1", func(_ *Script, g *Group) {
		a := g.thread("a", topologyOf(subtopology{SourceTopics: []string{"orders"}}, subtopology{SourceTopics: []string{"extra"}}))
		a.join().is("2 active 0:4 1:2")
		a.short().is("2 null")
		a.report().is("2 null")
		a.join().is("2 active 0:4 1:2")
		g.showsStreams("Stable", 2, 2)
		a.leave().is("-1 null")
	})
	add("previous epoch", "S4.3", func(_ *Script, g *Group) {
		a, b := halving(g.pair())
		a.at(2).short().Want(110)
		a.at(2).holding(roles{slices.Concat(a.assigned[0], b.assigned[0])}).Want(110)
		a.at(2).holding(roles{1: a.assigned[0]}).diverges("D28", "error 110", "3 active 0:2")
		a.at(2).holding(roles{1: b.assigned[0]}).Want(110)
		a.at(1).report().Want(110)
		a.at(2).report().is("3 null")
		b.at(2).report().Want(110)
		g.showsStreams("Stable", 3, 3)
	})
	add("lost assignment", "S4.4", func(_ *Script, g *Group) {
		a, b := halving(g.pair())
		a.leave().is("-1 null")
		b.at(3).report().is("4 active 0:4")
		b.report().diverges("D28", "4 null", "4 active 0:4")
		g.showsStreams("Stable", 4, 4)
	})
	add("lost revocation", "S4.4", func(_ *Script, g *Group) {
		a, b := g.pair()
		a.join().is("2 active 0:4")
		b.join().is("3 none")
		a.at(2).report().is("2 active 0:2")
		a.report().diverges("D28", "2 null", "2 active 0:2")
		b.short().is("3 null")
	})
}
