package protocol

// SyncGroup, key 14.
//
//	v0  group, generation, member id, the leader's assignments
//	v1  throttle time in the response
//	v2  throttling after the response
//	v3  group instance id (KIP-345)
//	v4  flexible
//	v5  protocol type and name, in the request and in the response (null on an error)

import (
	"bytes"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

type syncGroup struct {
	version int16
	ev      event.Sync
}

func newSyncGroup(msg *kmsg.SyncGroupRequest) *syncGroup {
	ev := event.Sync{
		Version:      msg.Version,
		Group:        strings.Clone(msg.Group),
		MemberID:     strings.Clone(msg.MemberID),
		InstanceID:   clone(msg.InstanceID),
		Generation:   msg.Generation,
		ProtocolType: clone(msg.ProtocolType),
		ProtocolName: clone(msg.Protocol),
	}
	if len(msg.GroupAssignment) > 0 {
		ev.Assignments = make([]image.Assignment, len(msg.GroupAssignment))
	}
	for i, a := range msg.GroupAssignment {
		ev.Assignments[i] = image.Assignment{MemberID: strings.Clone(a.MemberID), Bytes: bytes.Clone(a.MemberAssignment)}
	}
	return &syncGroup{version: msg.Version, ev: ev}
}

func (s *syncGroup) Event(id event.ReqID) event.Event {
	s.ev.Req = id
	return s.ev
}

func (s *syncGroup) Answer(res event.Result) kmsg.Response {
	r := res.(event.SyncResult)
	resp := kmsg.NewPtrSyncGroupResponse()
	resp.Version = s.version
	resp.ErrorCode = int16(r.Code)
	resp.ProtocolType = r.ProtocolType
	resp.Protocol = r.ProtocolName
	resp.MemberAssignment = r.Assignment
	if r.Shared != nil && r.Code == image.None {
		b, err := assignmentBytes(r.Shared)
		if err != nil {
			return s.Fail(image.UnknownServerError)
		}
		resp.MemberAssignment = b
	}
	return resp
}

func (s *syncGroup) Fail(code image.Code) kmsg.Response {
	return s.Answer(event.SyncResult{Code: code})
}
