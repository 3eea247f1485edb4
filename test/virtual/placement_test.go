package virtual

import (
	"regexp"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

func byLastDigit(key string) int32 { return int32(key[len(key)-1]) % 3 }

func (t *Trial) requireChosenPartitions() {
	t.bench.T.Helper()
	findings := t.describe().Lanes.Findings
	require.Len(t.bench.T, findings, 1)
	require.Equal(t.bench.T, lane.CausePartitioner, findings[0].Cause)
	require.Zero(t.bench.T, t.lanes())
}

func (b *Bench) fetchedBytes() (sum float64) {
	var metrics string
	b.Get("/metrics", &metrics)
	for _, m := range regexp.MustCompile(`(?m)^coordinatord_kafka_fetched_bytes_total\S* (\S+)$`).FindAllStringSubmatch(metrics, -1) {
		n, err := strconv.ParseFloat(m[1], 64)
		require.NoError(b.T, err)
		sum += n
	}
	return sum
}

func TestAProducerThatChoosesPartitionsKeepsThemWhole(t *testing.T) {
	Run(t, func(b *Bench) {
		tr := b.Lanes(3)
		tr.place = byLastDigit
		tr.Write(3000, EvenKeys(50_000))
		tr.Add(6, Java(10*time.Millisecond))
		tr.Drain()
		tr.requireChosenPartitions()
		for _, c := range tr.Calls() {
			require.Equal(t, c.Partition, c.Number)
		}

		time.Sleep(10 * time.Second)
		before := b.fetchedBytes()
		require.Positive(t, before)
		time.Sleep(3 * time.Minute)
		require.InDelta(t, before, b.fetchedBytes(), 0, "a topic at rest is sampled once")

		tr.Configure(laneconfig.OrderBy, "key")
		time.Sleep(30 * time.Second)
		require.Empty(t, tr.describe().Lanes.Findings)
		require.GreaterOrEqual(t, tr.lanes(), 6)
	})
}

func TestAnEmptyTopicLosesItsLanesToAProducerThatChoosesPartitions(t *testing.T) {
	Run(t, func(b *Bench) {
		tr := b.Lanes(3)
		tr.place = byLastDigit
		tr.Add(6, Java(10*time.Millisecond))
		time.Sleep(30 * time.Second)
		require.GreaterOrEqual(t, tr.lanes(), 6)
		tr.Feed(50, time.Minute, EvenKeys(50_000))
		time.Sleep(time.Minute)
		tr.requireChosenPartitions()
	})
}
