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
	OnKafka bool `json:"on_kafka"`
	// CheckedOnKafka says that the findings are those of Kafka's group, which may be stopped.
	CheckedOnKafka bool `json:"checked_on_kafka,omitempty"`
	// Samples has one entry for each topic with records, unless the group has no order.
	Samples []Sample `json:"samples,omitempty"`
	// Unseen has the facts that this check could not find out, and then the [Habits].
	Unseen []string `json:"unseen"`
}

// Sample counts some of the newest records of a topic.
type Sample struct {
	Topic   string `json:"topic"`
	Records int    `json:"records"`
	Lacking int    `json:"lacking"` // those without a key, or without the header by which the group is ordered
}

// Habits are those that lanes break, and that no request shows. An operator has to vouch that the application has none.
var Habits = []string{
	"It needs order between records with different keys. Lanes keep the order of each key, or of each value of a header (use --order-by).",
	"It uses a record's partition number for state, deduplication or file names (take a view), or to produce (use --dead-letter-topic).",
	"It stores its offsets outside Kafka (use --no-merge, or a view if its commits can run ahead of them).",
	"It pauses its partitions, and ignores its polls or resumes only some: lanes come unpaused, at any backlog (use --no-balance --no-merge).",
}
