package httpapi

import "time"

// RangeGroup is the state of a group whose workers share partitions by key ranges.
type RangeGroup struct {
	Epoch      uint64           `json:"epoch"`
	Workers    []Worker         `json:"workers"`
	Partitions []RangePartition `json:"partitions"` // by topic and partition
	// ReadAmplification is how many members read a partition on average, each of them all of it, once for all its workers.
	ReadAmplification float64 `json:"read_amplification"`
}

// Worker is one worker of a range group.
type Worker struct {
	Worker   string `json:"worker"` // "" for the one worker of a plain member
	MemberID string `json:"member_id"`
	Weight   uint32 `json:"weight"`
	Plain    bool   `json:"plain,omitempty"` // it knows no ranges and holds whole partitions
}

// RangePartition is one partition of a range group.
type RangePartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	// LowWatermark is what a plain client sees as committed; High is how far the keys are that are furthest.
	LowWatermark int64          `json:"low_watermark"`
	High         int64          `json:"high"`
	LowSince     *time.Time     `json:"low_since,omitempty"` // when the low watermark last moved
	LogStart     *int64         `json:"log_start,omitempty"` // absent: not known
	LogEnd       *int64         `json:"log_end,omitempty"`
	Lag          *int64         `json:"lag,omitempty"`
	Frontier     []Step         `json:"frontier"`
	Ranges       []Range        `json:"ranges"`
	Workers      []WorkerOffset `json:"workers"` // those that hold something of it
}

// Step is how far the slots are processed from Lo up to the next step.
type Step struct {
	Lo          uint32 `json:"lo"`
	Offset      int64  `json:"offset"`
	LeaderEpoch int32  `json:"leader_epoch"` // -1: none
}

// Range is who holds the slots from Lo to Hi, both included, and what goes on with them.
type Range struct {
	Lo       uint32     `json:"lo"`
	Hi       uint32     `json:"hi"`
	Worker   string     `json:"worker,omitempty"`
	MemberID string     `json:"member_id,omitempty"`
	Plain    bool       `json:"plain,omitempty"`
	Lease    uint64     `json:"lease,omitempty"`
	State    string     `json:"state"` // free, owned, draining, returning
	Since    *time.Time `json:"since,omitempty"`
	Until    *int64     `json:"until,omitempty"` // while draining: the offset up to which the worker goes on
	Offset   int64      `json:"offset"`          // the least of the frontier in it
	Target   string     `json:"target,omitempty"`
	Reason   string     `json:"reason,omitempty"` // what it waits for
}

// WorkerOffset is how far a worker is in a partition: all that it holds there is processed up to the offset.
type WorkerOffset struct {
	Worker   string `json:"worker"`
	MemberID string `json:"member_id"`
	Offset   int64  `json:"offset"`
	Lag      *int64 `json:"lag,omitempty"`
}

// KeyQuery asks where a key is.
type KeyQuery struct {
	Group, Topic string
	Key          []byte // not nil
	Partition    int32  // -1: search for the key
}

// Key is the answer of GET /v1/groups/{group}/key.
type Key struct {
	Group       string `json:"group"`
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	PartitionBy string `json:"partition_by"` // "given"; "murmur2": as the Java client's default partitioner; "records": found elsewhere
	Slot        uint32 `json:"slot"`
	SlotHex     string `json:"slot_hex"`
	// Range is who holds the slot. In a classic group it is all of the partition.
	Range    Range  `json:"range"`
	Frontier int64  `json:"frontier"` // each record of the slot below it is processed; -1: nothing is committed
	LogEnd   *int64 `json:"log_end,omitempty"`
	Lag      *int64 `json:"lag,omitempty"` // of the slot, in offsets of the partition
	Shared   bool   `json:"shared"`

	// The outcome of the search for the key's partition.
	FoundAt  *int64  `json:"found_at,omitempty"`  // offset of a record with the key
	AlsoIn   []int32 `json:"also_in,omitempty"`   // other partitions in which the search met the key
	NotFound string  `json:"not_found,omitempty"` // why Partition is only a guess
}
