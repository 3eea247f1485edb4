package protocol

// Heartbeat, key 12.
//
//	v0  group, generation, member id
//	v1  throttle time in the response
//	v2  throttling after the response
//	v3  group instance id (KIP-345)
//	v4  flexible

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

type heartbeat struct {
	msg  *kmsg.HeartbeatRequest
	resp kmsg.HeartbeatResponse
}

func newHeartbeat(msg *kmsg.HeartbeatRequest) *heartbeat {
	h := &heartbeat{msg: msg}
	h.resp.Version = msg.Version
	return h
}

func (h *heartbeat) Event(id event.ReqID) event.Event {
	return event.Heartbeat{
		Req:        id,
		Group:      h.msg.Group,
		MemberID:   h.msg.MemberID,
		InstanceID: h.msg.InstanceID,
		Generation: h.msg.Generation,
	}
}

func (h *heartbeat) Answer(res event.Result) kmsg.Response {
	return h.Fail(res.(event.HeartbeatResult).Code)
}

func (h *heartbeat) Fail(code image.Code) kmsg.Response {
	h.resp.ErrorCode = int16(code)
	return &h.resp
}
