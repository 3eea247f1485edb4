package differential

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A consumerAdder adds a sequence that plays in one consumer group.
type consumerAdder func(name, rules string, run func(*Script, *Group))

// inEras plays each sequence once per era. Eras 9 and 10 are those whose offset requests carry member epochs.
func inEras(add adder, focus []int16, eras ...era) consumerAdder {
	return func(name, rules string, run func(*Script, *Group)) {
		for _, e := range eras {
			add(fmt.Sprintf("consumer/%s/v%d", name, e), rules, focus, func(s *Script) { run(s, s.Group("g", e)) })
		}
	}
}

// beatVersion is the version of ConsumerGroupHeartbeat and ConsumerGroupDescribe: 0 in odd eras, 1 in even ones.
func (g *Group) beatVersion() int16 { return int16(1 - g.era%2) }

func (g *Group) consumersRequest() *kmsg.ConsumerGroupDescribeRequest {
	return &kmsg.ConsumerGroupDescribeRequest{Version: g.beatVersion(), Groups: []string{g.ID}}
}

// consumers describes the group without recording it.
func (g *Group) consumers() kmsg.ConsumerGroupDescribeResponseGroup {
	return g.onlyGroup(g.s.ask(g.consumersRequest()))
}

func (g *Group) onlyGroup(resp kmsg.Response) kmsg.ConsumerGroupDescribeResponseGroup {
	groups := resp.(*kmsg.ConsumerGroupDescribeResponse).Groups
	if len(groups) != 1 {
		g.s.stop("describing one group gave %d", len(groups))
	}
	return groups[0]
}

// look sends a request that belongs to no member.
func (s *Script) look(req kmsg.Request) *Call {
	call := s.control().Send(req)
	call.label = fmt.Sprintf("step %d, %s v%d", len(s.steps)+1, apiName(req.Key()), req.GetVersion())
	return call
}

// shows records the whole description. The sequence expects this state, group epoch and assignment epoch.
func (g *Group) shows(state string, epoch, assignmentEpoch int32) {
	d := g.onlyGroup(g.s.look(g.consumersRequest()).Want(0))
	g.s.Check(d.State == state && d.Epoch == epoch && d.AssignmentEpoch == assignmentEpoch,
		"%s %d %d, the sequence expects %s %d %d", d.State, d.Epoch, d.AssignmentEpoch, state, epoch, assignmentEpoch)
}

// hasType records the sequence's only group as ListGroups shows it.
func (g *Group) hasType(want string) {
	groups := g.s.look(&kmsg.ListGroupsRequest{Version: 5}).Want(0).(*kmsg.ListGroupsResponse).Groups
	g.s.Check(len(groups) == 1 && groups[0].GroupType == want, "%v, the sequence expects the type %s", groups, want)
}

// revoking lets two members join. a stays in epoch 2, and has been told to give up partitions 2 and 3; b awaits them in epoch 3.
func revoking(a, b *consumer) (_, _ *consumer) {
	a.join().is("2 orders[0 1 2 3]")
	b.join().is("3 none")
	a.short().is("2 orders[0 1]")
	return a, b
}

// sharing lets two members join and reach epoch 3, in which a has partitions 0 and 1, and b has 2 and 3.
func sharing(a, b *consumer) (_, _ *consumer) {
	revoking(a, b)
	a.owning(0, 1).is("3 null")
	b.short().is("3 orders[2 3]")
	return a, b
}

// converge lets the members heartbeat, without recording it, until the group is stable.
func (g *Group) converge(members ...*consumer) {
	g.s.until("a stable group", func() bool {
		for _, m := range members {
			m.poll()
		}
		return g.consumers().State == "Stable"
	})
}

// awaitRemoval calls meanwhile until the member is gone, and records that shortTimer had passed since start.
func (g *Group) awaitRemoval(id string, start time.Time, meanwhile func()) {
	g.s.patient("a member to be removed", patience, func() bool {
		meanwhile()
		return !slices.ContainsFunc(g.consumers().Members, func(m kmsg.ConsumerGroupDescribeResponseGroupMember) bool { return m.MemberID == id })
	})
	g.s.Observe("the member stayed until its timeout", time.Since(start) > shortTimer-shortTimer/10, true)
}

// The group configs of the consumer protocol.
const (
	sessionConfig    = "consumer.session.timeout.ms"
	heartbeatConfig  = "consumer.heartbeat.interval.ms"
	assignmentConfig = "consumer.assignment.interval.ms"
)

// alterRequest sets group configs; the arguments are name, value, name, value and so on.
func (g *Group) alterRequest(pairs ...string) kmsg.Request {
	group := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: g.ID}
	for pair := range slices.Chunk(pairs, 2) {
		group.Configs = append(group.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: pair[0], Value: &pair[1]})
	}
	return &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{group}}
}

func (g *Group) configRequest(name string) kmsg.Request {
	return &kmsg.DescribeConfigsRequest{Version: 4, Resources: []kmsg.DescribeConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: g.ID, ConfigNames: []string{name},
	}}}
}

// configure sets a config of a group that does not exist yet, and waits until the coordinator applies it. Only the heartbeat interval
// shows in answers, so the same request sets that too, and a temporary member looks for it.
func (g *Group) configure(name string, d time.Duration) {
	const marker = 1234
	s := g.s
	s.look(g.alterRequest(name, strconv.FormatInt(d.Milliseconds(), 10), heartbeatConfig, strconv.Itoa(marker))).Want(0)
	probe := g.consumer("probe")
	s.patient(name+" to apply", noticed, func() bool { return s.ask(probe.fullRequest()).(*beatResponse).HeartbeatIntervalMillis == marker })
	s.ask(probe.at(-1).shortRequest())
	s.ask(g.DeleteGroupsRequest(g.ID))
}

// shortTimer is the length of the timers whose end a sequence awaits.
const shortTimer = 4 * time.Second

// shortSessions makes sessions last shortTimer. A play in which the script lets one lapse by accident is repeated.
func (g *Group) shortSessions() {
	g.configure(sessionConfig, shortTimer)
	g.session = shortTimer
}
