package migrate

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/bubble"
)

// produce appends records whose producer's clock is ahead by skew.
func (l *leader) produce(n int, skew time.Duration) {
	l.t.Helper()
	var records []*kgo.Record
	for range n {
		records = append(records, &kgo.Record{Topic: "t", Timestamp: time.Now().Add(skew)})
	}
	require.NoError(l.t, l.cfg.Directory.Client().ProduceSync(l.t.Context(), records...).FirstErr())
}

func (l *leader) stored(group string) Offsets {
	l.t.Helper()
	own, err := l.linked(l.t.Context(), group)
	require.NoError(l.t, err)
	return ownOffsets(own)
}

// The group has committed 10. Kafka then has 5, or no offset. Records that are missing at first stand for those that a restore has lost.
func TestOnlyALogThatHasLostRecordsRewindsAGroup(t *testing.T) {
	for name, row := range map[string]struct {
		before, after int // records
		skew          time.Duration
		onKafka       Offsets
		want          int64
	}{
		"a shorter log":                       {before: 6, onKafka: at("t", 5), want: 5},
		"a log that has regrown":              {before: 6, after: 8, onKafka: at("t", 5), want: 5},
		"a copy without the group":            {before: 6, after: 8, want: 6},
		"a reset":                             {before: 10, after: 8, onKafka: at("t", 5), want: 10},
		"a deletion":                          {before: 10, after: 8, want: 10},
		"a reset, and a clock that is fast":   {before: 10, skew: time.Second, onKafka: at("t", 0), want: 10},
		"a reset, and timestamps of tomorrow": {before: 10, skew: 24 * time.Hour, onKafka: at("t", 0), want: 10},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				l, ctx := newLeader(t, 1), t.Context()
				l.produce(row.before, row.skew)
				l.store(at("t", 10), "g")
				l.Flush(ctx)
				bubble.Advance(10 * time.Second)
				require.NoError(t, l.client().deleteGroup(ctx, "g"))
				require.NoError(t, l.client().Commit(ctx, "g", row.onKafka))
				l.produce(row.after, 0)
				l.loop.Lead(2) // only the link remains

				if err := l.Sync(ctx, "g"); row.want < 10 {
					require.NoError(t, err)
					require.Equal(t, row.want, l.onKafka("g").in("t")(0))
				}
				require.Equal(t, row.want, l.stored("g").in("t")(0))
			})
		})
	}
}

func TestNothingIsWrittenWhileARestoreCannotBeRuledOut(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		l, ctx := newLeader(t, 1), t.Context()
		l.produce(10, 0)
		l.store(at("t", 10), "g")
		l.Flush(ctx)
		bubble.Advance(2 * minRetention) // so the offset may have expired, and is to be written again
		require.NoError(t, l.client().deleteGroup(ctx, "g"))
		l.cluster.ControlKey(int16(kmsg.ListOffsets), func(req kmsg.Request) (kmsg.Response, error, bool) {
			l.cluster.KeepControl()
			partitions := []kmsg.ListOffsetsResponseTopicPartition{{ErrorCode: kerr.LeaderNotAvailable.Code}}
			return &kmsg.ListOffsetsResponse{Version: req.GetVersion(), Topics: []kmsg.ListOffsetsResponseTopic{{Topic: "t", Partitions: partitions}}}, nil, true
		})
		l.takeCommits()
		require.ErrorContains(t, l.Sync(ctx, "g"), "cannot tell")
		require.Empty(t, l.takeCommits())
	})
}

func TestARepeatedOffsetIsANewCommit(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		l, ctx := newLeader(t, 2), t.Context()
		for range 2 { // the second commit precedes the deletion too
			l.store(at("t", 5, 7), "g")
			l.Flush(ctx)
			bubble.Advance(2 * time.Second)
		}
		require.NoError(t, l.client().deleteGroup(ctx, "g"))
		l.store(at("t", 5), "g")
		bubble.Advance(5 * time.Second)
		for _, offsets := range []Offsets{l.stored("g"), l.onKafka("g")} {
			require.Equal(t, []Partition{{"t", 0}}, offsets.Sorted())
			require.EqualValues(t, 5, offsets.in("t")(0))
		}
	})
}
