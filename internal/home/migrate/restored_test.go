package migrate

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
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

// setMember gives the group one member, or none.
func (l *leader) setMember(group string, present bool) {
	l.t.Helper()
	meta := &image.GroupMeta{Group: group, ProtocolType: consumerproto.Type}
	l.loop.ReadImage(func(st *image.State) { meta.Sequence = st.Group(group).NextSequence() })
	if present {
		meta.Phase, meta.Generation, meta.Protocol, meta.Leader = image.PhaseStable, 1, "range", "m"
		meta.Members = []image.MemberImage{{
			MemberID: "m", Client: image.Client{ID: "app"}, Protocols: []image.Protocol{{Name: "range"}},
		}}
	}
	require.NoError(l.t, l.loop.Replicate(l.t.Context(), []image.Record{meta})[0])
}

// The group has committed 10. The log then ends at 8, and Kafka has 5. The consumer commits once more as it revokes.
func TestAConsumerThatHasGoneBackByItselfIsNotRewoundAgain(t *testing.T) {
	for name, row := range map[string]struct {
		commit int64
		reread bool
		want   int64
	}{
		"it has read the new records":     {commit: 8, reread: true, want: 8},
		"it has skipped them":             {commit: 8, want: 5},
		"it has fetched, and not handled": {commit: 10, reread: true, want: 5},
		"it has not reached them yet":     {commit: 3, want: 3},
	} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				l, ctx := newLeader(t, 1), t.Context()
				l.cfg.Reread = func(_ context.Context, _ string, clientIDs []string, _ time.Time, questions []Rereading) []bool {
					require.Equal(t, []string{"app"}, clientIDs)
					require.Equal(t, []Rereading{{fetch.Log{Topic: "t", TopicID: l.topic.ID}, 5, row.commit}}, questions)
					return []bool{row.reread}
				}
				l.produce(8, 0)
				l.store(at("t", 10), "g")
				l.Flush(ctx)
				bubble.Advance(10 * time.Second)
				require.NoError(t, l.client().Commit(ctx, "g", at("t", 5)))
				l.setMember("g", true)
				require.ErrorIs(t, l.Sync(ctx, "g"), errRestored)

				l.reset() // as when the settings change, which they may soon after a start
				l.setMember("g", false)
				l.store(at("t", row.commit), "g")
				require.NoError(t, l.Sync(ctx, "g"))
				require.Equal(t, row.want, l.stored("g").in("t")(0))
			})
		})
	}
}

func TestOnlyTheVirtualPartitionsThatHaveNotGoneBackAreRewound(t *testing.T) {
	whole, first, second := Partition{"t", 0}, Partition{"v", 0}, Partition{"v", 1}
	view := []Partition{first, second}
	for name, row := range map[string]struct {
		names, gone  []Partition
		stored, want Offsets
	}{
		"none has":                {names: view, stored: at("v", 8, 10), want: at("t", 5)},
		"both have":               {names: view, gone: view, stored: at("v", 8, 7), want: Offsets{}},
		"one has":                 {names: view, gone: view[1:], stored: at("v", 10, 8), want: at("v", 5)},
		"the other has no offset": {names: view, gone: view[:1], stored: at("v", 8), want: at("t", 5)},
		"the topic is read too":   {names: []Partition{whole, first, second}, gone: view, stored: at("v", 8, 7), want: at("t", 5)},
	} {
		t.Run(name, func(t *testing.T) {
			lowered, gone := make(Offsets), make(map[Partition]bool)
			for _, p := range row.gone {
				gone[p] = true
			}
			lowered.lower(whole, at("t", 5)[whole], row.names, row.stored, gone)
			require.Equal(t, row.want.Sorted(), lowered.Sorted())
			for p, o := range lowered {
				require.Equal(t, row.want[p].At, o.At)
			}
		})
	}
}

func TestWorkersAreNotRevokedWhileTheLogIsShorter(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		l, ctx := newLeader(t, 1), t.Context()
		l.produce(8, 0)
		l.store(at("t", 10), "g")
		l.Flush(ctx)
		bubble.Advance(10 * time.Second)
		require.NoError(t, l.client().Commit(ctx, "g", at("t", 5)))
		update := &image.RangeUpdate{
			Group: "g", Begin: true, Generation: 1, ProtocolType: consumerproto.Type,
			Members: []image.RangeMember{{
				Member:     image.MemberImage{MemberID: "m", SessionTimeout: 60_000, Protocols: []image.Protocol{{Name: image.RangeProtocol}}},
				Generation: 1, Topics: []string{"t"}, Workers: []image.WorkerImage{{ID: "w", Number: 1, Weight: 1}},
			}},
			Changes: []image.RangeChange{{Kind: image.ChangeOpen, Topic: "t", ID: l.topic.ID, Range: keyrange.Whole()}},
		}
		l.loop.ReadImage(func(st *image.State) { update.Sequence = st.Group("g").NextSequence() })
		require.NoError(t, l.loop.Replicate(ctx, []image.Record{update})[0])
		require.ErrorIs(t, l.Sync(ctx, "g"), errGoingBack)
		require.EqualValues(t, 5, l.onKafka("g").in("t")(0))

		l.produce(8, 0)
		bubble.Advance(5 * time.Second)
		require.ErrorIs(t, l.Sync(ctx, "g"), errRestored)
	})
}

// Many clients commit no leader epoch, and producers may set old timestamps. The log's own epochs then tell.
func TestALeaderEpochThatEndsBelowTheOffsetShowsARestore(t *testing.T) {
	for name, row := range map[string]struct {
		restored bool
		want     int64
	}{"a restore": {true, 5}, "an election, and later a reset": {false, 10}} {
		t.Run(name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				l, ctx := newLeader(t, 1), t.Context()
				goOnUnderANewEpoch := func() {
					require.NoError(t, l.cluster.MoveTopicPartition("t", 0, 0)) // to the same broker, under a new epoch
					l.produce(8, -24*time.Hour)
				}
				l.produce(6, -24*time.Hour)
				if !row.restored {
					goOnUnderANewEpoch()
				}
				l.mirror(at("t", 9))
				l.setMember("g", true) // only a running group's epochs are kept
				commit := (&image.OffsetAdopt{Group: "g", CommitTime: time.Now().UnixMilli(), Topics: l.withIDs(at("t", 10))}).Commit()
				commit.Precondition = image.Precondition{Generation: 1, MemberID: "m"}
				require.NoError(t, l.loop.Replicate(ctx, []image.Record{commit})[0])
				require.NoError(t, l.Sync(ctx, "g"))
				require.NoError(t, l.client().Commit(ctx, "g", at("t", 5)))
				if row.restored {
					goOnUnderANewEpoch()
				}

				require.Equal(t, row.restored, errors.Is(l.Sync(ctx, "g"), errRestored))
				l.setMember("g", false)
				if err := l.Sync(ctx, "g"); row.restored {
					require.NoError(t, err)
				}
				require.Equal(t, row.want, l.stored("g").in("t")(0))
			})
		})
	}
}
