// Package home has the replicated record that says which side coordinates a group: Kafka or the daemon (ADR 37). Package handover decides
// when it changes.
package home

import "github.com/coordinatord/coordinatord/internal/plant"

// Phase says which side coordinates a group, and whether a hand-over is under way. The values are stored.
type Phase uint8

// The phases. A group without a record has None.
const (
	None       Phase = iota
	OnKafka          // requests pass through
	TakingOver       // likewise, but members revoke, and none may join
	Guarded          // the daemon coordinates, and the guard member holds Kafka's group
	Returning        // likewise, but members revoke, and none may join
	Unguarded        // the daemon coordinates a group that is empty, or has no guard member at present
)

var phaseNames = [...]string{"none", "kafka", "taking-over", "guarded", "returning", "unguarded"}

// Valid reports whether p is one of the constants.
func (p Phase) Valid() bool { return int(p) < len(phaseNames) }

func (p Phase) String() string { return phaseNames[p] }

// AtKafka reports whether the home is Kafka.
func (p Phase) AtKafka() bool { return p == OnKafka || p == TakingOver }

// Revokes reports whether members must give up their partitions.
func (p Phase) Revokes() bool { return p == TakingOver || p == Returning }

// HasGuard reports whether the home is the daemon, and a guard member is taken to hold Kafka's group.
func (p Phase) HasGuard() bool { return p == Guarded || p == Returning }

// Grants reports whether the daemon may give a member its first partitions. held is that of [Guard], and unguarded says that
// the group needs no guard member, or waits for none.
func (p Phase) Grants(held, unguarded bool) bool {
	return p == Guarded || p == Returning && held || (p == None || p == Unguarded) && (unguarded || plant.StartBeforeGuard)
}

// Record is the replicated home of a group.
type Record struct {
	Phase Phase
	// Epoch grows with each record. It is at least the time in Unix milliseconds, so none recurs after a drop or a restore.
	Epoch uint64
	// Since is when members began to come through the daemons to the present home, in Unix milliseconds.
	Since int64
	// FromKafka says that the group has run on Kafka, and so is guarded and mirrored whatever --mirror-offsets says.
	FromKafka bool
	Spec      Spec // of the members when the phase began
	// Mark tells the group's guard members from those of other installations; 0: they have none, as in v0.4.0.
	Mark uint64 `json:",omitzero"`
}

// Spec sums up the members of a group. Its slices have no repeats, and are never changed.
type Spec struct {
	Consumer  bool     // they use the consumer protocol (KIP-848)
	Assignors []string // by preference
	Topics    []string
	ClientIDs []string // empty: there are no members
}

// Successor returns the record that replaces r at a time in Unix milliseconds.
func (r Record) Successor(phase Phase, now int64) Record {
	if r.Phase.AtKafka() != phase.AtKafka() || r.Phase == None || r.Phase == Unguarded {
		r.Since = now
	}
	r.Phase = phase
	r.Epoch = max(r.Epoch+1, uint64(now))
	r.FromKafka = r.FromKafka || phase.AtKafka()
	return r
}
