package differential

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type (
	streamsRequest  = kmsg.StreamsGroupHeartbeatRequest
	streamsResponse = kmsg.StreamsGroupHeartbeatResponse
)

// A task is one partition of a sub-topology.
type task struct {
	subtopology string
	partition   int32
}

// roles are active, standby and warm-up tasks.
type roles [3][]task

var roleNames = [...]string{"active", "standby", "warm-up"}

func rolesOf(lists ...[]kmsg.TaskIDs) (r roles) {
	for role, list := range lists {
		for _, ids := range list {
			for _, p := range ids.Partitions {
				r[role] = append(r[role], task{ids.SubtopologyID, p})
			}
		}
	}
	return r
}

func taskIDs(tasks []task) []kmsg.TaskIDs {
	out := []kmsg.TaskIDs{}
	for _, t := range tasks {
		if n := len(out); n == 0 || out[n-1].SubtopologyID != t.subtopology {
			out = append(out, kmsg.TaskIDs{SubtopologyID: t.subtopology})
		}
		ids := &out[len(out)-1]
		ids.Partitions = append(ids.Partitions, t.partition)
	}
	return out
}

func (r roles) all() []task { return slices.Concat(r[:]...) }

// String counts the tasks of each role and sub-topology: "active 0:2 1:2 standby 1:1", or "none".
func (r roles) String() string {
	var words []string
	for role, tasks := range r {
		if len(tasks) > 0 {
			words = append(words, roleNames[role])
		}
		var counts []string
		for _, ids := range taskIDs(tasks) {
			counts = append(counts, fmt.Sprintf("%s:%d", ids.SubtopologyID, len(ids.Partitions)))
		}
		words = append(words, slices.Sorted(slices.Values(counts))...)
	}
	if len(words) == 0 {
		return "none"
	}
	return strings.Join(words, " ")
}

// A thread is a member of a streams group (KIP-1071). The first fields are what it joins with.
type thread struct {
	g    *Group
	conn *Conn

	id, process    string
	instance, rack *string
	rebalance      int32 // milliseconds
	topology       *topology
	endpoint       *kmsg.StreamsGroupHeartbeatRequestUserEndpoint
	tags           []kmsg.StreamsGroupHeartbeatRequestClientTag

	epoch, endpointEpoch int32
	assigned, reported   roles
	endpoints            []kmsg.StreamsGroupHeartbeatResponsePartitionsByUserEndpoint // the last list
	last                 *streamsResponse
	renewed              time.Time // when its last successful heartbeat was sent
}

// thread makes a dynamic member in a process of its own.
func (g *Group) thread(id string, t *topology) *thread {
	m := &thread{g: g, conn: g.s.Conn(id), id: id, process: "process of " + id, rebalance: 300000, topology: t, endpointEpoch: -1}
	g.threads = append(g.threads, m)
	return m
}

func (t *thread) static(instance string) *thread {
	t.instance = &instance
	return t
}

func (t *thread) in(process string) *thread {
	t.process = process
	return t
}

func (t *thread) serving(port uint16) *thread {
	t.endpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "host", Port: port}
	return t
}

// at is a copy of the member that claims an epoch. The member itself does not learn of the answers.
func (t *thread) at(epoch int32) *thread {
	other := *t
	other.epoch = epoch
	return &other
}

// gone says that the member runs no tasks any more.
func (t *thread) gone() { t.assigned, t.reported = roles{}, roles{} }

func (t *thread) shortRequest() *streamsRequest {
	return &streamsRequest{
		Version: t.g.beatVersion(), Group: t.g.ID, MemberID: t.id, MemberEpoch: t.epoch, InstanceID: t.instance,
		EndpointInformationEpoch: t.endpointEpoch, RebalanceTimeoutMillis: -1,
	}
}

func (t *thread) reportRequest(held roles) *streamsRequest {
	r := t.shortRequest()
	r.ActiveTasks, r.StandbyTasks, r.WarmupTasks = taskIDs(held[0]), taskIDs(held[1]), taskIDs(held[2])
	return r
}

func (t *thread) joinRequest() *streamsRequest {
	r := t.reportRequest(roles{})
	r.MemberEpoch, r.RackID, r.RebalanceTimeoutMillis, r.Topology = 0, t.rack, t.rebalance, t.topology
	r.ProcessID, r.UserEndpoint, r.ClientTags = &t.process, t.endpoint, append([]kmsg.StreamsGroupHeartbeatRequestClientTag{}, t.tags...)
	return r
}

// A streamsBeat is a StreamsGroupHeartbeat in flight.
type streamsBeat struct {
	*Call
	from *thread
}

func (t *thread) send(r *streamsRequest) streamsBeat { return streamsBeat{t.conn.Send(r), t} }

func (t *thread) join() streamsBeat { return t.send(t.joinRequest()) }

// short sends only ids and epochs.
func (t *thread) short() streamsBeat { return t.send(t.shortRequest()) }

// report acknowledges the last assignment.
func (t *thread) report() streamsBeat { return t.holding(t.assigned) }

func (t *thread) holding(held roles) streamsBeat { return t.send(t.reportRequest(held)) }

// with is short after a change to the request.
func (t *thread) with(change func(*streamsRequest)) streamsBeat {
	r := t.shortRequest()
	change(r)
	return t.send(r)
}

func (t *thread) leave() streamsBeat {
	t.gone()
	return t.at(-1).short()
}

// away is how a static member leaves.
func (t *thread) away() streamsBeat {
	t.gone()
	return t.at(-2).short()
}

// poll joins or reports without recording it, and returns the summary of the answer.
func (t *thread) poll() string {
	r := t.reportRequest(t.assigned)
	if t.epoch == 0 {
		r = t.joinRequest()
	}
	return t.aside(r).summary()
}

// aside sends a request that does not count in the labels of steps. The control connection would change the member's client id, and so the group epoch.
func (t *thread) aside(r *streamsRequest) streamsBeat {
	b := t.send(r)
	t.conn.sent--
	return b
}

// await polls until the member has these tasks and statuses, in any epoch: "active 0:2", "none" or "status 1".
func (t *thread) await(want string) {
	t.g.s.patient(t.id+" to have "+want, noticed, func() bool {
		if summary := t.poll(); t.last.ErrorCode != 0 {
			t.g.s.stop("%s: %s", t.id, summary)
		}
		return strings.TrimPrefix(t.assigned.String()+statusCodes(t.last), "none ") == want
	})
}

// statuses records the statuses of the last answer.
func (t *thread) statuses() {
	canonicalStatuses(t.last)
	t.g.s.record("statuses of "+t.id, t.last.Status)
}

// is records the answer, of which the sequence expects this summary.
func (b streamsBeat) is(want string) {
	b.Answer()
	step := len(b.from.g.s.steps) - 1
	if got := b.summary(); got != want {
		b.from.g.s.steps[step].Mismatch = fmt.Sprintf("%q, the sequence expects %q", got, want)
	}
}

// diverges records only the summary, which differs on purpose.
func (b streamsBeat) diverges(id, kafka, ours string) {
	b.from.g.s.DivergesAs(id, b.label, kafka, ours, b.summary())
}

// summary lets the member adopt the answer, and gives its epoch, tasks and statuses: "2 active 0:4", "2 null", "2 none status 3" or "error 25".
func (b streamsBeat) summary() string {
	t, req := b.from, b.request.(*streamsRequest)
	r := b.unrecorded().(*streamsResponse)
	if t.g.session > 0 && !t.renewed.IsZero() {
		t.g.s.OnTime(t.renewed, t.g.session)
	}
	if t.last = r; r.ErrorCode != 0 {
		return fmt.Sprint("error ", r.ErrorCode)
	}
	t.epoch, t.endpointEpoch, t.renewed = r.MemberEpoch, r.EndpointInformationEpoch, b.sentAt
	if req.ActiveTasks != nil {
		t.reported = rolesOf(req.ActiveTasks, req.StandbyTasks, req.WarmupTasks)
	}
	if r.PartitionsByUserEndpoint != nil {
		t.endpoints = r.PartitionsByUserEndpoint
	}
	if r.ActiveTasks == nil {
		return fmt.Sprint(t.epoch, " null", statusCodes(r))
	}
	for role, tasks := range t.assigned { // until its next report, it runs what it had as well
		t.reported[role] = slices.Concat(t.reported[role], tasks)
	}
	if req.MemberEpoch == 0 {
		t.reported = roles{}
	}
	t.assigned = rolesOf(r.ActiveTasks, r.StandbyTasks, r.WarmupTasks)
	t.checkExclusive()
	return fmt.Sprint(t.epoch, " ", t.assigned, statusCodes(r))
}

func statusCodes(r *streamsResponse) (text string) {
	for _, s := range r.Status {
		text += fmt.Sprint(" status ", s.StatusCode)
	}
	return text
}

// checkExclusive records a task that is active twice, or twice in one process. Recordings have only the numbers of tasks.
func (t *thread) checkExclusive() {
	for _, other := range t.g.threads {
		mine, theirs := t.assigned[0], slices.Concat(other.assigned[0], other.reported[0])
		if other.process == t.process {
			mine, theirs = t.assigned.all(), slices.Concat(other.assigned.all(), other.reported.all())
		}
		if other.id != t.id && slices.ContainsFunc(mine, func(k task) bool { return slices.Contains(theirs, k) }) {
			t.g.s.stop("%s is assigned %v while %s holds %v", t.id, mine, other.id, theirs)
		}
	}
}

// commit commits the partitions of orders that belong to these tasks, and records the error codes.
func (t *thread) commit(want int16, tasks ...task) {
	var commits []commit
	for _, k := range tasks {
		commits = append(commits, commit{topic: "orders", partition: k.partition, offset: 7})
	}
	got := codes(t.conn.Send(t.g.CommitAll(t.epoch, t.id, t.instance, commits...)).unrecorded())
	t.g.s.Observe(fmt.Sprintf("%s commits in epoch %d", t.id, t.epoch), got, slices.Repeat([]int16{want}, len(tasks)))
}

func (t *thread) fetch() *Call {
	r := t.g.stableRequest(tp{"orders", []int32{0, 1, 2, 3}})
	r.Groups[0].MemberID, r.Groups[0].MemberEpoch = &t.id, t.epoch
	return t.conn.Send(r)
}
