package feed

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestWhereAVirtualPartitionGoesOn: whoever asks is told of the next record, or of the end, however much of others' lies between.
func TestWhereAVirtualPartitionGoesOn(t *testing.T) {
	l := newLog()
	feeds, v := newFeeds(t, l, 0)
	for range 50 {
		l.write(keyIn(v, 0), keyIn(v, 1))
	}
	l.write(keyIn(v, 2))
	for range 20 {
		l.write(keyIn(v, 0))
	}
	require.Equal(t, Seen{To: 5, Epoch: -1}, feeds.Cached(v, 2, 5), "nobody has read anything")

	seen, left := feeds.Search(t.Context(), v, 2, 5, 20)
	require.Equal(t, Seen{To: 44}, seen, "as far as the reads went")
	require.Zero(t, left)
	seen, left = feeds.Search(t.Context(), v, 2, 5, 100)
	require.Equal(t, Seen{To: 100, More: true}, seen)
	require.Positive(t, left)
	seen, _ = feeds.Search(t.Context(), v, 2, 101, 100)
	require.Equal(t, Seen{To: 121}, seen, "the end")
	require.Equal(t, seen, feeds.Cached(v, 2, 110))
	require.Equal(t, Seen{To: 6, More: true}, feeds.Cached(v, 1, 6))
}

// TestWhoIsFarBehindPushesOutNothing that others are about to read.
func TestWhoIsFarBehindPushesOutNothing(t *testing.T) {
	l := newLog()
	feeds, v := newFeeds(t, l, 22*grain) // room for all reads ahead, in whatever order they end
	for range 600 {
		l.write(keyIn(v, 0), keyIn(v, 1), keyIn(v, 2), keyIn(v, 3))
	}
	feed := feeds.Of(v, 0, false)
	read := func(sub int32, offset int64) int64 {
		got := await(t, feed, sub, offset)
		got.Release()
		return got.After
	}
	const tail = 2000
	at := []int64{tail, tail, tail, 0}
	for step := range 50 {
		for i := 0; i < 8 && at[3] < tail/2; i++ { // the one behind reads faster, and stays behind
			at[3] = read(3, at[3])
		}
		for sub := range int32(3) {
			if step >= 2*int(sub) { // one after the other comes by
				at[sub] = read(sub, at[sub])
			}
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for offset, n := range l.reads {
		if offset >= tail {
			require.Equal(t, 1, n, "offset %d", offset)
		}
	}
}
