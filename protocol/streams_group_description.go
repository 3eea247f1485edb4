package protocol

// StreamsGroupTopologyDescriptionUpdate, key 93 (KIP-1331).
//
//	v0  flexible

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// DescriptionUpdate is a StreamsGroupTopologyDescriptionUpdate request. The machine does not see it: a description changes no group.
type DescriptionUpdate struct {
	Msg *kmsg.StreamsGroupTopologyDescriptionUpdateRequest
}

// Event implements [Request].
func (*DescriptionUpdate) Event(event.ReqID) event.Event { return nil }

// Answer implements [Request].
func (u *DescriptionUpdate) Answer(event.Result) kmsg.Response { return u.Fail(image.None) }

// Fail implements [Request].
func (u *DescriptionUpdate) Fail(code image.Code) kmsg.Response {
	return &kmsg.StreamsGroupTopologyDescriptionUpdateResponse{Version: u.Msg.Version, ErrorCode: int16(code)}
}
