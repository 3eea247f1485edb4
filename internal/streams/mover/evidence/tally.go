package evidence

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A Tally counts records, and describes the first.
type Tally struct {
	N     int64
	First string
}

// Add counts a record.
func (t *Tally) Add(r *kgo.Record) {
	t.N++
	switch {
	case t.N > 1:
	case r.Key == nil:
		t.First = fmt.Sprintf("the record at offset %d of partition %d", r.Offset, r.Partition)
	default:
		t.First = fmt.Sprintf("the key %.60q at offset %d of partition %d", r.Key, r.Offset, r.Partition)
	}
}

// Times are the lowest and highest timestamp, in milliseconds, of a partition's records, with their count.
type Times struct{ Records, Oldest, Newest int64 }

// Add notes the timestamp of a record.
func (t *Times) Add(timestamp int64) {
	if t.Records == 0 {
		t.Oldest, t.Newest = timestamp, timestamp
	}
	t.Records++
	t.Oldest = min(t.Oldest, timestamp)
	t.Newest = max(t.Newest, timestamp)
}
