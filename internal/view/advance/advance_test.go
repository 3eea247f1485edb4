package advance

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/view"
)

// world is a topic with one partition, of which some offsets are records of virtual partition 1; a daemon beside ours has read from
// offset 50 on.
type world struct {
	cache.Source
	*Advancer
	t        *testing.T
	stored   map[string]*Stored // by group, all for partition 1
	records  []int64
	end      int64
	epoch    int32
	epochEnd int64 // of epoch 3
	peer     func(offset int64) cache.Seen
	leads    bool
	searched []int64
	searches func() // called by each
	moved    int
}

func (w *world) Bounds(context.Context, cache.BoundsRequest) cache.FetchResponse {
	return cache.FetchResponse{Epoch: w.epoch, High: w.end}
}

func (w *world) EpochEnd(context.Context, fetch.Log, int32) cache.EpochEnd {
	return cache.EpochEnd{Epoch: w.epoch, BatchEpoch: 3, End: w.epochEnd}
}

// next reads 60 offsets at most.
func (w *world) next(offset int64) cache.Seen {
	seen := cache.Seen{To: min(w.end, offset+60), Epoch: w.epoch, BatchEpoch: w.epoch}
	for _, r := range slices.Backward(w.records) {
		if r >= offset && r <= seen.To {
			seen.To, seen.More = r, true
		}
	}
	return seen
}

func newWorld(t *testing.T, committed map[string]int64, records ...int64) *world {
	w := &world{t: t, stored: map[string]*Stored{}, records: records, end: 100, epoch: 3, leads: true, searches: func() {}}
	w.peer = w.next
	for g, offset := range committed {
		w.commit(g, offset, -1)
	}
	im := (&view.Image{}).With(view.View{Name: "v", ID: [16]byte{1}, Topic: "t", TopicID: [16]byte{2}, Partitions: 1, Factor: 4})
	w.Advancer = New(Config{
		Views: func() *view.Image { return im },
		Offsets: func([]view.View) (all []Stored) {
			for _, o := range w.stored {
				if w.leads {
					all = append(all, *o)
				}
			}
			return all
		},
		Source:  w,
		Refresh: func(context.Context, []string) error { return nil },
		Cached:  func(_ fetch.Bucket, offset int64) cache.Seen { return cache.Unseen(offset) },
		Peers: func(_ context.Context, places []Place) [][]cache.Seen {
			out := make([]cache.Seen, len(places))
			for i, p := range places {
				if out[i] = cache.Unseen(p.Offset); p.Offset >= 50 {
					out[i] = w.peer(p.Offset)
				}
			}
			return [][]cache.Seen{out, nil}
		},
		Search: func(_ context.Context, _ fetch.Bucket, offset int64, reads int) (cache.Seen, int) {
			defer w.searches()
			w.searched = append(w.searched, offset)
			return w.next(offset), reads - 1
		},
		Move: func(moves []Move) {
			for _, m := range moves {
				if o := w.stored[m.Group]; o.Offset == m.Offset {
					o.Offset, o.Epoch = m.To, m.Epoch
					w.moved++
				}
			}
		},
	})
	return w
}

func (w *world) commit(group string, offset int64, epoch int32) {
	w.stored[group] = &Stored{Committed{group, Place{"v", [16]byte{1}, 1, offset}}, epoch, offset}
}

// rounds runs some, and returns the offsets afterwards.
func (w *world) rounds(n int) map[string]int64 {
	for range n {
		w.Round(w.t.Context())
	}
	offsets := map[string]int64{}
	for g, o := range w.stored {
		offsets[g] = o.Offset
	}
	return offsets
}

func TestLagComesToRest(t *testing.T) {
	w := newWorld(t, map[string]int64{"done": 71, "far": 11, "paused": 31, "ended": 100}, 10, 30, 60, 70)
	require.Equal(t, int64(71), w.rounds(1)["done"], "a consumer that has just committed may go on by itself")
	require.Equal(t, map[string]int64{"done": 100, "far": 30, "paused": 60, "ended": 100}, w.rounds(1))
	require.ElementsMatch(t, []int64{11, 31}, w.searched, "Kafka is read where no daemon has read")

	w.rounds(2)
	require.Len(t, w.searched, 2, "there is a record, and no search until it is read")
	require.Equal(t, 3, w.moved)

	w.commit("paused", 61, -1)
	require.Equal(t, int64(70), w.rounds(2)["paused"])
}

func TestAFollowerMovesNothing(t *testing.T) {
	w := newWorld(t, map[string]int64{"done": 71})
	w.leads = false
	require.Equal(t, int64(71), w.rounds(3)["done"])
}

// TestPartitionWithoutAnOffset gets one only at the end of the log: anywhere else auto.offset.reset=latest would read old records.
func TestPartitionWithoutAnOffset(t *testing.T) {
	w := newWorld(t, map[string]int64{"g": -1})
	require.Equal(t, int64(-1), w.rounds(2)["g"], "60 offsets are read")
	require.Equal(t, int64(100), w.rounds(1)["g"])

	w = newWorld(t, map[string]int64{"g": -1}, 90)
	require.Equal(t, int64(-1), w.rounds(10)["g"])
	require.Equal(t, []int64{0}, w.searched)
}

func TestNoAdvanceByAnotherEpoch(t *testing.T) {
	w := newWorld(t, map[string]int64{"g": 71}, 80)
	w.peer = func(int64) cache.Seen { return cache.Seen{To: 100, Epoch: 2} }
	require.Equal(t, int64(80), w.rounds(2)["g"], "the other daemon has read a deposed leader's log")

	w = newWorld(t, map[string]int64{"g": 11})
	w.searches = func() { w.epoch, w.records, w.searches = 4, []int64{20}, func() {} }
	require.Equal(t, int64(11), w.rounds(2)["g"], "the leader has changed during the search")
	require.Equal(t, int64(20), w.rounds(1)["g"])
}

// TestTruncatedAdvanceIsTakenBack: the new log has a record at 85.
func TestTruncatedAdvanceIsTakenBack(t *testing.T) {
	w := newWorld(t, map[string]int64{"below": 71, "above": 90})
	require.Equal(t, map[string]int64{"below": 100, "above": 100}, w.rounds(2))
	w.epoch, w.epochEnd = 4, 100
	require.Equal(t, map[string]int64{"below": 100, "above": 100}, w.rounds(2), "a clean election")

	w.epoch, w.epochEnd, w.end, w.records = 5, 80, 120, []int64{85}
	require.Equal(t, map[string]int64{"below": 80, "above": 90}, w.rounds(1))
	for range 3 {
		require.Equal(t, map[string]int64{"below": 85, "above": 120}, w.rounds(1))
	}
	require.Equal(t, int32(3), w.stored["above"].Epoch, "its client must still find that its own commit was truncated")
}
