package migrate

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/bubble"
)

func numbered(prefix string, n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint(prefix, i))
	}
	return names
}

func offsetsIn(commits ...*kmsg.OffsetCommitRequest) (n int) {
	for _, c := range commits {
		for _, t := range c.Topics {
			n += len(t.Partitions)
		}
	}
	return n
}

func (l *leader) delayCommits(d time.Duration) {
	l.setOnCommit(func(*kmsg.OffsetCommitRequest) kmsg.Response {
		l.cluster.SleepControl(func() { time.Sleep(d) })
		return nil
	})
}

func TestAGroupAboveTheBatchLimitIsMirrored(t *testing.T) {
	const partitions, metadata = 300, 3800
	for _, limit := range []int{1 << 20, 100 << 10} {
		bubble.Run(t, func(t *testing.T) {
			l := newLeader(t, partitions)
			l.setOnCommit(func(req *kmsg.OffsetCommitRequest) kmsg.Response {
				if offsetsIn(req)*metadata <= limit {
					return nil
				}
				refused := []kmsg.OffsetCommitResponseTopicPartition{{ErrorCode: kerr.UnknownServerError.Code}}
				return &kmsg.OffsetCommitResponse{Version: req.Version, Topics: []kmsg.OffsetCommitResponseTopic{{Topic: "t", Partitions: refused}}}
			})
			wide := make(Offsets)
			for p := range int32(partitions) {
				wide[Partition{"t", p}] = Offset{At: 7, LeaderEpoch: -1, Metadata: strings.Repeat("m", metadata)}
			}
			l.store(wide, "mirrored")
			l.Flush(t.Context())
			require.Len(t, l.onKafka("mirrored"), partitions)
			require.NoError(t, l.client().Commit(t.Context(), "exported", wide))
			require.Len(t, l.onKafka("exported"), partitions)
		})
	}
}

func TestCommitsOfDifferentGroupsDoNotWaitForEachOther(t *testing.T) {
	const commitTime = 10 * time.Millisecond
	bubble.Run(t, func(t *testing.T) {
		l, groups := newLeader(t, 1), numbered("g", 4*batchGroups)
		l.Flush(t.Context())
		l.delayCommits(commitTime)
		l.store(at("t", 7), groups...)
		began := time.Now()
		l.Flush(t.Context())
		require.Equal(t, len(groups), offsetsIn(l.takeCommits()...))
		require.Less(t, int(time.Since(began)/commitTime), len(groups)/20)
	})
}

func TestRunningGroupsGoBeforeABacklogOfNewOnes(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		l, fresh := newLeader(t, 1), numbered("a", 6*batchGroups)
		l.store(at("t", 1), "running")
		l.Flush(t.Context())
		l.takeCommits()
		l.delayCommits(300 * time.Millisecond) // so each batch outlasts the interval
		l.store(at("t", 1), fresh...)
		bubble.Advance(1500 * time.Millisecond)
		l.store(at("t", 2), "running")
		bubble.Advance(time.Minute)
		commits := l.takeCommits()
		require.Len(t, commits, len(fresh)+1)
		require.LessOrEqual(t, slices.IndexFunc(commits, func(c *kmsg.OffsetCommitRequest) bool { return c.Group == "running" }), batchGroups)
	})
}

func TestTheGaugesAreTrueWhileAWriteWaits(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		l := newLeader(t, 1)
		l.Flush(t.Context())
		requireBehind := func(groups int, delay time.Duration) {
			t.Helper()
			require.InDelta(t, delay.Seconds(), l.gauge("mirror_delay_seconds"), 0.01)
			require.Equal(t, groups, int(l.gauge("mirror_pending_groups")))
		}
		l.delayCommits(2500 * time.Millisecond)
		bubble.Advance(100 * time.Millisecond)
		l.store(at("t", 1), "first")
		bubble.Advance(400 * time.Millisecond)
		requireBehind(1, 400*time.Millisecond) // before any round

		bubble.Advance(time.Second)
		l.store(at("t", 2), "first", "second")
		bubble.Advance(time.Second)
		requireBehind(2, 2400*time.Millisecond)
		bubble.Advance(1500 * time.Millisecond)
		requireBehind(2, 2500*time.Millisecond) // Kafka has the first commit, and lacks those that were made during its write
		bubble.Advance(5 * time.Second)
		requireBehind(0, 0)
		require.EqualValues(t, 2, l.onKafka("first").in("t")(0))
	})
}

func TestIdleOffsetsAreOnlyRenewed(t *testing.T) {
	const partitions, commits = 400, 15
	bubble.Run(t, func(t *testing.T) {
		l := newLeader(t, partitions)
		l.store(at("t", make([]int64, partitions)...), "g")
		l.Flush(t.Context())
		require.Equal(t, partitions, offsetsIn(l.takeCommits()...))
		for i := range int64(commits) {
			l.store(at("t", i+1), "g")
			bubble.Advance(time.Second)
		}
		require.Equal(t, commits, offsetsIn(l.takeCommits()...))

		// The broker hides its retention, which may be a minute.
		bubble.Advance(minRetention/2 - (commits-1)*time.Second)
		require.Equal(t, partitions, offsetsIn(l.takeCommits()...))
		bubble.Advance(40 * time.Second)
		require.Empty(t, l.takeCommits())

		// The first write is over a minute old, but the renewal shows that these offsets were deleted.
		require.NoError(t, l.client().deleteGroup(t.Context(), "g"))
		l.backlog.compare(time.Now(), "g")
		l.Flush(t.Context())
		require.Empty(t, l.stored("g"))
	})
}
