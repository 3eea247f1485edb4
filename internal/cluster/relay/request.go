package relay

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/protocol"
	"github.com/coordinatord/coordinatord/wire"
)

// joinWithID is the version of JoinGroup from which on a new member is only given an id by its first one (KIP-394).
const joinWithID = 4

// request is a client's request in a router, until it is answered. The stream's lock guards the fields, except sequence and
// written, which belong to the link.
type request struct {
	stream *stream
	client *wire.Request
	number uint64    // in the order of the stream
	since  time.Time // when it arrived, or was declined by a leader that had parked it

	before, after *request // in the stream's list

	waiting bool // it is to be sent
	again   bool // it was sent before
	done    bool // the client has a response, although the request is still in flight

	sequence uint64
	written  bool // the link has begun to write it
	encoded  wire.Encoded
}

// commits reports whether the request is an OffsetCommit: the only pipelined request whose order matters.
func (q *request) commits() bool { return q.client.Msg.Key() == int16(kmsg.OffsetCommit) }

// parks reports whether the leader may hold the request until other members have sent theirs.
func (q *request) parks() bool { return parks(q.client.Msg.Key()) }

// moves reports whether refusing the request sends its member to another daemon without loss.
func (q *request) moves() bool {
	switch h := q.client.Msg.(type) {
	case *kmsg.ConsumerGroupHeartbeatRequest:
		return h.MemberEpoch >= 0 // a member that leaves does not try again
	case *kmsg.StreamsGroupHeartbeatRequest:
		return h.MemberEpoch >= 0
	}
	return q.parks() || q.client.Msg.Key() == int16(kmsg.Heartbeat)
}

func parks(key int16) bool { return key == int16(kmsg.JoinGroup) || key == int16(kmsg.SyncGroup) }

// repeatable reports whether the request may be sent to the next leader although the last one may have served it. A commit may not: it
// could undo a later commit of another member. Nor may a ConsumerGroupHeartbeat: its epoch may have passed, or its response may have had
// an assignment. After NOT_COORDINATOR clients send a full heartbeat, which recovers both. The same holds for a
// StreamsGroupHeartbeat, whose client then reports its tasks.
func (q *request) repeatable() bool {
	switch kmsg.Key(q.client.Msg.Key()) { //nolint:exhaustive // everything else is not.
	case kmsg.Heartbeat, kmsg.SyncGroup, kmsg.OffsetFetch, kmsg.DescribeGroups, kmsg.ConsumerGroupDescribe, kmsg.StreamsGroupDescribe, kmsg.ListGroups:
		return true
	case kmsg.JoinGroup:
		j, ok := q.client.Msg.(*kmsg.JoinGroupRequest)
		return ok && (j.MemberID != "" || j.InstanceID != nil || j.Version >= joinWithID)
	}
	return false
}

// refuse responds with an error that the client retries.
func (q *request) refuse() {
	resp, err := protocol.RefuseNotHere(q.client.Msg)
	if err != nil {
		resp = nil // the connection is closed, as the coordinator would do
	}
	q.client.Reply(resp)
}

// message returns the request for this node's coordinator. A repeated request is decoded anew, since the coordinator keeps parts
// of a message.
func (q *request) message() (kmsg.Request, error) {
	if !q.again {
		return q.client.Msg, nil
	}
	return wire.DecodeFine(q.client.Msg.Key(), q.client.Msg.GetVersion(), q.client.Body)
}

// appendTo implements frame.
func (q *request) appendTo(dst []byte) []byte {
	q.written = true
	return appendRequest(dst, q.stream.id, q.sequence, q.client)
}

// Reply implements coordinator.Replier.
func (q *request) Reply(resp kmsg.Response) { q.stream.responded(q, resp) }

// Decline implements coordinator.Decliner. The response is rebuilt if it is needed.
func (q *request) Decline(_ kmsg.Response, untouched bool) { q.stream.declined(q, untouched) }
