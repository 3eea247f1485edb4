package messages

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire"
)

// The first versions of the group APIs that have a feature.
const (
	FindBatched       = 4  // FindCoordinator with several keys
	LeaveBatched      = 3  // LeaveGroup with several members
	FetchBatched      = 8  // OffsetFetch with several groups
	FetchTopicIDs     = 10 // OffsetFetch with topic ids
	CommitTopicIDs    = 10 // OffsetCommit with topic ids
	TxnCommitTopicIDs = 6  // TxnOffsetCommit with topic ids
)

// The coordinator types of FindCoordinator (KIP-98, KIP-932).
const (
	CoordinatorGroup       = int8(0)
	CoordinatorTransaction = int8(1)
)

// Member identifies a member of a group.
type Member struct{ Group, ID string }

// GroupOf returns the group of a request that can name only one. ofMember says that the request concerns membership. The id is set only
// for the requests by which a member joins or stays. The strings may point into the request's buffer.
func GroupOf(msg kmsg.Request) (m Member, ofMember, ok bool) {
	switch r := msg.(type) {
	case *kmsg.OffsetCommitRequest:
		return Member{Group: r.Group}, false, true
	case *wire.OffsetCommit:
		return Member{Group: r.Group}, false, true
	case *wire.FineCommit:
		return Member{Group: r.Group}, false, true
	case *kmsg.TxnOffsetCommitRequest:
		return Member{Group: r.Group}, false, true
	case *kmsg.OffsetDeleteRequest:
		return Member{Group: r.Group}, false, true
	case *kmsg.OffsetFetchRequest:
		return Member{Group: r.Group}, false, r.Version < FetchBatched
	case *kmsg.JoinGroupRequest:
		return Member{r.Group, r.MemberID}, true, true
	case *kmsg.SyncGroupRequest:
		return Member{r.Group, r.MemberID}, true, true
	case *kmsg.HeartbeatRequest:
		return Member{r.Group, r.MemberID}, true, true
	case *kmsg.LeaveGroupRequest:
		return Member{Group: r.Group}, true, true
	case *kmsg.ConsumerGroupHeartbeatRequest:
		return Member{r.Group, r.MemberID}, true, true
	case *kmsg.StreamsGroupHeartbeatRequest:
		return Member{r.Group, r.MemberID}, true, true
	case *kmsg.StreamsGroupTopologyDescriptionUpdateRequest:
		return Member{Group: r.Group}, false, true
	}
	return Member{}, false, false
}
