package rest

import (
	"context"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/kafka/feed"
	"github.com/coordinatord/coordinatord/internal/kafka/view"
)

// world is a topic with one partition of 100 offsets, of which some are records of virtual partition 1; a daemon beside ours has read from
// offset 50 on.
type world struct {
	committed map[string]int64 // by group, all for partition 1
	records   []int64
	leads     bool
	searched  []int64
	moved     int
}

func (w *world) next(offset int64) feed.Seen {
	for _, r := range w.records {
		if r >= offset {
			return feed.Seen{To: r, Epoch: 3, More: true}
		}
	}
	return feed.Seen{To: 100, Epoch: 3}
}

func (w *world) rester() *Rester {
	im := (&view.Image{}).With(view.View{Name: "v", ID: [16]byte{1}, Topic: "t", TopicID: [16]byte{2}, Partitions: 1, Factor: 4})
	return New(Config{
		Views: func() *view.Image { return im },
		Offsets: func([]view.View) (all []Committed) {
			for g, at := range w.committed {
				if w.leads {
					all = append(all, Committed{g, Place{"v", [16]byte{1}, 1, at}})
				}
			}
			return all
		},
		Ends:   func(context.Context, *view.View) []int64 { return []int64{100} },
		Cached: func(_ *view.View, _ int32, offset int64) feed.Seen { return feed.Seen{To: offset, Epoch: -1} },
		Ask: func(_ context.Context, places []Place) [][]feed.Seen {
			out := make([]feed.Seen, len(places))
			for i, p := range places {
				if out[i] = (feed.Seen{To: p.Offset, Epoch: -1}); p.Offset >= 50 {
					out[i] = w.next(p.Offset)
				}
			}
			return [][]feed.Seen{out, nil}
		},
		Search: func(_ context.Context, _ *view.View, _ int32, offset int64, reads int) (feed.Seen, int) {
			w.searched = append(w.searched, offset)
			return w.next(offset), reads - 1
		},
		Move: func(moves []Move) {
			for _, m := range moves {
				if w.committed[m.Group] == m.Offset {
					w.committed[m.Group] = m.To
					w.moved++
				}
			}
		},
	})
}

func TestLagComesToRest(t *testing.T) {
	w := &world{committed: map[string]int64{"done": 71, "far": 11, "paused": 31, "ended": 100}, records: []int64{10, 30, 60, 70}, leads: true}
	r := w.rester()
	r.round(t.Context())
	require.Equal(t, int64(71), w.committed["done"], "whoever has just committed may go on by itself")
	r.round(t.Context())
	require.Equal(t, map[string]int64{"done": 100, "far": 30, "paused": 60, "ended": 100}, w.committed)
	slices.Sort(w.searched)
	require.Equal(t, []int64{11, 31}, w.searched, "Kafka is read where no daemon has read")

	r.round(t.Context())
	r.round(t.Context())
	require.Len(t, w.searched, 2, "there is a record, and nobody looks again until it is read")
	require.Equal(t, 3, w.moved)

	w.committed["paused"] = 61
	r.round(t.Context())
	r.round(t.Context())
	require.Equal(t, int64(70), w.committed["paused"])
}

func TestWhoDoesNotLeadMovesNothing(t *testing.T) {
	w := &world{committed: map[string]int64{"done": 71}}
	r := w.rester()
	for range 3 {
		r.round(t.Context())
	}
	require.Equal(t, int64(71), w.committed["done"])
}
