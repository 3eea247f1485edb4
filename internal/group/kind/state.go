package kind

import "github.com/coordinatord/coordinatord/internal/group/image"

// State is the state of a group as the leader sees it (KIP-62, Kafka's ClassicGroupState).
//
//	        first join                all joined, committed
//	Empty ─────────────▶ Preparing ─────────────────────────▶ Completing
//	  ▲                   │  ▲  ▲                               │    │ leader's sync, committed
//	  └───────────────────┘  │  └───────────────────────────────┘    ▼
//	   no one joined         └────────────────────────────────── Stable
//
// Kafka's Dead is not a state here: a deleted group is not found.
type State uint8

// The states.
const (
	StateEmpty State = iota
	StatePreparing
	StateCompleting
	StateStable
	StateAssigning   // consumer and streams groups only: the target assignment is older than the group epoch
	StateReconciling // consumer and streams groups only: a member has not reached its target assignment
	StateNotReady    // streams groups only: the topology does not fit its topics
)

// StateCount is the number of states.
const StateCount = int(StateNotReady) + 1

// StateDead is the state that DescribeGroups reports for a missing group.
const StateDead = "Dead"

// String returns the name that the state has on the wire.
func (s State) String() string {
	switch s {
	case StateEmpty:
		return "Empty"
	case StatePreparing:
		return "PreparingRebalance"
	case StateCompleting:
		return "CompletingRebalance"
	case StateStable:
		return "Stable"
	case StateAssigning:
		return "Assigning"
	case StateReconciling:
		return "Reconciling"
	case StateNotReady:
		return "NotReady"
	default:
		return "Unknown"
	}
}

// MayFollow reports whether a classic group may go from the state before to s.
func (s State) MayFollow(before State) bool {
	switch s {
	case StateEmpty, StateCompleting:
		return before == StatePreparing
	case StatePreparing:
		return before == StateEmpty || before == StateCompleting || before == StateStable
	case StateStable:
		return before == StateCompleting
	case StateAssigning, StateReconciling, StateNotReady: // not states of classic groups
	}
	return false
}

// StateOf returns the state in which a new leader loads a group of this stored phase.
func StateOf(p image.Phase) State {
	switch p {
	case image.PhaseCompleting:
		return StateCompleting
	case image.PhaseStable:
		return StateStable
	case image.PhaseEmpty:
		return StateEmpty
	default:
		return StateEmpty
	}
}
