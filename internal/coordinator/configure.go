package coordinator

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group"
)

// Configure changes the group settings; see [group.Machine.Configure]. change must set all that an earlier one has, since only the last
// is repeated for a state that is loaded later.
func (l *Loop) Configure(change func(*group.Config)) {
	_ = l.call(func(time.Time) { // a closed loop needs none
		l.configure = change
		l.core.m.Configure(change)
	})
}
