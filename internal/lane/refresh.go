package lane

import "time"

// Refresh says when a client library learns that its partition count has risen. A greater value is slower. Daemons exchange the numbers.
type Refresh uint8

// The ways to refresh Metadata.
const (
	RefreshUnknown Refresh = iota
	// RefreshOnDemand is when it rejoins, or is assigned a number that it does not know.
	RefreshOnDemand
	// RefreshThrottled is on demand, but not within five seconds of the last time, as in franz-go.
	RefreshThrottled
	// RefreshOnExpiry is when its cache is five seconds old. Until then an unknown number may crash it, as it does @platformatic/kafka.
	RefreshOnExpiry
)

const (
	refreshThrottle = 3 * time.Second // the heartbeats of the hand-over take the rest
	refreshExpiry   = 6 * time.Second // with a second for a response in flight
)

// ReadyAt returns the time from which a member may be given the numbers that its client has been shown since shownAt. All times are on one clock.
func (r Refresh) ReadyAt(shownAt, joinedAt time.Duration) time.Duration {
	switch r {
	case RefreshOnDemand:
		return shownAt
	case RefreshThrottled: // its last refresh was probably the one at its start
		return min(shownAt, joinedAt) + refreshThrottle
	case RefreshUnknown, RefreshOnExpiry:
	}
	return shownAt + refreshExpiry
}

// CoordinatorID is reported as the group leader of a range group, in which the coordinator assigns. No client mistakes itself for the
// leader: it is no member's id, and does not begin with an instance id and a dash.
const CoordinatorID = "(coordinator)"
