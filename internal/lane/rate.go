package lane

import "slices"

// RateLimit is the [Options.MaxRate] of a group, as it concerns one client of its members. It is never changed. Daemons exchange it as JSON.
type RateLimit struct {
	Group string `json:"group"`
	Rate  int32  `json:"rate"`
	// Generation changes when a member joins.
	Generation int32 `json:"generation,omitempty"`
	// Held has the numbers of the partitions and lanes that the client's members hold, by topic and ascending.
	Held map[string][]int32 `json:"held,omitempty"`
	// Revoking has the topics of which they may still fetch further numbers, which they have been asked to give up.
	Revoking []string `json:"revoking,omitempty"`
}

// Holds reports whether a member with this client holds a partition or lane.
func (l *RateLimit) Holds(topic string, number int32) bool {
	_, held := slices.BinarySearch(l.Held[topic], number)
	return held
}

// RateUse is the leader's measurement of a group with a [Options.MaxRate].
type RateUse struct {
	// Served is the records that all daemons together have lately served in a second.
	Served float64 `json:"served_per_second"`
	// Reached says that the limit has lately held the group back.
	Reached bool `json:"reached"`
	// Committed is the records a second that the group commits, if it is served its limit and commits clearly fewer.
	Committed float64 `json:"committed_per_second,omitempty"`
	// SharedClientID is a client id under which another reader fetches what a member holds, and so takes from the group's rate.
	SharedClientID string `json:"shared_client_id,omitempty"`
}
