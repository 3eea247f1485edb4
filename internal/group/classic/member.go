package classic

import (
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// member is a member of a classic group.
type member struct {
	kind.Member
	assignment    []byte
	join          event.ReqID // the delayed JoinGroup; 0: none
	firstJoin     *event.Join // that request, if it has added the member
	joinVersion   int16
	fresh         bool  // added, and its first join not yet completed
	unsynced      bool  // has not sent SyncGroup in this generation
	suspended     bool  // may have suspended its tasks, and has yet to close them on a paused assignment
	durable       bool  // the image has it
	oldGeneration int32 // its generation before the group was converted; 0: the member has joined since
}

func (mb *member) delayed() bool { return mb.join != 0 || mb.Sync != 0 }

// stillUses reports whether a generation is the member's from before a conversion, which is valid until its next join.
func (mb *member) stillUses(generation int32) bool {
	return mb.oldGeneration > 0 && generation == mb.oldGeneration
}

// metadata returns the member's metadata for a protocol.
func (mb *member) metadata(protocol string) []byte {
	for i := range mb.Protocols {
		if mb.Protocols[i].Name == protocol {
			return mb.Protocols[i].Metadata
		}
	}
	return nil
}

// image returns the durable part of the member.
func (mb *member) image() image.MemberImage {
	return image.MemberImage{
		MemberID:         mb.ID,
		InstanceID:       mb.Instance,
		Client:           mb.Client,
		SessionTimeout:   kind.Milliseconds(mb.Session),
		RebalanceTimeout: kind.Milliseconds(mb.Rebalance),
		Protocols:        mb.Protocols,
		Assignment:       mb.assignment,
	}
}
