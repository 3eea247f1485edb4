package laneconfig

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/codec/topicname"
	"github.com/coordinatord/coordinatord/internal/lane/order"
)

// The configs of parked keys. Each must be the only one of its resource.
const (
	// ParkedKeys is read as [Keys], and set to a [KeyChange], both in JSON.
	ParkedKeys = "coordinatord.keys"
	// FindPrefix and a [KeyQuery] in JSON form the name of a read-only config, whose value is a list of [PartitionSlots].
	FindPrefix = "coordinatord.keys.find="
)

// ParkedGroups lists the groups that have parked keys.
type ParkedGroups struct {
	Keys map[string]int `json:"keys_by_group"`
}

// Keys lists parked keys of a group.
type Keys struct {
	Group  string      `json:"group"`
	Topics []string    `json:"topics,omitempty"` // that the group reads
	Keys   []ParkedKey `json:"keys"`             // by topic, partition and slot
	// Order is the rule that gives the group's records their slots. Absent: by key, and those without one are spread.
	Order order.Rule `json:"order,omitzero"`
	// ResumesAfter says that the group's consumers were last seen to begin one offset after the committed one.
	ResumesAfter bool `json:"resumes_after,omitempty"`
	// Spread bounds the processed records that come again if all partitions are read whole, with or without parked keys.
	Spread int64 `json:"spread,omitempty"`
	// Uneven has the partitions that add to Spread.
	Uneven []UnevenPartition `json:"uneven,omitempty"`
	// ParksLeft says for how many further keys each topic with a parked key has lane numbers, at most.
	ParksLeft map[string]int `json:"parks_left,omitempty"`
	// Skipped and Copied count the records of keys skip.
	Skipped int `json:"skipped,omitempty"`
	Copied  int `json:"copied,omitempty"`
}

// UnevenPartition is a real partition whose keys are committed at different offsets.
type UnevenPartition struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Lowest    int64  `json:"lowest"`  // of the keys that are not parked
	Highest   int64  `json:"highest"` // of all keys
}

// ParkedKey is a parked slot, as the commands and the HTTP API show it.
type ParkedKey struct {
	Topic      string    `json:"topic"`
	Partition  int32     `json:"partition"` // a real one
	Slot       uint32    `json:"slot"`
	SlotHex    string    `json:"slot_hex"`
	Cause      string    `json:"cause"` // operator, probe or joined
	Since      time.Time `json:"since"`
	Revoking   bool      `json:"revoking,omitempty"`   // a member still has the key
	Delivering bool      `json:"delivering,omitempty"` // a consumer is to get its records before one that is being skipped

	Committed int64 `json:"committed"`  // its records from this offset on wait
	Offset    int64 `json:"offset"`     // of the first of them; -1: there is none, or it is not known
	BadOffset int64 `json:"bad_offset"` // of the record that was named or blamed; -1: none
	// FirstOffset is that of the first waiting record when the key was parked without a named one, or a lower bound; absent: not known.
	FirstOffset *int64 `json:"first_offset,omitempty"`
	// Repeats bounds the processed records of other keys that come again if the partition is read whole.
	Repeats int64 `json:"repeats"`

	WaitingRecords  *int64 `json:"waiting_records,omitempty"` // absent: unknown
	Estimated       bool   `json:"estimated,omitempty"`
	ReadUncommitted bool   `json:"read_uncommitted,omitempty"` // aborted records wait too
	LostRecords     int64  `json:"lost_records"`               // Kafka has deleted at least so many while they waited
	// RetentionSeconds is the time until retention.ms lets Kafka delete the first waiting record; absent: never, or unknown.
	RetentionSeconds *float64 `json:"retention_seconds,omitempty"`
	RetentionNote    string   `json:"retention_note,omitempty"` // why that is absent, or the record may go sooner

	Retry *KeyRetry `json:"retry,omitempty"` // absent: the group has no policy for it

	// Keys are data; under a rule by a header they are its values. The daemon never sets these; the commands read them with the user's own login.
	Key      string `json:"key,omitempty"` // if it is UTF-8
	KeyHex   string `json:"key_hex,omitempty"`
	NullKey  bool   `json:"null_key,omitempty"`
	KeyError string `json:"key_error,omitempty"` // why the key is not known
}

// KeyRetry says what the policy for bad records does with a parked key.
type KeyRetry struct {
	// State is manual, scheduled, retrying or skipping. For a key that stays parked after its last retry it is exhausted, unproven, limit,
	// refused or copy_failed.
	State    string     `json:"state"`
	Failures int        `json:"failures"`           // of its first waiting record
	Retries  int        `json:"retries"`            // in the schedule
	Next     *time.Time `json:"next,omitempty"`     // it is not delivered before
	Withheld string     `json:"withheld,omitempty"` // why it stays parked after its last retry
}

// Repeats bounds the processed records that come again if the group's partitions are read whole.
func (l *Keys) Repeats() (sum int64) {
	var most int64 // in the present partition
	for i := range l.Keys {
		k := &l.Keys[i]
		if i > 0 && (l.Keys[i-1].Topic != k.Topic || l.Keys[i-1].Partition != k.Partition) {
			sum += most
			most = 0
		}
		most = max(most, k.Repeats)
	}
	return sum + most
}

// KeyOp is the operation of a [KeyChange].
type KeyOp string

// The operations.
const (
	Park    KeyOp = "park"
	Retry   KeyOp = "retry"
	Skip    KeyOp = "skip"
	Deliver KeyOp = "deliver"
	// Take prepares a park: it makes the daemon the home of the group. It has no other field, and is repeated until it succeeds.
	Take KeyOp = "take"
)

// KeyChange is an operator's change of one slot.
type KeyChange struct {
	Op        KeyOp    `json:"op"`
	Topic     string   `json:"topic,omitempty"`   // absent with Retry: all slots
	TopicID   [16]byte `json:"topic_id,omitzero"` // of the topic that the operator has read
	Partition int32    `json:"partition"`         // a real one
	Slot      uint32   `json:"slot"`
	OrderBy   string   `json:"order_by,omitempty"` // of the rule by which the slot was found; absent: key
	Offset    *int64   `json:"offset,omitempty"`   // Park: the record that the operator has named
	NoRetry   bool     `json:"no_retry,omitempty"` // Park: the policy for bad records leaves the key alone
	// Skip drops the slot's records below To, if it is committed at From or later.
	From int64 `json:"from,omitempty"`
	To   int64 `json:"to,omitempty"`
	// Deliver gives a consumer the records below To for so many milliseconds. 0 ends that.
	Millis int64 `json:"millis,omitempty"`
}

// ParseKeyChange parses and validates a value of [ParkedKeys].
func ParseKeyChange(text string) (c KeyChange, err error) {
	d := json.NewDecoder(strings.NewReader(text))
	d.DisallowUnknownFields() // a misspelt topic would retry all keys
	if err := d.Decode(&c); err != nil {
		return c, fmt.Errorf("cannot parse the change: %.200s", err.Error())
	}
	switch {
	case c == KeyChange{Op: Take}:
	case c.Op != Park && c.Op != Retry && c.Op != Skip && c.Op != Deliver:
		return c, errors.New("op must be park, retry, skip or deliver")
	case !topicname.Legal(c.Topic) && c != KeyChange{Op: Retry}:
		return c, fmt.Errorf("%.250q is not a legal topic name", c.Topic)
	case c.Partition < 0 || c.Offset != nil && *c.Offset < 0:
		return c, errors.New("partition and offset must not be negative")
	case c.NoRetry && c.Op != Park:
		return c, errors.New("no_retry needs the op park")
	case c.Millis < 0 || c.Millis > math.MaxInt64/int64(time.Millisecond):
		return c, errors.New("millis is out of range")
	case c.Op == Skip && c.To <= max(c.From, 0):
		return c, errors.New("a skip must name at least one offset")
	}
	return c, nil
}

// KeyQuery asks for the real partition behind a number that a client has printed or, without one, for those that have a key.
type KeyQuery struct {
	Topic  string     `json:"topic"`
	Number *int32     `json:"number,omitempty"`
	Key    []byte     `json:"key,omitempty"`
	Order  order.Rule `json:"order,omitzero"` // under a rule by a header, Key is its value
}

// PartitionSlots is the slots from Lo to Hi, inclusive, of a real partition.
type PartitionSlots struct {
	Partition int32  `json:"partition"`
	Lo        uint32 `json:"lo"`
	Hi        uint32 `json:"hi"`
}

// KeyError refuses a request about keys, or about a pause. Nothing has been changed.
type KeyError struct {
	Code    int16  `json:"code"` // one of Kafka's
	Message string `json:"message"`
}

func (e *KeyError) Error() string { return e.Message }
