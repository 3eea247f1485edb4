package e2e

import (
	"github.com/coordinatord/coordinatord/internal/home/migrate"
	"github.com/coordinatord/coordinatord/internal/streams/mover"
)

// Warnings of the commands.
const (
	laneHabits     = "No request shows these habits, with which lanes lose or reorder records. Make sure that the application has none:"
	patternRisk    = "a pattern subscription that matches both the view and its topic reads every record twice"
	ownOffsetsRisk = "Readers that keep their own offsets, such as Flink and Spark, would skip records without an error"
)

// The types below are the parts of --output json that tests read, as a user's script would declare them.

// inspection is the output of inspect.
type inspection struct {
	NodeID   uint64 `json:"node_id"`
	LogStore string `json:"log_store"`
	Topics   []any
	Nodes    []struct {
		Bootstrap string
		Settings  map[string]string
	}
	Groups []struct {
		Members []inspectMember
		Offsets []struct{ Offset int64 }
		Shared  *inspectRangeGroup
	}
}

type inspectMember struct {
	MemberID string `json:"member_id"`
}

type inspectRangeGroup struct {
	Active     bool
	Epoch      uint64
	Workers    []inspectMember
	Partitions []struct {
		Steps  []inspectStep `json:"frontier"`
		Ranges []struct {
			Lo, Hi uint32
			Lease  uint64
		}
	}
}

type inspectStep struct {
	Lo          uint32
	Offset      int64
	LeaderEpoch int32 `json:"leader_epoch"`
}

// copyReport is the output of groups import and export.
type copyReport struct {
	Executed bool
	Groups   []migrate.Copied
}

// resetReport is the output of groups reset-offsets.
type resetReport struct {
	Executed bool
	Moves    []struct {
		Current *int64
		New     int64
		Repeats int64
	}
}

// scaleReport is the output of streams scale.
type scaleReport struct {
	Executed bool
	mover.Report
}

// relocationReport is the output of views move.
type relocationReport struct {
	Executed bool
	Inputs   []struct {
		From       string
		Partitions []struct {
			Partition int32
			New       *int64
		}
	}
	Topics     []applicationTopic
	ByTopology bool `json:"by_topology"`
}

type applicationTopic struct {
	Name, Copy string
	Partitions int32
	Records    int64
	Kind       mover.Kind
	Retention  any `json:"retention_ms"`
}
