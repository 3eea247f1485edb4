package protocol

import (
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// Request is one client's request on its way through the machine: an event on the way in, a response on the way back.
// It is used by one goroutine at a time.
type Request interface {
	// Event returns the event under the given id, or nil when the machine is not needed; then Answer(nil) is the response.
	Event(id event.ReqID) event.Event
	// Answer returns the response for the machine's result, in the version of the request. It is called at most once.
	Answer(res event.Result) kmsg.Response
	// Fail returns the response that applies the error code to the whole request, in the form that its version provides. It is called
	// instead of Answer.
	Fail(code image.Code) kmsg.Response
}

// FramedCommit is an OffsetCommit request whose frames of key ranges were found when it was decoded. In other requests they
// are looked for in the unknown tags.
type FramedCommit interface {
	kmsg.Request
	Commit() *kmsg.OffsetCommitRequest
	// Frame returns the frame of a partition, counted from 0 on over all topics; nil: it has none.
	Frame(i int) []byte
}

// New translates a decoded request of one of the coordinator's own API keys, whose version has been checked. freshID makes a new UUID,
// from which a member id is made if one is needed. The strings of commits and heartbeats alias msg, so msg must live until they are
// answered; all others are copied. After an error there is no response, and the connection must be closed.
func New(msg kmsg.Request, client image.Client, freshID func() string) (Request, error) {
	if err := checkLimits(msg); err != nil {
		return nil, err
	}
	switch m := msg.(type) {
	case *kmsg.OffsetCommitRequest:
		return newOffsetCommit(m), nil
	case *kmsg.TxnOffsetCommitRequest:
		return newTxnOffsetCommit(m), nil
	case *kmsg.HeartbeatRequest:
		return newHeartbeat(m), nil
	case *kmsg.ConsumerGroupHeartbeatRequest:
		return newConsumerHeartbeat(m, client, freshID), nil
	case *kmsg.ConsumerGroupDescribeRequest:
		return newConsumerDescribe(m), nil
	case *kmsg.StreamsGroupHeartbeatRequest:
		return newStreamsHeartbeat(m, client), nil
	case *kmsg.StreamsGroupDescribeRequest:
		return newStreamsDescribe(m, client), nil
	case *kmsg.StreamsGroupTopologyDescriptionUpdateRequest:
		return &DescriptionUpdate{m}, nil
	case *kmsg.OffsetFetchRequest:
		return newOffsetFetch(m, client), nil
	case *kmsg.JoinGroupRequest:
		return newJoinGroup(m, client, freshID()), nil
	case *kmsg.SyncGroupRequest:
		return newSyncGroup(m), nil
	case *kmsg.LeaveGroupRequest:
		return newLeaveGroup(m), nil
	case *kmsg.DescribeGroupsRequest:
		return newDescribeGroups(m, client), nil
	case *kmsg.ListGroupsRequest:
		return newListGroups(m), nil
	case *kmsg.DeleteGroupsRequest:
		return newDeleteGroups(m), nil
	case *kmsg.OffsetDeleteRequest:
		return newOffsetDelete(m), nil
	case FineCommit:
		return newCompactCommit(m), nil
	case FramedCommit:
		return newFramedCommit(m), nil
	}
	return nil, fmt.Errorf("protocol: %s (key %d) is not answered by the coordinator", kmsg.NameForKey(msg.Key()), msg.Key())
}

func millis(ms int32) time.Duration { return time.Duration(ms) * time.Millisecond }

// clone copies a nullable string away from the request's buffer.
func clone(s *string) *string {
	if s == nil {
		return nil
	}
	c := strings.Clone(*s)
	return &c
}

func cloneAll(in []string) []string {
	out := make([]string, len(in))
	for i, s := range in {
		out[i] = strings.Clone(s)
	}
	return out
}

func orNull(s string) *string {
	if s == "" {
		return nil
	}
	return new(s)
}

func orEmpty(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
