package httpapi

// GroupHome says which side coordinates a group.
type GroupHome struct {
	Home string `json:"home,omitempty"`
	// Phase is taking-over, guarded, returning, unguarded, or one of the constants; absent: the group just runs at its home.
	Phase  string `json:"phase,omitempty"`
	Reason string `json:"home_reason,omitempty"` // for people
	// NeedsStop says, for people, why a guarded group returns to Kafka only once its members on the daemon have stopped.
	NeedsStop string `json:"needs_stop,omitempty"`
}

// The homes.
const (
	HomeDaemon = "daemon"
	HomeKafka  = "kafka"
)

// The phases that need an operator.
const (
	PhaseWaiting       = "waiting"        // joins and commits are refused
	PhaseBothSides     = "both-sides"     // members consume on the daemon and on Kafka
	PhaseMirrorStopped = "mirror-stopped" // Kafka's offsets do not follow the daemon's
)

// StateUnknown is the state of a group that cannot be read on Kafka.
const StateUnknown = "Unknown"
