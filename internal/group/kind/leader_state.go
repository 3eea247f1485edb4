package kind

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// LeaderState is the state of the Raft leader during one term: the clock, timers and pending proposals that all groups share.
type LeaderState struct {
	Now       time.Duration // since this node became leader; it never decreases
	Wall      int64         // Unix milliseconds of the last step
	Effects   event.Effects // the outputs of the current step
	Timers    Deadlines     // session and rebalance timers
	Proposals Proposals     // proposals in flight
	Delayed   int           // the number of delayed requests, which wait for their response

	Holdings map[string]event.Holdings // by group; see [Group.Holdings]

	Durable  *image.State      // the committed state
	Dispatch func(event.Event) // handles a deferred request like a new one
	Config   Config
}

// RetryDelay is the minimum time before a failed proposal is retried without a client's request.
const RetryDelay = time.Second

// Reply answers a request.
func (r *LeaderState) Reply(req event.ReqID, result event.Result) {
	r.Effects.Replies = append(r.Effects.Replies, event.Reply{Req: req, Result: result})
}

// Fail answers a Join, Sync, Leave, ConsumerHeartbeat or StreamsHeartbeat with a bare error, and reports nothing.
func (r *LeaderState) Fail(request event.Event, code image.Code) {
	switch ev := request.(type) {
	case event.Join:
		r.Reply(ev.Req, RefusedJoin(code, ev.MemberID))
	case event.Sync:
		r.Reply(ev.Req, event.SyncResult{Code: code})
	case event.Leave:
		r.Reply(ev.Req, event.LeaveResult{Code: code})
	case *event.ConsumerHeartbeat:
		r.Reply(ev.Req, &event.ConsumerHeartbeatResult{Code: code})
	case *event.StreamsHeartbeat:
		r.Reply(ev.Req, &event.StreamsHeartbeatResult{Code: code})
	}
}

// Notice reports to logs and metrics.
func (r *LeaderState) Notice(n event.Notice) { r.Effects.Notices = append(r.Effects.Notices, n) }

// Propose submits a record for replication. The waiter may be nil. The returned pointer is valid until the next proposal.
func (r *LeaderState) Propose(record image.Record, w *Waiter) *Proposal {
	f, token := r.Proposals.add()
	f.Waiter = w
	r.Effects.Proposals = append(r.Effects.Proposals, event.Proposal{Token: token, Record: record})
	return f
}

// RefuseJoin answers a JoinGroup with an error and reports it.
func (r *LeaderState) RefuseJoin(j *event.Join, code image.Code, memberID string) {
	if code == image.FencedInstanceID {
		r.Notice(event.Notice{Kind: event.MemberFenced, Group: j.Group, Member: memberID, Value: "join", Reason: "join"})
	} else {
		r.Notice(event.Notice{Kind: event.RequestRefused, Group: j.Group, Member: memberID, Reason: "join: " + code.String()})
	}
	r.Reply(j.Req, RefusedJoin(code, memberID))
}

// RefuseLeave answers a LeaveGroup that names no member of a classic protocol.
func (r *LeaderState) RefuseLeave(l *event.Leave) {
	result := event.LeaveResult{Members: make([]event.LeaveMemberResult, len(l.Members))}
	for i, lm := range l.Members {
		result.Members[i] = event.LeaveMemberResult{MemberID: lm.MemberID, InstanceID: lm.InstanceID, Code: image.UnknownMemberID}
	}
	r.Reply(l.Req, result)
}

// RefusedJoin is the response to a JoinGroup that failed.
func RefusedJoin(code image.Code, memberID string) event.JoinResult {
	return event.JoinResult{Code: code, Generation: -1, MemberID: memberID}
}
