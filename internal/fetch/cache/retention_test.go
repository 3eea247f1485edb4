package cache

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/fetch"
)

// silentSince has the reader of virtual partition 0 read all of a log of 110 offsets, of which 0 to 9 are its records.
func silentSince(r *rig) {
	r.produce(10, 0)
	r.produce(100, 1)
	got, _ := r.drain(0, 0)
	require.Len(r.t, got, 10)
}

// TestRetentionPassesASilentPartition: the reader has no group, so it goes on only by what the daemons know.
func TestRetentionPassesASilentPartition(t *testing.T) {
	for name, meanwhile := range map[string]func(r *rig){
		"nothing":               func(r *rig) { r.trim(110) },
		"no reader for an hour": func(r *rig) { r.trim(110); r.publish(); time.Sleep(time.Hour); r.publish() },
		"a restart":             func(r *rig) { r.trim(110); r.restart() },
		"a failover":            func(r *rig) { r.publish(); r.crash(); r.trim(110) },
		"an election":           func(r *rig) { r.elect(110); r.trim(100); r.restart() },
		"an election and a deletion that no daemon sees": func(r *rig) { r.restart(); r.elect(110); r.trim(110) },
		"an election that only the Raft leader sees": func(r *rig) {
			r.restart()
			for _, step := range []func(){func() { r.elect(110) }, func() { r.trim(110) }, func() { r.elect(110) }} {
				step()
				r.cache.Refresh(r.t.Context(), all)
				r.restart()
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, 0, func(r *rig) {
				silentSince(r)
				meanwhile(r)
				r.produce(2, 0)
				time.Sleep(MaxStale)
				require.Equal(r.t, []int64{110, 111}, r.fetch(0, 10).offsets)
				require.Equal(r.t, codeOutOfRange, r.fetch(0, 9).Code, "an unread record was deleted")
				require.Equal(r.t, codeOutOfRange, r.fetch(1, 50).Code)
				require.Zero(r.t, r.cache.Stats().PassedDoubts)
			})
		})
	}
}

func TestDeletedOffsetsThatNoDaemonHasRead(t *testing.T) {
	run(t, 0, func(r *rig) {
		silentSince(r)
		r.restart()
		r.produce(10, 1)
		r.trim(115)
		r.produce(1, 0)
		require.Equal(r.t, codeOutOfRange, r.fetch(0, 10).Code)
		require.Equal(r.t, int64(10), r.nextOfBucket(Effort{}, 0, 10).Offset, "a committed offset stays")
	})
}

func TestAGapIsPassedBesideAGroupInsideTheLog(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.cache.cfg.GroupInLog = groupInLog(true)
		silentSince(r)
		r.trim(50)
		time.Sleep(MaxStale)
		for range 3 {
			require.Equal(r.t, span(50, 110), r.fetch(1, 20).offsets)
		}
		r.crash()
		r.cache.cfg.GroupInLog = groupInLog(true)
		r.produce(1, 0)
		for range 3 {
			require.Equal(r.t, []int64{110}, r.fetch(0, 10).offsets)
		}
		r.trim(60)
		time.Sleep(MaxStale)
		require.Equal(r.t, []int64{110}, r.fetch(0, 10).offsets)
		require.EqualValues(r.t, 1, r.cache.Stats().PassedDoubts, "the offsets after the gap are proved empty")
		require.Equal(r.t, 1, r.lines.FilterMessageSnippet("records were deleted before it read them").Len())
		require.Equal(r.t, 1, r.lines.FilterMessageSnippet("it is not known whether").Len())
		require.Equal(r.t, int64(10), r.nextOfBucket(Effort{}, 0, 10).Offset, "a reader that went on proves nothing")
	})
}

func groupInLog(inLog bool) func(context.Context, *Deletion) (bool, error) {
	return func(context.Context, *Deletion) (bool, error) { return inLog, nil }
}

func TestAnotherDaemonProvesAGapEmpty(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.produce(20, 1)
		r.produce(1, 0)
		r.trim(20)
		for _, epoch := range []int32{0, 7} {
			r.crash()
			r.cache.cfg.Known = func(context.Context, fetch.Search) []fetch.NextRecord {
				return []fetch.NextRecord{{Offset: 20, Epoch: epoch, Found: true}}
			}
			require.Equal(r.t, epoch == 0, r.fetch(0, 0).Code == 0, "only what it has read from the present leader counts")
			require.Zero(r.t, r.cache.Stats().PassedDoubts)
		}
	})
}

func TestAGapWaitsWhileTheGroupIsNotKnown(t *testing.T) {
	run(t, 0, func(r *rig) {
		r.produce(20, 0)
		r.trim(15)
		r.cache.cfg.GroupInLog = func(context.Context, *Deletion) (bool, error) { return true, context.DeadlineExceeded }
		require.Equal(r.t, codeNotLeader, r.fetch(0, 10).Code)
		r.cache.cfg.GroupInLog = groupInLog(true)
		time.Sleep(failedFor)
		require.Equal(r.t, span(15, 20), r.fetch(0, 10).offsets)
	})
}

// TestSummariesOfATruncatedLog say nothing of the offsets that the new leader has written anew.
func TestSummariesOfATruncatedLog(t *testing.T) {
	for name, refreshed := range map[string]bool{"seen before the deletion": true, "not seen": false} {
		t.Run(name, func(t *testing.T) {
			run(t, 0, func(r *rig) {
				silentSince(r)
				r.restart()
				r.elect(10)
				r.produce(100, 0)
				if refreshed {
					r.cache.Refresh(r.t.Context(), all)
					r.restart()
				}
				r.trim(100)
				require.Equal(r.t, codeOutOfRange, r.fetch(1, 0).Code)
				require.Equal(r.t, 1, r.lines.FilterMessageSnippet("it is not known whether").Len(), "its records were those of the old log")
				require.Equal(r.t, codeOutOfRange, r.fetch(0, 10).Code, "it had no records in the old log only")
			})
		})
	}
}

func TestCommittedOffsetPassesDeletedOffsetsOfOthers(t *testing.T) {
	run(t, 0, func(r *rig) {
		silentSince(r)
		r.restart()
		r.trim(100)
		require.Equal(r.t, int64(110), r.nextOfBucket(reads(5), 0, 10).Offset)
		next := r.nextOfBucket(reads(5), 0, 9)
		require.Equal(r.t, []any{int64(9), true, true}, []any{next.Offset, next.Found, next.Lost})
	})
}

// TestSummariesOfAShrunkenLog: a broker that starts on a backup writes offsets anew under the same leader epoch.
func TestSummariesOfAShrunkenLog(t *testing.T) {
	for name, meanwhile := range map[string]func(*rig){"the daemon runs": (*rig).publish, "it restarts": (*rig).restart} {
		t.Run(name, func(t *testing.T) {
			run(t, 0, func(r *rig) {
				refresh := func() {
					time.Sleep(MaxStale)
					shrunken := r.cache.Refresh(r.t.Context(), all)
					r.imageMu.Lock()
					r.image, _ = r.image.With(nil, func(log fetch.Log, _ fetch.Rule) bool { return !shrunken[log] })
					r.imageMu.Unlock()
					r.publish()
				}
				silentSince(r)
				meanwhile(r)
				time.Sleep(time.Minute)
				r.change(func() { r.batches, r.end = r.batches[:10], 10 })
				refresh()
				r.produce(100, 0)
				r.trim(100)
				time.Sleep(MaxStale)
				require.Equal(r.t, codeOutOfRange, r.fetch(0, 10).Code, "it had no records in the old log only")

				r.drain(0, 100)
				refresh()
				refresh()
				r.crash()
				r.trim(110)
				require.Zero(r.t, r.fetch(1, 100).Code, "the summary of the new log stays")
			})
		})
	}
}
