package coordinator

import (
	"sync"

	"github.com/coordinatord/coordinatord/group/image"
)

// unheardGroups has the groups that had members when the term began, until one of them sends a request. A new leader gives each a full
// session, although it may have moved to Kafka long ago. It is safe for concurrent use.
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

func (u *unheardGroups) note(group string, use Use) {
	if (use == ToResume || use == ToRejoin) && u.has(group) {
		u.names.Delete(group)
	}
}

// Unheard reports whether a group had members at the last election, and no member has sent a request since. It is valid only on the
// leader, while adoption is on, and does not block.
func (l *Loop) Unheard(group string) bool { return l.core.unheard.has(group) }
