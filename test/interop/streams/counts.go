package streams

import (
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A count is one record of a topic of counts.
type count struct {
	key string
	n   int64
	at  time.Time
}

// countsOf decodes what an application has written.
func countsOf(records []*kgo.Record) ([]count, error) {
	counts := make([]count, 0, len(records))
	for _, r := range records {
		if len(r.Value) != 8 {
			return nil, fmt.Errorf("%s has a value of %d bytes, which is no count", r.Topic, len(r.Value))
		}
		counts = append(counts, count{string(r.Key), int64(binary.BigEndian.Uint64(r.Value)), r.Timestamp})
	}
	return counts, nil
}

// wrong says which customers have another last count than they have orders.
func (o Orders) wrong(counts []count) (wrong []string) {
	counted, orders := map[string]int64{}, map[string]int64{}
	for _, c := range counts {
		counted[c.key] = c.n
	}
	for _, customer := range o {
		orders[customer]++
	}
	for customer, n := range orders {
		if counted[customer] != n {
			wrong = append(wrong, fmt.Sprintf("%s has %d orders, and %d were counted", customer, n, counted[customer]))
		}
	}
	for customer, n := range counted {
		if orders[customer] == 0 {
			wrong = append(wrong, fmt.Sprintf("%s has no orders, and %d were counted", customer, n))
		}
	}
	slices.Sort(wrong)
	return wrong
}

// pace returns how many orders were counted a second while each of so many partitions had some left.
func pace(counts []count, partitions int) float64 {
	first, last := make([]time.Time, partitions), make([]time.Time, partitions)
	for _, c := range counts {
		p := partitionOf(c.key, partitions)
		if first[p].IsZero() {
			first[p] = c.at
		}
		last[p] = c.at
	}
	begin, end := first[0], last[0]
	for p := range partitions {
		if first[p].After(begin) {
			begin = first[p]
		}
		if last[p].Before(end) {
			end = last[p]
		}
	}
	n := 0
	for _, c := range counts {
		if c.at.After(begin) && !c.at.After(end) {
			n++
		}
	}
	if n == 0 {
		return 0
	}
	return float64(n) / end.Sub(begin).Seconds()
}
