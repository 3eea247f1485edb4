package httpapi

import "time"

// Scaling is the state of a Kafka Streams application that is scaled in place.
type Scaling struct {
	Phase   string    `json:"phase"` // open, copying, warming, draining, cut, copied or shown; lost after a restore
	Since   time.Time `json:"since,omitzero"`
	Factor  int32     `json:"factor"` // tasks for each real partition
	Target  int32     `json:"target"` // the factor after the scaling
	Paused  bool      `json:"paused"`
	Stopped bool      `json:"stopped"`        // the application is down until an operator acts
	Note    string    `json:"note,omitempty"` // for people
	// Unchecked says what a release has added that nothing has checked, and which command does; for people.
	Unchecked string `json:"unchecked,omitempty"`
	// Kept are the sources and repartition topics whose sub-topologies keep their tasks.
	Kept []string `json:"kept,omitempty"`
}
