package group

import (
	"cmp"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// answerLoading answers a request while this node is not the leader. Java's SyncGroup and Heartbeat handlers fail on
// COORDINATOR_LOAD_IN_PROGRESS, so these requests get codes that make it retry.
func (m *Machine) answerLoading(ev event.Event) {
	const code = image.CoordinatorLoadInProgress
	switch ev := ev.(type) {
	case *event.Heartbeat:
		m.leader.Reply(ev.Req, event.HeartbeatResult{Code: noGroup(ev.Group, image.None)})
	case event.Heartbeat:
		m.leader.Reply(ev.Req, event.HeartbeatResult{Code: noGroup(ev.Group, image.None)})
	case *event.ConsumerHeartbeat:
		m.leader.Reply(ev.Req, cmp.Or(checkHeartbeat(ev), &event.ConsumerHeartbeatResult{Code: code}))
	case *event.StreamsHeartbeat:
		m.leader.Reply(ev.Req, cmp.Or(checkStreamsHeartbeat(ev), &kind.Refusal{Code: code}).ForStreams())
	case event.DescribeStreams:
		m.answerLoading(event.Describe{Req: ev.Req, Groups: ev.Groups})
	case event.DescribeConsumers:
		m.answerLoading(event.Describe{Req: ev.Req, Groups: ev.Groups})
	case event.Join:
		switch {
		case ev.Group == "":
			m.leader.Reply(ev.Req, kind.RefusedJoin(image.InvalidGroupID, ev.MemberID))
		case ev.SessionTimeout < m.leader.Config.MinSessionTimeout || ev.SessionTimeout > m.leader.Config.MaxSessionTimeout:
			m.leader.Reply(ev.Req, kind.RefusedJoin(image.InvalidSessionTimeout, ev.MemberID))
		default:
			m.leader.Reply(ev.Req, kind.RefusedJoin(code, ev.MemberID))
		}
	case event.Sync:
		if ev.Version >= 5 && (ev.ProtocolType == nil || ev.ProtocolName == nil) {
			m.leader.Reply(ev.Req, event.SyncResult{Code: image.InconsistentGroupProtocol})
			return
		}
		m.leader.Reply(ev.Req, event.SyncResult{Code: noGroup(ev.Group, image.RebalanceInProgress)})
	case event.Leave:
		m.leader.Reply(ev.Req, event.LeaveResult{Code: noGroup(ev.Group, code)})
	case *event.Commit:
		m.leader.Reply(ev.Req, kind.CommitResult(code))
	case *event.TxnCommit:
		m.leader.Reply(ev.Req, kind.CommitResult(noGroup(ev.Group, code)))
	case event.Fetch:
		r := event.FetchResult{Groups: make([]event.FetchedGroup, len(ev.Groups))}
		for i := range ev.Groups {
			r.Groups[i] = event.FetchedGroup{Group: ev.Groups[i].Group, Code: code}
		}
		m.leader.Reply(ev.Req, r)
	case event.DeleteOffsets:
		m.leader.Reply(ev.Req, event.DeleteOffsetsResult{Code: noGroup(ev.Group, code)})
	case event.Describe:
		r := event.DescribeResult{Groups: make([]event.DescribedGroup, len(ev.Groups))}
		for i, name := range ev.Groups {
			r.Groups[i] = event.DescribedGroup{Group: name, Code: code}
		}
		m.leader.Reply(ev.Req, r)
	case event.Replicate:
		m.leader.Reply(ev.Req, kind.CommitResult(code))
	case event.CheckLanes:
		m.leader.Reply(ev.Req, event.CheckLanesResult{Code: code})
	case event.Release:
		m.leader.Reply(ev.Req, event.ReleaseResult{Code: code})
	case event.Hold:
		m.leader.Reply(ev.Req, event.HoldResult{Code: code})
	case event.SetLanes:
		m.leader.Reply(ev.Req, event.SetLanesResult{Code: code})
	case event.ChangePause:
		m.leader.Reply(ev.Req, event.ChangePauseResult{Code: code})
	case event.ChangePark:
		m.leader.Reply(ev.Req, event.ChangeParkResult{Code: code})
	case event.ListLanes:
		m.leader.Reply(ev.Req, event.ListLanesResult{Code: code})
	case event.ClaimLanes:
		m.leader.Reply(ev.Req, event.ClaimLanesResult{Code: code})
	case event.List:
		m.leader.Reply(ev.Req, event.ListResult{Code: code})
	case event.DeleteGroups:
		call := uniqueGroups(ev.Groups)
		for i := range call {
			call[i].Code = code
		}
		m.leader.Reply(ev.Req, event.DeleteGroupsResult{Groups: call})
	}
}

// noGroup returns INVALID_GROUP_ID for an empty group id, and otherwise the given code.
func noGroup(id string, otherwise image.Code) image.Code {
	if id == "" {
		return image.InvalidGroupID
	}
	return otherwise
}
