package group

import (
	"cmp"
	"slices"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// A group may stay closed for long, and a former member keeps its partitions for as long as its errors are retriable. Under librdkafka it
// may keep them afterwards too: each failed heartbeat doubles a delay of the next one, and each commit that gets UNKNOWN_MEMBER_ID starts
// that delay anew.

const notAMember = "Member %s is not a member of group %s."

// fenceFormerMember answers with UNKNOWN_MEMBER_ID if a request names a member that its closed group lacks, and reports whether it has.
func (m *Machine) fenceFormerMember(ev event.Event) bool {
	switch ev := ev.(type) {
	case *event.ConsumerHeartbeat:
		if ev.Epoch != event.EpochJoin && m.lacksMember(ev.Group, ev.MemberID) {
			m.leader.RefuseHeartbeat(ev, cmp.Or(checkHeartbeat(ev), kind.HeartbeatError(image.UnknownMemberID, notAMember, ev.MemberID, ev.Group)))
			return true
		}
	case *event.StreamsHeartbeat:
		if ev.Epoch != event.EpochJoin && m.lacksMember(ev.Group, ev.MemberID) {
			m.leader.RefuseStreams(ev, cmp.Or(checkStreamsHeartbeat(ev), kind.Refusef(image.UnknownMemberID, notAMember, ev.MemberID, ev.Group)))
			return true
		}
	case *event.Commit:
		if ev.Generation >= 0 && m.lacksMember(ev.Group, ev.MemberID) {
			m.leader.Reply(ev.Req, kind.CommitResult(image.UnknownMemberID))
			return true
		}
	case *event.TxnCommit:
		return m.fenceFormerMember(&ev.Commit)
	}
	return false
}

// lacksMember is false until a removal is stored, since a new leader would have the member again. It is also false for a group whose home
// is Kafka, where the member may be.
func (m *Machine) lacksMember(name, id string) bool {
	if im := m.image.Group(name); id == "" || m.isAtKafka(name) || im != nil && im.MemberIndex(id) >= 0 {
		return false
	}
	return !slices.Contains(m.memberIDs(name), id)
}

// memberIDs includes the members whose joins are in progress.
func (m *Machine) memberIDs(name string) (ids []string) {
	for _, mb := range m.describe([]string{name}, reportsMissing).Groups[0].Members {
		ids = append(ids, mb.MemberID)
	}
	return ids
}
