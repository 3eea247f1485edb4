package handover

import (
	"github.com/coordinatord/coordinatord/internal/home"
)

// After Kafka has returned from a copy of its disks, the members' positions are those of lost records. The group takes the steps of a
// return, whose write gives it Kafka's offsets once it is empty. It then stays on the daemon, like any group for which nobody waits at Kafka.

// mustRewind reports whether the members have to give up their partitions. The mirror rewinds an empty group by itself.
func (m *Machine) mustRewind() bool {
	return m.view.Restored && m.view.active() && !m.now.Before(m.retryAt)
}

func (m *Machine) rewind(*Result) Action {
	return m.enter(home.Returning, "Kafka was restored, so the group goes back to its offsets there")
}
