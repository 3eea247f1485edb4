package engines

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
)

// A delivery is a record that has reached an application. The records of each key have the values 1, 2, 3 and so on.
type delivery struct {
	partition int32 // of the input, as the application saw it; -1 for a record from a retry topic
	key       string
	number    int
	count     int    // of the key's records in the application's state; 0 without state
	diverted  bool   // to a dead-letter topic, which gives up the order
	instance  string // of the application; "" if it does not tell
}

// parseDelivery parses "PARTITION KEY NUMBER [COUNT]". Other text gives a delivery that counts as wrong.
func parseDelivery(text string) (d delivery) {
	if n, _ := fmt.Sscan(text, &d.partition, &d.key, &d.number, &d.count); n < 3 {
		return delivery{key: text}
	}
	return d
}

// A ledger has the records that an application is due, and those that it has had.
type ledger struct {
	mu         sync.Mutex
	written    map[string]int // the last number of each key
	skipped    map[string]int // the last number that is not due
	deliveries []delivery
}

func newLedger() *ledger { return &ledger{written: map[string]int{}, skipped: map[string]int{}} }

// next returns the number of a key's next record.
func (l *ledger) next(key string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.written[key]++
	return l.written[key]
}

// skip declares that the records so far are not due, and forgets their deliveries.
func (l *ledger) skip() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.skipped, l.deliveries = maps.Clone(l.written), nil
}

func (l *ledger) add(d delivery) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.deliveries = append(l.deliveries, d)
}

// since returns the deliveries after the first n.
func (l *ledger) since(n int) []delivery {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.deliveries[n:])
}

func (l *ledger) len() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.deliveries)
}

type tally struct {
	records    int // that are due
	lost       int
	repeated   int
	outOfOrder int // first deliveries after that of a later record of the key
	wrong      int // deliveries that are not due, such as aborted records, or whose count in the application's state is not their number
	partitions int // that the application has seen
}

func (l *ledger) tally() (t tally) {
	l.mu.Lock()
	defer l.mu.Unlock()
	type record struct {
		key    string
		number int
	}
	seen, highest, partitions := map[record]bool{}, map[string]int{}, map[int32]bool{}
	for _, d := range l.deliveries {
		if d.number <= l.skipped[d.key] || d.number > l.written[d.key] {
			t.wrong++
			continue
		}
		if d.count != 0 && d.count != d.number-l.skipped[d.key] {
			t.wrong++
		}
		switch {
		case seen[record{d.key, d.number}]:
			t.repeated++
		case d.diverted:
		case d.number < highest[d.key]:
			t.outOfOrder++
		default:
			highest[d.key], partitions[d.partition] = d.number, true
		}
		seen[record{d.key, d.number}] = true
	}
	for key, n := range l.written {
		t.records += n - l.skipped[key]
	}
	delete(partitions, -1)
	t.lost, t.partitions = t.records-len(seen), len(partitions)
	return t
}

func TestTally(t *testing.T) {
	for name, c := range map[string]struct {
		deliveries []string
		want       tally
	}{
		"complete":     {[]string{"0 k 1 1", "5 k 2 2", "5 k 3 3"}, tally{partitions: 2}},
		"lost":         {[]string{"0 k 1", "0 k 3"}, tally{lost: 1, partitions: 1}},
		"repeated":     {[]string{"0 k 1", "0 k 2", "0 k 1", "0 k 2", "0 k 3"}, tally{repeated: 2, partitions: 1}},
		"out of order": {[]string{"0 k 1", "0 k 3", "0 k 2"}, tally{outOfOrder: 1, partitions: 1}},
		"wrong state":  {[]string{"0 k 1 1", "0 k 2 1", "0 k 3 2"}, tally{wrong: 2, partitions: 1}},
		"not written":  {[]string{"0 k 4", "0 other 1", "0 k aborted"}, tally{lost: 3, wrong: 3}},
	} {
		l := newLedger()
		for range 3 {
			l.next("k")
		}
		for _, text := range c.deliveries {
			l.add(parseDelivery(text))
		}
		c.want.records = 3
		assert.Equal(t, c.want, l.tally(), name)
	}
}
