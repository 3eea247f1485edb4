package lag

import (
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
)

// BenchmarkManyGroupsInOneLog counts 8,000 groups that stand at different offsets of a view with a large backlog.
func BenchmarkManyGroupsInOneLog(b *testing.B) {
	for name, compacted := range map[string]bool{"delete": false, "compact": true} {
		b.Run(name, func(b *testing.B) {
			m := newModel()
			m.valueBytes, m.compacted = 100, compacted
			m.write(400_000, 300, evenKeys)
			groups := make([]Group, 8000)
			for i := range groups {
				groups[i] = readerAt("view", int64(i)*49).group()
			}
			meter := m.meter(b)
			for range 4 {
				meter.measure(b.Context(), groups[:400], new(budget))
			}
			for _, s := range meter.logs[fetch.Log{Topic: topicName, TopicID: topicID}].samples {
				s.read = s.read.Add(-2 * compactedMaxAge)
			}
			b.ReportAllocs()
			for b.Loop() {
				meter.measure(b.Context(), groups, &budget{reads: burstReads, refilled: time.Now()})
			}
			b.ReportMetric(float64(len(meter.logs[fetch.Log{Topic: topicName, TopicID: topicID}].samples)), "samples")
		})
	}
}
