package groupsim

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

// finale ends the faults. Every thread has to run its target, and an election while Kafka is away must not disturb any.
func (a *application) finale() {
	a.faultRate, a.faultless = 0, true
	a.log("--", "the faults end")
	for end := a.now + 3*settlingTime; a.broken == nil; {
		if a.repair(); len(a.threads) == 0 {
			a.run(sessionTimeout + 5*time.Second) // as long as members linger, each start may be refused or shut down
			a.startInstance()
		}
		a.run(3 * time.Second)
		why := a.unsettled()
		if why == "" {
			break
		}
		if a.now > end {
			a.violate("the group does not settle: %s", why)
		}
	}
	a.count("settled as streams")
	a.checkQuietElection()
	for len(a.threads) > 0 {
		a.threads[0].stop()
	}
	a.checkEmptied()
}

func (a *application) checkQuietElection() {
	changes := func() (n int) {
		for _, t := range a.threads {
			n += t.changes + 1
		}
		return n
	}
	a.count("quiet election")
	before := changes()
	a.awayUntil = a.now + pick(a.world, 0, 5*time.Second)
	a.elect()
	a.run(8 * time.Second)
	if why := a.unsettled(); why != "" || changes() != before {
		a.violate("an election disturbs a group that has settled: %s", why)
	}
}

// unsettled returns what has yet to happen; "" if nothing.
func (a *application) unsettled() string {
	if app := a.record(); app != nil && app.Phase != scale.Open {
		return fmt.Sprintf("a scaling is in the phase %s: %+v", app.Phase, a.leader.ScaleStatus(groupName))
	}
	var d event.DescribedGroup
	a.step(event.DescribeStreams{Req: a.expect(func(r event.Result) { d = r.(event.DescribeResult).Groups[0] }), Groups: []string{groupName}})
	plan := a.plan()
	if d.State != "Stable" || len(d.Members) != len(a.threads) || plan.Status != topology.Ready || a.kafkaAway() {
		return fmt.Sprintf("%s with %d members, for %d threads; %s", d.State, len(d.Members), len(a.threads), plan.Detail)
	}
	for _, t := range a.threads {
		i := slices.IndexFunc(d.Members, func(m event.DescribedMember) bool { return m.MemberID == t.id })
		switch {
		case i < 0 || t.shutdown || t.stalledUntil > a.now:
			return t.name + " is not a working member"
		case !t.runs.Equal(d.Streams.Members[i].Target) || t.starting != nil || len(t.runs[tasks.Warmup]) > 0:
			return fmt.Sprintf("%s runs %s, and its target is %s", t.name, t.runs, d.Streams.Members[i].Target)
		}
	}
	if why := a.misassigned(plan); why != "" || !a.queries {
		return why
	}
	for _, t := range a.threads {
		if got, want := routes(t.endpoints), a.routes(); !maps.Equal(got, want) {
			return fmt.Sprintf("%s sends queries to %v instead of %v", t.name, got, want)
		}
	}
	return ""
}

// misassigned names a task that does not run as often as it should, or tasks that are spread unevenly; "" if there are none.
func (a *application) misassigned(plan *topology.Plan) string {
	runs, totals := map[tasks.ID][len(tasks.AllRoles)]int{}, make([]int, len(a.threads))
	for i, t := range a.threads {
		for role, set := range t.runs {
			for _, id := range set {
				n := runs[id]
				n[role]++
				runs[id] = n
			}
		}
		totals[i] = len(t.runs[tasks.Active])
	}
	for _, s := range plan.Subtopologies {
		want, shares := [len(tasks.AllRoles)]int{tasks.Active: 1}, make([]int, len(a.threads))
		if s.Stateful {
			want[tasks.Standby] = min(a.settings.Standbys, len(a.running())-1)
		}
		for p := range s.Tasks {
			id := tasks.ID{Subtopology: s.ID, Partition: p}
			if runs[id] != want {
				return fmt.Sprintf("%s runs %v times as active, standby and warm-up, instead of %v", id, runs[id], want)
			}
			delete(runs, id)
			shares[slices.IndexFunc(a.threads, func(t *thread) bool { return t.runs[tasks.Active].Has(id) })]++
		}
		if slices.Max(shares) > slices.Min(shares)+1 {
			return fmt.Sprintf("sub-topology %s is spread as %v", s.ID, shares)
		}
	}
	if len(runs) > 0 || slices.Max(totals) > slices.Min(totals)+1 {
		return fmt.Sprintf("the threads run %v active tasks, and %d tasks do not exist", totals, len(runs))
	}
	return ""
}

// route says that an instance has the state of a partition.
type route struct {
	host, topic string
	partition   int32
	active      bool
}

func routes(list []event.EndpointPartitions) map[route]bool {
	all := map[route]bool{}
	for _, e := range list {
		all[route{host: e.Endpoint.Host}] = true
		for i, topics := range [][]event.TopicPartitions{e.Active, e.Standby} {
			for _, t := range topics {
				for _, p := range t.Partitions {
					all[route{e.Endpoint.Host, t.Topic, p, i == 0}] = true
				}
			}
		}
	}
	return all
}

// routes returns what the threads really have.
func (a *application) routes() map[route]bool {
	all := map[route]bool{}
	for _, t := range a.threads {
		all[route{host: t.in.name}] = true
		for _, id := range t.runs.All() {
			for _, name := range a.topology.Subtopology(id.Subtopology).Inputs() {
				if id.Partition < a.shown(name) {
					all[route{t.in.name, name, id.Partition, t.runs[tasks.Active].Has(id)}] = true
				}
			}
		}
	}
	return all
}
