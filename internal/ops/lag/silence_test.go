package lag

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/readers"
)

// The tests of this file are about records that wait while an alert or an autoscaler would not see them.

func TestARecordAgesWhateverItsTimestamp(t *testing.T) {
	for name, stamp := range map[string]func() int64{
		"a day ahead":     func() int64 { return time.Now().Add(24 * time.Hour).UnixMilli() },
		"in microseconds": func() int64 { return time.Now().UnixMicro() },
		"none":            func() int64 { return -1 },
		"zero":            func() int64 { return 0 },
	} {
		t.Run(name, func(t *testing.T) {
			forKinds(t, func(t *testing.T, kind string, m *model, meter *Meter) {
				m.stamp = stamp
				m.write(100, 10, evenKeys)
				g := readerAt(kind, 0).group()
				meter.Measure(t.Context(), g)
				time.Sleep(20 * time.Minute)
				got := meter.Measure(t.Context(), g)
				require.EqualValues(t, 100, got.Records())
				requireAge(t, got, 20*time.Minute)
				require.True(t, got.Estimated)
			})
		})
	}
}

func TestAClockThatIsSlightlyAheadMakesNoEstimate(t *testing.T) {
	forKinds(t, func(t *testing.T, kind string, m *model, meter *Meter) {
		m.stamp = func() int64 { return time.Now().UnixMilli() + 200 }
		m.write(100, 10, evenKeys)
		requireCounted(t, meter.Measure(t.Context(), readerAt(kind, 0).group()), 100, 0)
	})
}

// The log was truncated, or restored from a backup. Kafka will refuse the offset to the next consumer.
func TestAnOffsetBeyondTheEnd(t *testing.T) {
	forKinds(t, func(t *testing.T, kind string, m *model, meter *Meter) {
		m.write(100, 10, evenKeys)
		m.start = 30
		g := readerAt(kind, 5000).group()
		got := meter.Measure(t.Context(), g)
		require.EqualValues(t, 70, got.Records())
		require.True(t, got.Estimated)

		g.Members = 1
		for fetchOffset, want := range map[int64]int64{-1: 70, 5000: 70, 90: 10, 100: 0} {
			m.answer.Positions = map[int32]readers.Position{0: {Last: fetchOffset}}
			got = meter.Measure(t.Context(), g)
			require.Equal(t, want, got.Records(), "with a member at %d", fetchOffset)
		}
	})
}

func TestALogThatHasShrunkIsReadAgain(t *testing.T) {
	forKinds(t, func(t *testing.T, kind string, m *model, meter *Meter) {
		g := readerAt(kind, 0).group()
		m.transaction(99, false)
		requireCounted(t, meter.Measure(t.Context(), g), 0, 0)
		m.batches, m.end = nil, 0
		m.write(50, 10, evenKeys)
		requireCounted(t, meter.Measure(t.Context(), g), 50, 0)
	})
}

func TestASlowBrokerLeavesAutoscalersTheirLag(t *testing.T) {
	for _, delay := range []time.Duration{1200 * time.Millisecond, 3 * time.Second} {
		forKinds(t, func(t *testing.T, kind string, m *model, meter *Meter) {
			m.write(100, 10, evenKeys)
			m.delay = delay
			g := readerAt(kind, 0).group()
			got := meter.measure(t.Context(), []Group{g}, &meter.rounds)[0]
			require.NoError(t, got.Err)
			require.EqualValues(t, 100, got.Records())
			m.measured = true
			requireCounted(t, m.meter(t).Measure(t.Context(), g), 100, time.Since(m.batches[0].records[0].time)-delay)
		})
	}
}

func TestADeadBrokerLeavesOtherPartitionsTheirLag(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel()
		m.partitions, m.dead = 2, true
		m.write(100, 10, evenKeys)
		meter, groups := m.meter(t), []Group{readerAt("topic", 0).group(), {Topics: []Topic{{Name: topicName, Whole: true}}}}
		for _, age := range []time.Duration{roundTimeout, roundTimeout + silentTimeout} {
			all := meter.measure(t.Context(), groups, &meter.rounds)
			requireCounted(t, all[0], 100, age)
			require.ErrorIs(t, all[1].Err, errNoLeader)
		}
	})
}

func TestOneRecordAmongManyOfOtherKeysIsFound(t *testing.T) {
	for _, kind := range kinds[1:] {
		synctest.Test(t, func(t *testing.T) {
			m, r := newModel(), reader{kind: kind}
			m.valueBytes = 1000
			m.write(20_001, 100, oneKey)
			m.write(1, 1, func(int64) []byte { return []byte("rare") })
			m.write(9000, 100, oneKey)
			r.offsets[r.share(modelRecord{key: oneKey(0)})] = m.end
			require.EqualValues(t, 1, m.truth(r))
			meter := m.meter(t)
			var got GroupLag
			for range 6 {
				time.Sleep(interval)
				got = meter.Measure(t.Context(), r.group())
			}
			require.EqualValues(t, 1, got.Records())
			requireAge(t, got, 6*interval)
		})
	}
}

func TestKeyRangesWithoutACommitHaveLag(t *testing.T) {
	m := newModel()
	m.write(1000, 100, evenKeys)
	first := readerAt("ranges", m.end)
	first.offsets[0] = 0
	for _, positions := range [][]Position{nil, {{[16]byte{9}, 0, []Step{{0, 1000}}}}} {
		g := Group{Topics: []Topic{{Name: topicName, Whole: true, Positions: positions}}}
		g.Cut(topicName, 0, slotsPerRange)
		got := m.meter(t).Measure(t.Context(), g)
		slots := got.Topic(topicName).Partition(0).Slots(0, slotsPerRange-1)
		require.Equal(t, m.truth(first), slots.Records())
	}
}

// denying is a Kafka that denies the description of one topic.
type denying struct{ *model }

func (denying) RefreshTopics(_ context.Context, names []string, _ [][16]byte) error {
	if slices.Contains(names, "secret") {
		return kerr.TopicAuthorizationFailed
	}
	return nil
}

func TestADeniedTopicLeavesOtherGroupsTheirLag(t *testing.T) {
	m := newModel()
	m.write(100, 10, evenKeys)
	meter, other := m.meter(t), readerAt("topic", 0).group()
	meter.Directory = denying{m}
	other.Topics = append(other.Topics, Topic{Name: "retries, not created yet", Whole: true})
	all := meter.measure(t.Context(), []Group{{Topics: []Topic{{Name: "secret", Whole: true}}}, other}, &meter.rounds)
	require.ErrorIs(t, all[0].Err, kerr.TopicAuthorizationFailed)
	require.NoError(t, all[1].Err)
	require.EqualValues(t, 100, all[1].Records())
}

func TestTheAgeOfUnreadRecordsOutlastsAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel()
		m.fetchCode = kerr.TopicAuthorizationFailed.Code
		m.write(100, 10, evenKeys)
		monitor, pass := startMonitor(t, m, func(context.Context) ([]Group, error) { return []Group{readerAt("topic", 0).group()}, nil })
		pass(100)
		m.listErr = errors.New("connection refused")
		pass(20)
		m.listErr = nil
		pass(1)
		requireAge(t, *monitor.Last().Group("topic"), 120*interval)
	})
}

func TestTheAgeOutlastsALackOfMemory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newModel()
		m.write(100, 10, evenKeys)
		time.Sleep(time.Hour)
		meter, g := m.meter(t), readerAt("topic", 0).group()
		meter.Measure(t.Context(), g)
		now, records := time.Now(), make([]record, sampleOverhead)
		for p := range int32(2000) { // each with a large backlog
			l := &logState{used: now}
			for range strata {
				l.samples = append(l.samples, &sample{next: sampleOverhead, records: records, used: now})
			}
			meter.logs[fetch.Log{Partition: p}] = l
		}
		meter.sweep(now)
		size := 0
		for _, l := range meter.logs {
			for _, s := range l.samples {
				size += sampleOverhead + len(s.records)
			}
		}
		require.LessOrEqual(t, size, maxRecords)
		m.fetchCode = kerr.NotLeaderForPartition.Code // as if the budget were spent
		requireAge(t, meter.Measure(t.Context(), g), time.Hour)
	})
}
