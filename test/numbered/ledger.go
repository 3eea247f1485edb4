// Package numbered judges the output of an application that shows no offsets, by the numbers that the records of each key carry.
package numbered

import (
	"fmt"
	"maps"
	"slices"
	"sync"
)

// A Delivery is a record that has reached an application or its output.
type Delivery struct {
	Partition int32 // of the input, as the application saw it; -1: another topic
	Key       string
	Number    int    // from [Ledger.Next]
	Count     int    // of the key's records in the application's state; 0 without state
	Diverted  bool   // to a dead-letter topic, which gives up the order
	Instance  string // of the application; may be empty
}

// A Tally sums up a [Ledger].
type Tally struct {
	Records    int // that are due
	Lost       int // due, and not delivered so far
	Repeated   int
	OutOfOrder int // first deliveries after that of a later record of the key
	Wrong      int // deliveries that are not due, such as aborted records, or have a wrong count
	Partitions int // from which first deliveries came in order
}

// A Ledger judges deliveries as they arrive. It needs no offsets or times: the records of each key carry the numbers 1, 2, 3 and so on.
// It is safe for concurrent use.
type Ledger struct {
	mu         sync.Mutex
	written    map[string]int // the last number of each key
	skipped    map[string]int // the last number that is not due
	highest    map[string]int // delivered and not diverted; skipped <= highest <= written
	seen       map[record]bool
	partitions map[int32]bool
	deliveries []Delivery
	tally      Tally // without Lost and Partitions, which follow from the maps
}

type record struct {
	key    string
	number int
}

// NewLedger returns a ledger in which no record is due.
func NewLedger() *Ledger {
	l := &Ledger{written: map[string]int{}}
	l.Skip()
	return l
}

// Next makes a further record of a key due, and returns its number. Call it before writing the record.
func (l *Ledger) Next(key string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tally.Records++
	l.written[key]++
	return l.written[key]
}

// Skip declares that the records so far are not due, and forgets their deliveries.
func (l *Ledger) Skip() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.skipped = maps.Clone(l.written)
	l.highest = maps.Clone(l.written)
	l.seen = map[record]bool{}
	l.partitions = map[int32]bool{}
	l.deliveries = nil
	l.tally = Tally{}
}

// Add counts a delivery. It returns an error unless that is the next record of its key, with the right count. A caller that allows
// repeats or diverted records ignores the error and reads the tally.
func (l *Ledger) Add(d Delivery) (err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.deliveries = append(l.deliveries, d)
	if d.Number <= l.skipped[d.Key] || d.Number > l.written[d.Key] {
		l.tally.Wrong++
		return fmt.Errorf("key %s: record %d is not in the input", d.Key, d.Number)
	}
	if want := d.Number - l.skipped[d.Key]; d.Count != 0 && d.Count != want {
		l.tally.Wrong++
		err = fmt.Errorf("key %s: got the count %d, want %d", d.Key, d.Count, want)
	}
	if want := l.highest[d.Key] + 1; d.Number != want {
		err = fmt.Errorf("key %s: got record %d, want %d", d.Key, d.Number, want)
	}
	switch {
	case l.seen[record{d.Key, d.Number}]:
		l.tally.Repeated++
	case d.Diverted:
	case d.Number < l.highest[d.Key]:
		l.tally.OutOfOrder++
	default:
		l.highest[d.Key] = d.Number
		if d.Partition >= 0 {
			l.partitions[d.Partition] = true
		}
	}
	l.seen[record{d.Key, d.Number}] = true
	return err
}

// Has reports whether a record was delivered.
func (l *Ledger) Has(key string, number int) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.seen[record{key, number}]
}

// Len returns the number of deliveries.
func (l *Ledger) Len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.deliveries)
}

// Since returns the deliveries after the first n, where n <= Len.
func (l *Ledger) Since(n int) []Delivery {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.deliveries[n:])
}

// Tally returns the sums since the last Skip.
func (l *Ledger) Tally() Tally {
	l.mu.Lock()
	defer l.mu.Unlock()
	t := l.tally
	t.Lost = t.Records - len(l.seen)
	t.Partitions = len(l.partitions)
	return t
}

// ExactlyOnce returns an error unless each record that is due was delivered once, in the order of its key, and no other.
func (l *Ledger) ExactlyOnce() error {
	if t := l.Tally(); t.Lost+t.Repeated+t.OutOfOrder+t.Wrong > 0 {
		return fmt.Errorf("of %d records %d are lost, %d repeated, %d out of order and %d wrong", t.Records, t.Lost, t.Repeated, t.OutOfOrder, t.Wrong)
	}
	return nil
}
