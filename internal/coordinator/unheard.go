package coordinator

import (
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// unheardGroups has the groups whose members may be gone, until one of them sends a request. A new leader gives each a full
// session, although it may have moved to Kafka long ago, and some clients stop without leaving. It is safe for concurrent use.
type unheardGroups struct{ names sync.Map }

func (u *unheardGroups) reset(st *image.State) {
	u.names.Clear()
	for _, im := range st.Groups() {
		if len(im.Members) > 0 {
			u.names.Store(im.Name, struct{}{})
		}
	}
}

func (u *unheardGroups) has(group string) bool {
	_, ok := u.names.Load(group)
	return ok
}

// note ignores LeaveGroup, by which tools also remove members that have stopped.
func (u *unheardGroups) note(group string, use Use, msg kmsg.Request) {
	if (use == ToResume || use == ToRejoin) && msg.Key() != int16(kmsg.LeaveGroup) && u.has(group) {
		u.names.Delete(group)
	}
}

// MarkUnheard makes a group [Loop.Unheard] until the next request of a member. It keeps the name, and does not block.
func (l *Loop) MarkUnheard(group string) { l.core.unheard.names.Store(group, struct{}{}) }

// Unheard reports whether a group had members at the last election or was marked, and no member has sent a request since. It is valid only on the
// leader, while adoption is on, and does not block.
func (l *Loop) Unheard(group string) bool { return l.core.unheard.has(group) }
