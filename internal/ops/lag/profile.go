package lag

import (
	"context"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/lane/balance"
)

// maxProfileRecords bounds the records from which one profile is made.
const maxProfileRecords = 64 << 10

// Profiles samples logs from an offset each, and returns how their records are spread over the slots. A log of which nothing could be read
// is left out. The samples are those of the lag, so most are there already; further reads have a budget of their own.
func (m *Meter) Profiles(ctx context.Context, from map[fetch.Log]int64) map[fetch.Log]*balance.Profile {
	var g Group
	for log, offset := range from {
		t := g.topic(log.Topic)
		t.Positions = append(t.Positions, Position{ID: log.TopicID, Partition: log.Partition, Steps: []Step{{0, offset}}})
	}
	m.measure(ctx, []Group{g}, &m.profiles)
	profiles := make(map[fetch.Log]*balance.Profile, len(from))
	for log, offset := range from {
		if p := balance.NewProfile(m.sampled(log, offset)); p != nil {
			profiles[log] = p
		}
	}
	return profiles
}

// sampled returns the records of a log's samples from an offset on. Each sample is stretched over the gap after it.
func (m *Meter) sampled(log fetch.Log, from int64) (records []balance.Record, end int64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := m.logs[log]
	if l == nil {
		return nil, 0
	}
	samples := l.samples[l.after(from):]
	for i, s := range samples {
		first, next := max(from, s.first), s.next
		taken := s.records[s.search(first):]
		if limit := maxProfileRecords / len(samples); len(taken) > limit {
			taken, next = taken[:limit], taken[limit].offset
		}
		end = s.next
		if i+1 < len(samples) {
			end = samples[i+1].first
		}
		weight := float64(end-first) / float64(next-first)
		for _, r := range taken {
			if !r.aborted {
				records = append(records, balance.Record{Offset: first + int64(float64(r.offset-first)*weight), Slot: r.slot, Weight: float32(weight)})
			}
		}
	}
	return records, end
}
