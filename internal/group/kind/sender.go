package kind

import (
	"fmt"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// This file has the checks that ConsumerGroupHeartbeat and StreamsGroupHeartbeat share. The error messages are Kafka's.

// Refusal is the error of a heartbeat.
type Refusal struct {
	Code    image.Code
	Message string
}

// Refusef returns a refusal with a formatted message.
func Refusef(code image.Code, format string, args ...any) *Refusal {
	return &Refusal{code, fmt.Sprintf(format, args...)}
}

// Identity holds the fields by which a heartbeat names its sender.
type Identity struct {
	Group, MemberID string
	InstanceID      *string
	Epoch           int32
}

// Sender is the result of looking up the member id and instance id of a heartbeat.
type Sender struct {
	Known       bool   // the member id is that of a member of the heartbeat's protocol
	Owner       string // the member that has the instance id; "": none
	Replaceable bool   // Owner is away, or a classic member
}

// Check returns the refusal of a heartbeat whose ids do not fit the group, or nil. With rejoin, a static member may join again under its
// own member id.
func (s Sender) Check(h Identity, rejoin bool) *Refusal {
	switch {
	case h.Epoch == event.EpochJoin:
		if s.Owner == "" || s.Replaceable || s.Owner == h.MemberID && rejoin {
			return nil
		}
		return Refusef(image.UnreleasedInstanceID,
			"Static member %s with instance id %s cannot join the group because the instance id is owned by %s member.", h.MemberID, *h.InstanceID, s.Owner)
	case h.InstanceID != nil && s.Owner == "":
		return Refusef(image.UnknownMemberID, "Instance id %s is unknown.", *h.InstanceID)
	case h.InstanceID != nil && s.Owner != h.MemberID:
		return Refusef(image.FencedInstanceID, "Static member %s with instance id %s was fenced by member %s.", h.MemberID, *h.InstanceID, s.Owner)
	case !s.Known:
		return Refusef(image.UnknownMemberID, "Member %s is not a member of group %s.", h.MemberID, h.Group)
	}
	return nil
}

// Fenced refuses a heartbeat whose epoch is not the member's. groupType is "consumer" or "streams".
func Fenced(groupType string, sent, known int32) *Refusal {
	than := "smaller"
	if sent > known {
		than = "greater"
	}
	return Refusef(image.FencedMemberEpoch, "The %s group member has a %s member epoch (%d) than the one known by the group "+
		"coordinator (%d). The member must abandon all its partitions and rejoin.", groupType, than, sent, known)
}

// Full refuses a member because the group has its maximum size.
func Full(groupType string, maxSize int) *Refusal {
	return Refusef(image.GroupMaxSizeReached, "The %s group has reached its maximum capacity of %d members.", groupType, maxSize)
}

// ReportRefusal writes the notice of a refused heartbeat.
func (r *LeaderState) ReportRefusal(h Identity, refusal Refusal) {
	what := event.RequestRefused
	if refusal.Code == image.FencedMemberEpoch || refusal.Code == image.FencedInstanceID {
		what = event.MemberFenced
	}
	r.Notice(event.Notice{
		Kind: what, Group: h.Group, Generation: h.Epoch, Member: h.MemberID, Reason: "heartbeat: " + refusal.Code.String() + ": " + refusal.Message,
	})
}
