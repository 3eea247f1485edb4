package lag

import (
	"context"
	"slices"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/lane/balance"
	"github.com/coordinatord/coordinatord/internal/lane/order"
)

// maxProfileRecords bounds the records from which one profile is made.
const maxProfileRecords = 64 << 10

// Profiled is a log, and the rule that gives its records their slots.
type Profiled struct {
	fetch.Log
	Order order.Rule
}

// Profiles samples logs from an offset each, and returns how their records are spread over the slots. A log of which nothing could be read
// is left out. The samples are those of the lag, so most are there already; further reads have a budget of their own.
func (m *Meter) Profiles(ctx context.Context, from map[Profiled]int64) map[Profiled]*balance.Profile {
	var groups []Group // one for each rule
	for log, offset := range from {
		i := slices.IndexFunc(groups, func(g Group) bool { return g.Order == log.Order })
		if i < 0 {
			i, groups = len(groups), append(groups, Group{Order: log.Order})
		}
		t := groups[i].topic(log.Topic)
		t.Positions = append(t.Positions, Position{ID: log.TopicID, Partition: log.Partition, Steps: []Step{{0, offset}}})
	}
	m.measure(ctx, groups, &m.profiles)
	profiles := make(map[Profiled]*balance.Profile, len(from))
	for log, offset := range from {
		if p := balance.NewProfile(m.sampled(log, offset)); p != nil {
			profiles[log] = p
		}
	}
	return profiles
}

// sampled returns the records of a log's samples from an offset on. Each sample is stretched over the gap after it.
func (m *Meter) sampled(log Profiled, from int64) (records []balance.Record, end int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := m.logs[log.Log]
	if l == nil || log.Order.By == order.Header && !slices.Contains(l.headerRules, log.Order) {
		return nil, 0
	}
	samples := l.samples[l.after(from):]
	for i, s := range samples {
		first, next := max(from, s.first), s.next
		skipped := s.search(first)
		taken := s.records[skipped:]
		if limit := maxProfileRecords / len(samples); len(taken) > limit {
			taken, next = taken[:limit], taken[limit].offset
		}
		end = s.next
		if i+1 < len(samples) {
			end = samples[i+1].first
		}
		weight := float64(end-first) / float64(next-first)
		for j, r := range taken {
			if !r.aborted {
				slot := s.slot(skipped+j, log.Order)
				records = append(records, balance.Record{Offset: first + int64(float64(r.offset-first)*weight), Slot: slot, Weight: float32(weight)})
			}
		}
	}
	return records, end
}
