package lag

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/readers"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// forKinds runs a test for each kind of reader, with a model and a meter of its own.
func forKinds(t *testing.T, test func(t *testing.T, kind string, m *model, meter *Meter)) {
	for _, kind := range kinds {
		t.Run(kind, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newModel()
				test(t, kind, m, m.meter(t))
			})
		})
	}
}

func requireCounted(t *testing.T, got GroupLag, records int64, age time.Duration) {
	t.Helper()
	require.NoError(t, got.Err)
	require.False(t, got.Estimated, "%d records are an estimate", got.Records())
	require.Equal(t, records, got.Records())
	requireAge(t, got, age)
}

func requireAge(t *testing.T, got GroupLag, want time.Duration) {
	t.Helper()
	age, ok := got.Age(got.Time)
	require.True(t, ok, "the age is unknown")
	require.Equal(t, want, age)
}

func TestASmallBacklogIsCounted(t *testing.T) {
	forKinds(t, func(t *testing.T, kind string, m *model, meter *Meter) {
		m.write(5000, 70, evenKeys)
		time.Sleep(time.Hour)
		m.write(40, 7, evenKeys)
		time.Sleep(time.Minute)
		m.write(60, 7, func(int64) []byte { return nil })
		requireCounted(t, meter.Measure(t.Context(), readerAt(kind, 5000).group()), 100, time.Minute)
		fetches := m.fetches
		requireCounted(t, meter.Measure(t.Context(), readerAt(kind, 5040).group()), 60, 0)
		requireCounted(t, meter.Measure(t.Context(), readerAt(kind, 5100).group()), 0, 0)
		require.Equal(t, fetches, m.fetches, "records were read twice")
	})
}

func TestAScaledApplicationHasTheLagOfAView(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m, r := newModel(), readerAt("view", 10)
		m.write(100, 7, evenKeys)
		r.offsets[0] = 100
		g := r.group()
		g.App = &scale.App{Factor: factor, Inputs: []scale.Input{{Topic: topicName, ID: topicID, Partitions: 1}}}
		g.Topics[0].Name = topicName
		for i := range g.Topics[0].Positions {
			g.Topics[0].Positions[i].ID = topicID
		}
		requireCounted(t, m.meter(t).Measure(t.Context(), g), m.truth(r), 0)

		g.App = g.App.Keeping(func(string) bool { return true })
		g.App.Factor *= 2
		requireCounted(t, m.meter(t).Measure(t.Context(), g), m.truth(r), 0)

		g.App.Inputs[0].Kept = 1
		g.Topics[0].Positions = g.Topics[0].Positions[:1]
		m.write(30, 7, evenKeys)
		requireCounted(t, m.meter(t).Measure(t.Context(), g), 30, 0)
	})
}

// Logs of random content, read from random offsets while they grow and are trimmed: what is not marked as an estimate is exact.
func TestCountsAreExact(t *testing.T) {
	forKinds(t, func(t *testing.T, kind string, m *model, meter *Meter) {
		random, r := rand.New(rand.NewPCG(1, 2)), reader{kind: kind}
		for step := range 120 {
			switch n := 1 + random.IntN(300); random.IntN(5) {
			case 0:
				m.transaction(n, random.IntN(2) == 0)
			case 1:
				m.write(n, 50, oneKey)
			case 2:
				m.start = min(m.end, m.start+int64(n))
			default:
				m.write(n, 1+random.IntN(100), evenKeys)
			}
			for i := range r.offsets {
				r.offsets[i] = max(0, m.end-random.Int64N(3000))
			}
			time.Sleep(time.Second)
			meter.sweep(time.Now().Add(-3 * time.Second))
			got := meter.Measure(t.Context(), r.group())
			require.False(t, got.Estimated, "step %d", step)
			require.Equal(t, m.truth(r), got.Records(), "step %d", step)
		}
	})
}

func TestALargeBacklogIsSampled(t *testing.T) {
	const n = 200_000
	random := rand.New(rand.NewPCG(3, 4))
	zipf := rand.NewZipf(random, 1.3, 1, 1000)
	for _, c := range []struct {
		name string
		key  func(offset int64) []byte
	}{
		{"even", evenKeys},
		{"skewed", func(int64) []byte { return fmt.Append(nil, "k", zipf.Uint64()) }},
		{"a burst of one key", func(offset int64) []byte {
			if offset > n*0.31 && offset < n*0.52 {
				return oneKey(0)
			}
			return evenKeys(offset)
		}},
		{"compacted", func(offset int64) []byte {
			if offset < n*0.93 && random.IntN(50) > 0 {
				return []byte{}
			}
			return evenKeys(offset)
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newModel()
				m.valueBytes = 100
				m.write(n, 300, c.key)
				time.Sleep(time.Minute)
				for _, kind := range kinds {
					all, one := readerAt(kind, 0), readerAt(kind, n)
					one.offsets[one.share(modelRecord{key: oneKey(0)})] = 0
					for _, r := range []reader{all, one} {
						m.fetches = 0
						got := m.meter(t).Measure(t.Context(), r.group())
						require.InEpsilon(t, m.truth(r), got.Records(), 0.1, "%v", r)
						require.True(t, got.Estimated)
						require.LessOrEqual(t, m.fetches, burstReads)
						requireAge(t, got, time.Minute)
						t.Log(r, m.truth(r), got.Records(), m.fetches)
					}
				}
			})
		})
	}
}

// An idle virtual partition or key range may be far behind the others, and has no lag.
func TestAFewRecordsBehindManyOfOtherKeys(t *testing.T) {
	for _, kind := range kinds[1:] {
		synctest.Test(t, func(t *testing.T) {
			m, r := newModel(), reader{kind: kind}
			m.valueBytes = 100
			m.write(100_000, 500, oneKey)
			r.offsets[r.share(modelRecord{key: oneKey(0)})] = m.end
			atRest := m.meter(t).Measure(t.Context(), r.group())
			require.Zero(t, atRest.Records())
			requireAge(t, atRest, 0)
			m.write(100, 10, evenKeys)
			got := m.meter(t).Measure(t.Context(), r.group())
			require.InEpsilon(t, 100, got.Records(), 0.1)
		})
	}
}

func TestMarkersAndAbortedRecordsAreNoLag(t *testing.T) {
	forKinds(t, func(t *testing.T, kind string, m *model, meter *Meter) {
		m.transaction(10, true)
		atRest := readerAt(kind, 10).group()
		requireCounted(t, meter.Measure(t.Context(), atRest), 0, 0)
		for range 20 {
			m.transaction(1000, false)
		}
		requireCounted(t, meter.Measure(t.Context(), atRest), 0, 0)
		m.transaction(5, true)
		requireCounted(t, meter.Measure(t.Context(), atRest), 5, 0)
	})
}

func TestAbortedRecordsCountForReadUncommitted(t *testing.T) {
	forKinds(t, func(t *testing.T, kind string, m *model, meter *Meter) {
		g := readerAt(kind, 0).group()
		m.transaction(30, false)
		time.Sleep(time.Minute)
		m.transaction(5, true)
		requireCounted(t, meter.Measure(t.Context(), g), 5, 0)
		m.answer.Uncommitted = true
		requireCounted(t, meter.Measure(t.Context(), g), 35, time.Minute)
		require.Equal(t, 1, m.fetches, "both levels share a sample")
	})
}

func TestAPartitionWithoutACommitCountsFromItsOwnersStart(t *testing.T) {
	forKinds(t, func(t *testing.T, kind string, m *model, meter *Meter) {
		m.write(100, 10, evenKeys)
		m.answer.Positions = map[int32]readers.Position{0: {Began: 93, Last: 100}}
		requireCounted(t, meter.Measure(t.Context(), readerAt(kind, -1).group()), 7, 0)
	})
}

func TestOffsetsThatTheCursorLoopHasSearchedAreNotRead(t *testing.T) {
	m, r := newModel(), reader{kind: "ranges"}
	m.write(1000, 100, oneKey)
	r.offsets[r.share(modelRecord{key: oneKey(0)})] = m.end
	m.emptyUntil = m.end
	requireCounted(t, m.meter(t).Measure(t.Context(), r.group()), 0, 0)
	require.Zero(t, m.fetches)
	m.epoch++
	requireCounted(t, m.meter(t).Measure(t.Context(), r.group()), 0, 0)
	require.NotZero(t, m.fetches, "the result is of a former leader")
}

// A transaction that hangs holds up read_committed consumers, which is lag.
func TestRecordsBehindAnOpenTransaction(t *testing.T) {
	forKinds(t, func(t *testing.T, kind string, m *model, meter *Meter) {
		m.write(10, 10, evenKeys)
		g := readerAt(kind, 10).group()
		meter.Measure(t.Context(), g)
		m.transaction(79, false)
		m.stable = 10
		meter.Measure(t.Context(), g)
		time.Sleep(time.Minute)
		got := meter.Measure(t.Context(), g)
		require.True(t, got.Estimated)
		require.EqualValues(t, 80, got.Records())
		requireAge(t, got, time.Minute)
		require.True(t, got.Undecided)
		m.emptyUntil = 50
		require.True(t, meter.Measure(t.Context(), g).Undecided, "the cache knows that some keys have no record at its start")
		m.emptyUntil = 0
		require.False(t, meter.Measure(t.Context(), readerAt(kind, 5).group()).Undecided, "older records wait for the consumer")
		m.stable = 0
		requireCounted(t, meter.Measure(t.Context(), g), 0, 0)
	})
}

func TestSamplesFollowTheLog(t *testing.T) {
	forKinds(t, func(t *testing.T, kind string, m *model, meter *Meter) {
		g := readerAt(kind, 0).group()
		m.write(100, 10, evenKeys)
		requireCounted(t, meter.Measure(t.Context(), g), 100, 0)

		m.batches, m.end, m.epoch = nil, 0, 1 // an unclean election
		m.transaction(99, false)
		m.write(100, 10, evenKeys)
		requireCounted(t, meter.Measure(t.Context(), g), 100, 0)

		const age = 2 * compactedMaxAge
		time.Sleep(age)
		m.stamp = func() int64 { return time.Now().Add(-age).UnixMilli() }
		m.batches, m.end, m.compacted = nil, 0, true
		m.write(170, 10, func(int64) []byte { return []byte{} })
		m.write(30, 10, evenKeys)
		requireCounted(t, meter.Measure(t.Context(), g), 30, age)

		m.start = 195
		requireCounted(t, meter.Measure(t.Context(), g), 5, age)
	})
}

func TestAnUnreadableTopicIsEstimatedFromOffsets(t *testing.T) {
	forKinds(t, func(t *testing.T, kind string, m *model, meter *Meter) {
		m.fetchCode = kerr.TopicAuthorizationFailed.Code
		m.write(100, 10, evenKeys)
		got := meter.Measure(t.Context(), readerAt(kind, 0).group())
		require.EqualValues(t, 100, got.Records())
		require.True(t, got.Estimated && got.Unsampled)
		_, known := got.Age(got.Time)
		require.False(t, known)

		denials := m.fetches
		for range 10 {
			time.Sleep(5 * time.Second)
			m.write(50, 10, evenKeys)
			got = meter.Measure(t.Context(), readerAt(kind, 199).group())
		}
		requireAge(t, got, 40*time.Second)
		require.Equal(t, denials, m.fetches, "Kafka logs each denial")

		m.fetchCode = 0
		time.Sleep(longBackoff)
		requireCounted(t, meter.Measure(t.Context(), readerAt(kind, 199).group()), 401, 100*time.Second)
	})
}

func TestADamagedBatchIsNotReadAgainAndAgain(t *testing.T) {
	forKinds(t, func(t *testing.T, kind string, m *model, meter *Meter) {
		m.write(100, 50, evenKeys)
		m.batches[1].encoded[70]++
		got := meter.Measure(t.Context(), readerAt(kind, 0).group())
		require.InDelta(t, 100, got.Records(), 10)
		require.True(t, got.Estimated)
		require.Equal(t, 2, m.fetches)
	})
}

func TestUnknownLagIsNotZero(t *testing.T) {
	failure := errors.New("connection refused")
	for name, c := range map[string]struct {
		kind  string
		cause func(*model)
		want  string
	}{
		"no leader":      {"ranges", func(m *model) { m.listErr = failure }, "cannot list the offsets of partition 0 of orders: it has no leader that responds"},
		"no metadata":    {"topic", func(m *model) { m.missing, m.metadataErr = true, failure }, "cannot look up the topic orders: connection refused"},
		"no topic":       {"topic", func(m *model) { m.missing = true }, "the topic orders is unknown to Kafka"},
		"a stopped view": {"view", func(m *model) { m.viewErr = failure }, "the view orders.x8 is stopped: connection refused"},
	} {
		m := newModel()
		meter, g := m.meter(t), readerAt(c.kind, 0).group()
		requireCounted(t, meter.Measure(t.Context(), g), 0, 0)
		c.cause(m)
		got := meter.Measure(t.Context(), g)
		require.EqualError(t, got.Err, c.want, name)
		_, known := got.Age(got.Time)
		require.False(t, known, name)
	}
}

func TestPartitionsWithoutAnOffset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel()
		m.write(100, 10, evenKeys)
		m.partitions, m.start = 3, 20
		meter := m.meter(t)
		g := Group{Topics: []Topic{
			{Name: "not created yet", Whole: true},
			{Name: topicName, Positions: []Position{{topicID, 0, []Step{{0, 90}}}, {[16]byte{9}, 1, []Step{{0, 99}}}}},
		}}
		requireCounted(t, meter.Measure(t.Context(), g), 10, 0)
		g.Topics[1].Whole = true
		got := meter.Measure(t.Context(), g)
		requireCounted(t, got, 10+80+80, 0)
		require.Len(t, got.Topics, 1)
	})
}

func TestCutDividesThePartition(t *testing.T) {
	m, g := newModel(), readerAt("topic", 0).group()
	m.write(1000, 100, evenKeys)
	g.Cut(topicName, 0, slotsPerRange)
	g.Cut(topicName, 0, 0)
	g.Cut("another", 0, 5)
	first := readerAt("ranges", m.end)
	first.offsets[0] = 0
	got := m.meter(t).Measure(t.Context(), g)
	require.EqualValues(t, 1000, got.Records())
	slots := got.Topic(topicName).Partition(0).Slots(0, slotsPerRange-1)
	require.Equal(t, m.truth(first), slots.Records())
}

func TestRequestsDoNotGrowWithGroups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel()
		m.partitions = 200
		m.transaction(10, true)
		groups := make([]Group, 2000)
		for i := range groups {
			groups[i] = Group{Name: fmt.Sprint(i), Topics: []Topic{{Name: topicName, Positions: []Position{{topicID, int32(i % 200), []Step{{0, 10}}}}}}}
		}
		meter, uncounted := m.meter(t), 0
		for round := range 4 {
			m.lists, m.fetches, uncounted = 0, 0, 0
			for _, g := range meter.measure(t.Context(), groups, &meter.rounds) {
				uncounted += int(g.Records())
			}
			require.Equal(t, 2, m.lists)
			require.LessOrEqual(t, m.fetches, []int{burstReads, 5 * readsPerSecond}[min(round, 1)])
			time.Sleep(5 * time.Second)
		}
		require.Zero(t, uncounted, "each log has had its turn")
	})
}

func TestLargeBatchesSpendTheBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel()
		m.partitions, m.valueBytes = 500, 1<<20
		m.write(1, 1, evenKeys)
		meter := m.meter(t)
		for range 10 {
			meter.Measure(t.Context(), Group{Topics: []Topic{{Name: topicName, Whole: true}}})
			time.Sleep(time.Second)
		}
		require.Less(t, m.bytes, burstBytes+10*bytesPerSecond+waveReads<<20)
	})
}

func TestSweepBoundsMemory(t *testing.T) {
	meter, now, records := NewMeter(Config{}), time.Now(), make([]record, maxSampleRecords)
	for i := range records {
		records[i].offset = int64(i)
	}
	for p := range int32(200) {
		meter.logs[fetch.Log{Partition: p}] = &logState{used: now, samples: []*sample{{next: maxSampleRecords, records: records, used: now}}}
	}
	meter.sweep(now)
	require.Len(t, meter.logs, 200)
	for _, l := range meter.logs {
		require.Len(t, l.samples[0].records, maxSampleRecords/2)
		require.EqualValues(t, maxSampleRecords/2, l.samples[0].next)
	}
	meter.sweep(now.Add(time.Second))
	require.Empty(t, meter.logs)
}
