// Package rate limits the records that a group is served in a second, over all daemons (lanes enable --max-rate).
//
// For example, a group may have 600 records a second, and its members fetch through three daemons:
//
//  1. Each daemon has a [Bucket] with its *share* of the rate, say 200. A response of 20 records puts the bucket in debt for 100 ms, and
//     the next response waits until that is paid. Among the waiting [Reader]s, the one that was served least recently goes first.
//  2. In each [Round], each daemon tells the leader how much of its share it has used, in a [Demand]. The members of one daemon catch up, so
//     it asks for less.
//  3. The leader's [Ledger] lowers that share. Once the daemon has confirmed that, the two others get 300 each. Meanwhile they get
//     the records that it leaves unused, so the group loses little although the shares lag behind the demand.
//
// The invariants are:
//
//   - The shares that are out never add up to more than the rate. A share lasts for a [Lease], which the daemon counts from its request and
//     the leader from its response. A new leader raises none until it has heard of all, or the old ones have run out.
//   - Nobody saves up a rate that it has not used: a bucket keeps that of a fifth of a second, and a connection none.
//   - A response has a tenth of a second's records, unless the bucket would otherwise go unused. It then has no more than the share brings
//     while its consumer works on one response.
//   - Only the share holds a reader back. Commits do not, since they cannot tell a consumer that hangs from one that commits rarely.
package rate

import "time"

const (
	// Round is the time between two demands of a daemon.
	Round = 250 * time.Millisecond
	// Lease is how long a daemon keeps its share without word from a leader. It covers an election, and is how long the share of a lost
	// daemon goes unused.
	Lease = 5 * time.Second
)

// Grant is the leader's response to a [Demand]. Daemons exchange it as JSON.
type Grant struct {
	Share float64 `json:"share,omitempty"`
	// Spare is the number of records that other daemons have just left unused, and that this one may serve in their place.
	Spare float64 `json:"spare,omitempty"`
}

// Demand is a daemon's account of one group in the last round, in records a second. Daemons exchange it as JSON.
type Demand struct {
	Group string  `json:"group"`
	Holds float64 `json:"holds,omitempty"` // its present share
	Used  float64 `json:"used,omitempty"`
	Wants float64 `json:"wants,omitempty"`
	// Waits says that it has used all of its share, and that a fetch has had to wait.
	Waits bool `json:"waits,omitempty"`
	// Readers counts the connections with records to fetch. Daemons that want more than there is get their shares by it.
	Readers int `json:"readers,omitempty"`
	// Shared is a client id of which two connections keep fetching the same partition or lane.
	Shared string `json:"shared,omitempty"`
}
