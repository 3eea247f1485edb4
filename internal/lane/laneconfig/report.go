package laneconfig

import "github.com/coordinatord/coordinatord/internal/lane"

// Finding is a [lane.Finding] as the commands and the HTTP API show it.
type Finding struct {
	Kind   lane.FindingKind `json:"kind"`
	Cause  lane.Cause       `json:"cause"`
	Topic  string           `json:"topic,omitempty"`     // absent: all topics of the group
	Member string           `json:"member_id,omitempty"` // absent: all members
	Text   string           `json:"text"`                // also one of the group's notes
}

// Report is the result of a check of one group, which need not have lanes, or exist.
type Report struct {
	Group
	Exists bool `json:"exists"` // at the daemon
	// OnKafka says that the group has no members here, and some at Kafka's own coordinator. It is false if Kafka does not tell.
	OnKafka bool     `json:"on_kafka"`
	Unseen  []string `json:"unseen"` // see [Unseen]
}

// Unseen are the habits that lanes break, and that no request shows before a split.
var Unseen = []string{
	"state, deduplication or file names keyed by partition: take a view",
	"offsets stored outside Kafka: use --no-merge, or a view if commits can run ahead of them",
	"a seek at the first assignment of each partition: take a view",
	"a pause that outlives an assignment: use --no-merge",
}
