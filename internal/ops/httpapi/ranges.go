package httpapi

import "time"

// RangeGroup is the state of a group whose workers share partitions by key ranges.
type RangeGroup struct {
	Epoch      uint64           `json:"epoch"`
	Workers    []Worker         `json:"workers"`
	Partitions []RangePartition `json:"partitions"` // by topic and partition
	// ReadAmplification is how many members read a partition on average, each of them all of it, once for all its workers.
	ReadAmplification float64 `json:"read_amplification"`
	// Notes say why more members would not end a backlog sooner.
	Notes []string `json:"notes,omitempty"`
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
	// LowWatermark is the committed offset as a plain client sees it; High is the highest offset of the frontier.
	LowWatermark int64          `json:"low_watermark"`
	High         int64          `json:"high"`
	LowSince     *time.Time     `json:"low_since,omitempty"` // when the low watermark last moved
	LogStart     *int64         `json:"log_start,omitempty"` // absent: not known
	LogEnd       *int64         `json:"log_end,omitempty"`
	Lag          *int64         `json:"lag,omitempty"`
	Frontier     []Step         `json:"frontier"`
	Ranges       []Range        `json:"ranges"`
	Workers      []WorkerOffset `json:"workers"` // those that hold a range of it
	RecordLag
}

// Step is the offset up to which the slots from Lo to the next step are processed.
type Step struct {
	Lo          uint32 `json:"lo"`
	Offset      int64  `json:"offset"`
	LeaderEpoch int32  `json:"leader_epoch"` // -1: none
}

// Range is the owner and the state of the slots from Lo to Hi, inclusive.
type Range struct {
	Lo       uint32     `json:"lo"`
	Hi       uint32     `json:"hi"`
	Worker   string     `json:"worker,omitempty"`
	MemberID string     `json:"member_id,omitempty"`
	Plain    bool       `json:"plain,omitempty"`
	Lease    uint64     `json:"lease,omitempty"`
	State    string     `json:"state"` // free, owned, draining, returning
	Since    *time.Time `json:"since,omitempty"`
	Until    *int64     `json:"until,omitempty"` // while draining: the offset up to which the worker continues
	Offset   int64      `json:"offset"`          // the lowest offset of the frontier in the range
	Target   string     `json:"target,omitempty"`
	Reason   string     `json:"reason,omitempty"` // why it is waiting

	Lane    int32 `json:"lane,omitempty"`     // the partition number that its member sees; absent: the range is no lane
	DelayMs int64 `json:"delay_ms,omitempty"` // of a lane: the age of its oldest unprocessed record at its member's last commit

	RecordLag
}

// WorkerOffset is a worker's progress in a partition: all of its ranges there are processed up to the offset.
type WorkerOffset struct {
	Worker   string `json:"worker"`
	MemberID string `json:"member_id"`
	Offset   int64  `json:"offset"`
	Lag      *int64 `json:"lag,omitempty"`
	RecordLag
}

// KeyQuery is a request for the owner of a key.
type KeyQuery struct {
	Group, Topic string
	Key          []byte // not nil
	Partition    int32  // or the number of a lane; -1: search for the key
}

// Key is the response to GET /v1/groups/{group}/key.
type Key struct {
	Group       string `json:"group"`
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	PartitionBy string `json:"partition_by"`     // "given"; "murmur2": as the Java client's default partitioner; "records": found elsewhere
	Header      string `json:"header,omitempty"` // the group orders by this header, so the key was taken for its value
	Slot        uint32 `json:"slot"`
	SlotHex     string `json:"slot_hex"`
	// Range is the range that contains the slot. In a classic group it is the whole partition.
	Range    Range  `json:"range"`
	Frontier int64  `json:"frontier"` // each record of the slot below it is processed; -1: nothing is committed
	LogEnd   *int64 `json:"log_end,omitempty"`
	Lag      *int64 `json:"lag,omitempty"` // the slot's lag, in offsets of the partition
	Shared   bool   `json:"shared"`
	Parked   bool   `json:"parked,omitempty"`

	// The outcome of the search for the key's partition.
	FoundAt  *int64  `json:"found_at,omitempty"`  // offset of a record with the key
	AlsoIn   []int32 `json:"also_in,omitempty"`   // other partitions in which the search met the key
	NotFound string  `json:"not_found,omitempty"` // why Partition is only a guess
}
