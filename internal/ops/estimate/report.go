package estimate

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/coordinatord/coordinatord/internal/lane/order"
)

// MaxConsumers bounds the size of a group in a report.
const MaxConsumers = 1024

const heaviestKeys = 10

// Report is the result of an estimate, and its JSON form. Shares are parts of all records, from 0 to 1.
type Report struct {
	Topic           string `json:"topic"`
	Partitions      int    `json:"partitions"`
	RetainedOffsets int64  `json:"retained_offsets"`
	SampledOffsets  int64  `json:"sampled_offsets"`
	SampledRecords  int64  `json:"sampled_records"`
	SampledBytes    int64  `json:"sampled_bytes"`

	Keys         int     `json:"keys"` // different ones in the sample, without null
	NullKeys     int64   `json:"null_keys"`
	NullKeyShare float64 `json:"null_key_share"`
	HeaviestKeys []Key   `json:"heaviest_keys"`

	// The rule of lanes, and the records that lack its key or header. Under none, no record lacks anything.
	OrderBy       string  `json:"order_by"`
	KeylessSpread bool    `json:"keyless_spread"`
	Lacking       int64   `json:"lacking"`
	LackingShare  float64 `json:"lacking_share"`
	// HeaviestValues has those of the header, if lanes order by one.
	HeaviestValues []Key `json:"heaviest_values,omitempty"`
	// CustomPartitioner says that the keys contradict every standard partitioner.
	CustomPartitioner bool `json:"custom_partitioner"`

	SpeedUps []SpeedUp `json:"speed_ups"` // by ascending number of consumers
	// Factor is the recommended factor of a view for the largest number of consumers; 0 if a view gains too little.
	Factor int32    `json:"recommended_factor"`
	Notes  []string `json:"notes"` // reasons to doubt the figures
}

// Key is a key and its part of the topic.
type Key struct {
	Text       string  `json:"key"` // with the escapes of a Go string literal
	Bytes      int32   `json:"bytes"`
	Truncated  bool    `json:"truncated"` // Text has only the first bytes
	Partitions []int32 `json:"partitions"`
	Records    int64   `json:"records"` // in the sample
	Share      float64 `json:"share"`
}

// SpeedUp has the throughputs of a group of one size, as multiples of one consumer's.
type SpeedUp struct {
	Consumers int     `json:"consumers"`
	Plain     float64 `json:"plain"`
	Lanes     float64 `json:"lanes"`
	View      float64 `json:"view"` // with [Report.Factor]; without one, as Plain
	Workers   float64 `json:"workers"`
	Limit     float64 `json:"limit"` // of lanes: set by the number of consumers, or by the most records that stay in order
}

// Report estimates the speed-ups of groups with these numbers of consumers, each from 1 to [MaxConsumers]. Without any it takes
// 2, 4, … 64, and goes on up to four times the partitions.
func (s *Sample) Report(consumers []int) *Report {
	m := newModel(s)
	if consumers = slices.Compact(slices.Sorted(slices.Values(consumers))); len(consumers) == 0 {
		for n := 2; n <= min(max(64, 4*m.partitions), MaxConsumers); n *= 2 {
			consumers = append(consumers, n)
		}
	}
	most := consumers[len(consumers)-1]
	r := &Report{Topic: s.topic, Partitions: m.partitions, Factor: m.factor(most), Notes: []string{}}
	for _, n := range consumers {
		r.SpeedUps = append(r.SpeedUps, SpeedUp{
			Consumers: n, Plain: round(m.plain(n), 2), Lanes: round(m.lanes(n), 2), View: round(m.view(n, max(1, r.Factor)), 2),
			Workers: round(m.workers(n), 2), Limit: round(limit(m.ordered, n), 2),
		})
	}
	var markers, unstable int64
	for i := range s.partitions {
		p := &s.partitions[i]
		r.RetainedOffsets, r.SampledOffsets = r.RetainedOffsets+p.retained, r.SampledOffsets+p.covered
		r.SampledRecords, r.SampledBytes = r.SampledRecords+p.records, r.SampledBytes+p.bytes
		markers, unstable = markers+p.markers, unstable+p.unstable
	}
	scattered := r.countKeys(m.loads)
	r.OrderBy, r.KeylessSpread, r.CustomPartitioner = s.order.OrderBy(), !s.order.Together, s.placement().Custom()
	switch s.order.By {
	case order.None:
	case order.Key:
		r.Lacking, r.LackingShare = r.NullKeys, r.NullKeyShare
	case order.Header:
		var values Report
		values.countKeys(m.ordered)
		r.Lacking, r.LackingShare, r.HeaviestValues = values.NullKeys, values.NullKeyShare, values.HeaviestKeys
	}

	if missing := r.SampledOffsets - r.SampledRecords - markers; missing*20 > r.SampledOffsets {
		r.notef("%d %% of the sampled offsets have no record: they were compacted or aborted. Compaction removes most from the heaviest keys, "+
			"so consumers that keep up with the topic may gain less.", 100*missing/r.SampledOffsets)
	}
	if unstable > 0 {
		r.notef("The newest %d offsets are left out, because a transaction is still open.", unstable)
	}
	if scattered > 0 {
		r.notef("Keys that occur in several partitions: %d. Their records are in order only within each partition, as they are today.", scattered)
	}
	if r.SampledRecords < 100*int64(most) {
		r.notef("The sample has fewer than 100 records for each of %d consumers, so chance lowers the figures of large groups.", most)
	}
	if most > m.partitions*m.config.MaxOwners {
		r.notef("With lanes and workers, at most %d consumers share a partition, unless group.keyrange.max.owners.per.partition is raised.", m.config.MaxOwners)
	}
	return r
}

func (r *Report) notef(format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
}

// countKeys sets the figures about keys, and returns how many keys occur in several partitions.
func (r *Report) countKeys(loads []load) (scattered int) {
	type total struct {
		*unit
		share      float64
		partitions int
	}
	var totals []total
	byHash := map[uint64]int{}
	for _, l := range loads {
		if l.null() {
			r.NullKeys, r.NullKeyShare = r.NullKeys+l.records, r.NullKeyShare+l.share
			continue
		}
		i, seen := byHash[l.hash]
		if !seen {
			i = len(totals)
			byHash[l.hash] = i
			totals = append(totals, total{unit: l.unit})
		}
		totals[i].share += l.share
		totals[i].partitions++
		if totals[i].partitions == 2 {
			scattered++
		}
	}
	r.Keys = len(totals)
	r.NullKeyShare = round(r.NullKeyShare, 6)
	r.HeaviestKeys = []Key{}
	slices.SortFunc(totals, func(a, b total) int { return cmp.Or(cmp.Compare(b.share, a.share), cmp.Compare(a.prefix, b.prefix)) })
	for _, t := range totals[:min(len(totals), heaviestKeys)] {
		k := Key{Text: t.text(), Bytes: t.size, Truncated: len(t.prefix) < int(t.size), Share: round(t.share, 6)}
		for _, l := range loads {
			if l.hash == t.hash && !l.null() {
				k.Partitions, k.Records = append(k.Partitions, l.partition), k.Records+l.records
			}
		}
		slices.Sort(k.Partitions)
		r.HeaviestKeys = append(r.HeaviestKeys, k)
	}
	return scattered
}

func round(x float64, decimals int) float64 {
	return math.Round(x*math.Pow10(decimals)) / math.Pow10(decimals)
}
