package streams

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

const (
	// missingSourceInterval is the least heartbeat interval beside the status MissingSourceTopics, Kafka's default: the client stops
	// after two intervals.
	missingSourceInterval = 5 * time.Second
	// eagerFor is how long the members of a group that is not ready get the short interval. Each of their heartbeats queries Kafka.
	eagerFor = 10 * time.Second
	// repeatAfter is when an assignment that the member has not acknowledged is sent once more. It may have gone to a request from a broken
	// connection that arrived after its successor, and then the client has seen no error. It is also the interval at which a member
	// that revokes tasks is asked for a report.
	repeatAfter = 15 * time.Second
	// warmupOffsetInterval is the longest task offset interval of a member with warm-up tasks.
	warmupOffsetInterval = time.Second
)

// StreamsHeartbeat handles a StreamsGroupHeartbeat (key 88) that has passed [CheckRequest]. A heartbeat that changes no state is answered
// at once, without a record.
func (g *Group) StreamsHeartbeat(h *event.StreamsHeartbeat) {
	if g.MustQueue() {
		g.EnqueueStreams(h)
		return
	}
	g.CatchUp()
	if h.Confirmed {
		g.RecheckTopics() // the layout of a view is not part of the image
		topics := g.topics
		if h.Topology != nil && len(g.Members) == 0 {
			topics = h.Topology.Topics()
		}
		h.Confirmed = g.agrees(topics, h.Partitions) || plant.StaleStatus
	}
	mb := g.ByID[h.MemberID]
	if refusal := g.check(h, mb); refusal != nil {
		g.Leader.ReportRefusal(kind.StreamsIdentity(h), *refusal)
		g.Respond(nil, h.Req, h, refusal.ForStreams())
		return
	}
	switch {
	case h.Epoch == event.EpochLeave:
		g.noteShutdown(h)
		g.Dismiss(mb, event.MemberLeft, kind.Reason(""))
		g.afterLeaves()
	case h.Epoch == event.EpochAway:
		g.noteShutdown(h)
		away := mb.state
		away.Away = true
		setTasks(&away, away.Assigned, tasks.Roles{})
		g.put(&away)
		g.collectDescriptions()
		g.endShutdown()
	case h.Epoch > 0 && !h.Shutdown && (g.lacksProgress(mb, h) || g.lacksRevocation(mb, h)):
		mb.heard, mb.askAt = true, g.Leader.Now+repeatAfter // a client repeats its tasks and task offsets after any error
		g.Leader.Renew(&mb.Member)
		g.Leader.Reply(h.Req, kind.Refusef(image.CoordinatorLoadInProgress, "The coordinator needs the member's tasks and task offsets.").ForStreams())
		return
	default:
		g.joinOrRenew(h, mb)
		return
	}
	g.Respond(nil, h.Req, h, &event.StreamsHeartbeatResult{MemberID: h.MemberID, Epoch: h.Epoch})
}

// lacksRevocation reports whether a member has to be asked for the tasks that it runs. A client reports them only if they differ from its
// last report, so it never reports the revocation of a task that it has started since. That task would wait for the rebalance timeout.
func (g *Group) lacksRevocation(mb *member, h *event.StreamsHeartbeat) bool {
	return h.Owned == nil && mb.state.Revoking.Len() > 0 && g.Leader.Now >= mb.askAt
}

// joinOrRenew handles the heartbeat of a joining member, for which mb may be nil, or of a current member.
func (g *Group) joinOrRenew(h *event.StreamsHeartbeat, mb *member) {
	if h.Config != nil {
		g.config = h.Config
	}
	changes := g.Changes()
	first := len(g.Members) == 0
	known := true
	var before image.StreamsMember
	if h.Epoch == event.EpochJoin {
		if first {
			g.start(h.Topology)
		}
		before, known = g.predecessor(h)
	} else {
		before = mb.state
	}
	to, reason := before, ""
	g.amend(&to, h)
	if !known {
		reason = h.MemberID + " has joined"
	} else if changesAssignment(&before, &to) {
		reason = "the settings of " + h.MemberID + " have changed"
	}
	mb = g.put(&to)
	g.inquire(mb, h)
	if g.noteProgress(mb, h) && reason == "" {
		reason = "a warm-up task of " + h.MemberID + " is done"
	}
	g.noteShutdown(h)
	g.bumpEpoch(reason, h.Confirmed || first) // an empty group has no tasks to lose
	g.retarget()
	if !mb.state.Reconciled(g.TargetEpoch) {
		next := g.reconcile(mb, h.Owned)
		if h.Epoch > 0 && h.Epoch != next.Epoch {
			next.Previous = h.Epoch // several responses in a row may be lost
		}
		g.put(&next)
	}
	g.Leader.Renew(&mb.Member)
	g.updateEndpoints()
	if len(mb.state.Target[tasks.Warmup]) > 0 && !g.resolve().paused() {
		g.askForEnds()
	}

	result := g.result(h, mb, &before)
	about := &mb.EpochMember
	if g.Changes() != changes || result.Endpoints != nil {
		about = nil // the response shows state of the whole group
	}
	g.Respond(about, h.Req, h, result)
}

// start prepares an empty group for its first member, whose topology it takes.
func (g *Group) start(t *topology.Topology) {
	if !t.Equal(g.topology) {
		g.setTopology(t)
		g.TopicsHash++ // its inputs have changed, even if its topics have not
		g.Report(event.TopologyReplaced, "", "the group was empty")
	}
	g.unreadySince, g.logged = g.Leader.Now, ""
	if delay := g.timing().InitialDelay; delay > 0 {
		g.Leader.Timers.Arm(&g.delay, g.Leader.Now+delay)
	}
}

// result returns the response to a member whose state was before at the start of this request.
func (g *Group) result(h *event.StreamsHeartbeat, mb *member, before *image.StreamsMember) *event.StreamsHeartbeatResult {
	m := &mb.state
	timing := g.timing()
	resolved := g.resolve()
	r := &event.StreamsHeartbeatResult{
		MemberID: mb.ID, Epoch: m.Epoch, TaskOffsetInterval: timing.TaskOffsetInterval, AcceptableLag: g.state.Settings.AcceptableLag,
		EndpointEpoch: g.state.EndpointEpoch, NotReady: !resolved.ready(), WantsDescription: mb.inquiry.due(),
	}
	// Unlike Kafka, the lists are also sent whenever the member reports other tasks: it has missed a response.
	if h.Epoch == event.EpochJoin || mb.Resend || !before.SameAssigned(m) || h.Owned != nil && !h.Owned.Equal(m.Assigned) && !plant.LostAssignment {
		r.Tasks, mb.Resend = new(m.Assigned), false
	}
	switch {
	case h.Owned != nil && h.Owned.Equal(m.Assigned):
		mb.repeatAt = 0
	case before.Epoch > 0 && !before.SameAssigned(m):
		mb.repeatAt = g.Leader.Now + repeatAfter
	case mb.repeatAt > 0 && g.Leader.Now >= mb.repeatAt && !plant.LostAssignment:
		r.Tasks, mb.repeatAt = new(m.Assigned), 0
	}
	if g.endpoints == nil {
		r.EndpointEpoch = h.EndpointEpoch // the client keeps its list, and gets the next one
	} else if h.EndpointEpoch != r.EndpointEpoch || h.Epoch == event.EpochJoin && len(g.endpoints) > 0 {
		r.Endpoints = g.endpoints
	}
	if len(m.Assigned[tasks.Warmup]) > 0 {
		r.TaskOffsetInterval = min(r.TaskOffsetInterval, warmupOffsetInterval)
	}
	eager := !m.Reconciled(g.Epoch) || len(m.Assigned[tasks.Warmup]) > 0 || resolved.preparing() || g.Image.IsPausedBriefly()
	if r.NotReady {
		eager = g.Leader.Now < g.unreadySince+eagerFor
	}
	r.Interval = kind.Interval(timing.HeartbeatInterval, g.Leader.Config.Streams.RebalanceInterval, eager || r.WantsDescription)
	if plan := resolved.plan; plan != nil && (h.Confirmed || !r.NotReady) {
		if !resolved.app.Paused() && !g.awaitsDescription() { // their sizes may yet change
			r.Missing = plan.Create
		}
		if plan.Status == topology.MissingSourceTopics {
			r.Interval = max(timing.HeartbeatInterval, min(missingSourceInterval, mb.Session*5/6))
		}
		g.logStatus(plan)
	}
	r.Statuses = g.statuses(h, m)
	return r
}

// statuses returns the statuses of a member, in Kafka's order.
func (g *Group) statuses(h *event.StreamsHeartbeat, m *image.StreamsMember) (list []event.StreamsStatus) {
	add := func(code event.StreamsStatusCode, format string, args ...any) {
		list = append(list, event.StreamsStatus{Code: code, Detail: fmt.Sprintf(format, args...)})
	}
	if m.TopologyEpoch < g.topology.Epoch {
		add(event.StaleTopology, "The member's topology epoch %d is behind the group's topology epoch %d.", m.TopologyEpoch, g.topology.Epoch)
	}
	switch {
	case g.TargetEpoch == g.Epoch || m.Assigned.Len()+m.Revoking.Len() > 0: // the status would pause the tasks that it has
	case g.delay.Armed():
		add(event.AssignmentDelayed, "Assignment delayed due to the configured initial rebalance delay.")
	case !g.TargetDue(g.timing().AssignmentInterval):
		add(event.AssignmentDelayed, "Assignment delayed due to the configured assignment interval.")
	}
	plan := g.resolve().plan
	if !h.Confirmed {
		plan = nil
	}
	list = append(list, groupStatuses(plan, g.state.ShutdownBy)...)
	var missing []string
	for _, key := range g.state.Settings.RackTags {
		if !slices.ContainsFunc(m.Tags, func(t image.ClientTag) bool { return t.Key == key }) {
			missing = append(missing, key)
		}
	}
	if missing != nil && h.Version >= 1 {
		add(event.MissingClientTags, "Missing required client tags for rack-aware standby assignment: [%s]. "+
			"Configure them via 'client.tag.<tagKey>' in your Streams config.", strings.Join(missing, ", "))
	}
	return list
}

// groupStatuses returns the statuses that all members share. The plan may be nil.
func groupStatuses(plan *topology.Plan, shutdownBy string) (list []event.StreamsStatus) {
	if plan != nil && plan.Status != topology.Ready {
		list = append(list, event.StreamsStatus{Code: event.StreamsStatusCode(plan.Status), Detail: plan.Detail})
	}
	if shutdownBy != "" {
		list = append(list, event.StreamsStatus{
			Code:   event.ShutdownApplication,
			Detail: "Streams group member " + shutdownBy + " encountered a fatal error and requested a shutdown for the entire application.",
		})
	}
	return list
}
