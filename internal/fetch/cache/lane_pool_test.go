package cache

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/keyrange"
)

// drainedLane is a lane in a drain.
type drainedLane struct {
	Part
	pending []int64
}

// unevenLanes writes records of many keys, and returns 48 lanes of three widths.
func (r *rig) unevenLanes(records int) (lanes []*drainedLane) {
	for first := 0; first < 256; {
		width := []int{10, 4, 2}[len(lanes)%3]
		l := &drainedLane{Part: r.lanePart(first, 0)}
		first += width
		l.Ranges[0].Hi = laneOf(first - 1).Hi
		lanes = append(lanes, l)
	}
	keys := make([]string, records)
	for i := range keys {
		keys[i] = fmt.Sprint("key", i)
		slot := keyrange.Slot([]byte(keys[i]), 0)
		l := lanes[slices.IndexFunc(lanes, func(l *drainedLane) bool { return l.Ranges[0].Has(slot) })]
		l.pending = append(l.pending, int64(i))
	}
	for batch := range slices.Chunk(keys, 16) {
		r.write(batch...)
	}
	return lanes
}

// dealLanes gives each member about the same pending records.
func dealLanes(lanes []*drainedLane, members int) [][]*drainedLane {
	owned, loads := make([][]*drainedLane, members), make([]int, members)
	slices.SortStableFunc(lanes, func(a, b *drainedLane) int { return cmp.Compare(len(b.pending), len(a.pending)) })
	for _, l := range lanes {
		m := slices.Index(loads, slices.Min(loads))
		owned[m] = append(owned[m], l)
		loads[m] += len(l.pending)
	}
	return owned
}

// poll fetches so many records of a member's lanes, with turns and limits like those of the gateway, and returns how many it has got.
func (r *rig) poll(member int, lanes []*drainedLane, records int) (got int) {
	lanes = slices.DeleteFunc(slices.Clone(lanes), func(l *drainedLane) bool { return len(l.pending) == 0 })
	req := Request{Reader: uint64(member), MaxLaneRecords: records}
	for _, l := range lanes {
		l.Lane = &Lane{End: NoEnd, MaxRecords: max(8, records/len(lanes)), Pooled: true, Due: time.Since(time.Unix(0, int64(l.Turn))) > 10*time.Second}
		req.Parts = append(req.Parts, l.Part)
	}
	for i, resp := range r.request(req, 0) {
		if l, n := lanes[i], len(resp.offsets); n > 0 {
			require.Equal(r.t, l.pending[:n], resp.offsets)
			l.pending, l.Offset = l.pending[n:], resp.next
			l.Turn = uint64(time.Now().UnixNano())
			got += n
		}
	}
	return got
}

func TestADeepBacklogIsReadAboutOnce(t *testing.T) {
	const cacheBytes, records, members, perSecond = 4 << 20, 24_000, 16, 32
	for name, present := range map[string]func(second int) int{
		"at once":    func(second int) int { return 1 + members*(second/3) },
		"one by one": func(second int) int { return 1 + second/3 },
	} {
		t.Run(name, func(t *testing.T) {
			run(t, cacheBytes, func(r *rig) {
				r.valueBytes = 6 * cacheBytes / records
				r.deleteOnly = true
				lanes, polls := r.unevenLanes(records), 0
				var owned [][]*drainedLane
				for second, left := 0, records; left > 0; second++ {
					if n := min(present(second), members); n != len(owned) {
						owned = dealLanes(lanes, n)
					}
					for member, own := range owned {
						left -= r.poll(member, own, perSecond)
						polls++
						time.Sleep(time.Second / time.Duration(len(owned)))
					}
					require.Less(r.t, polls, records/perSecond*5/4, "responses are full")
				}
				require.Less(r.t, float64(r.cache.Stats().Read)/float64(r.size()), 2.0)
			})
		})
	}
}

func TestALaneYieldsToLowerOnes(t *testing.T) {
	for _, tt := range []struct {
		name string
		edit func(low, high *Part)
		want [2]int
	}{
		{"the lower lane has both limits", func(_, _ *Part) {}, [2]int{8, 0}},
		{"level lanes share", func(low, high *Part) { high.Offset = low.Offset }, [2]int{4, 4}},
		{"the lower lane fills its bytes", func(low, _ *Part) { low.MaxBytes, low.Lane.MaxRecords = 4500, 1000 }, [2]int{3, 0}},
		{"the higher lane is not pooled", func(_, high *Part) { high.Lane.Pooled = false }, [2]int{4, 4}},
		{"the higher lane is near the end", func(_, high *Part) { high.Offset = 1900 }, [2]int{8, 0}},
		{"the lower lane is held", func(low, _ *Part) { low.Lane.End = 0 }, [2]int{0, 8}},
		{"the lower lane is quiet", func(low, _ *Part) { low.Ranges[0] = laneOf(3) }, [2]int{0, 8}},
		{"the lower lane is not cached", func(low, _ *Part) { low.Offset = 700 }, [2]int{8, 0}},
		{"the higher lane is due", func(_, high *Part) { high.Lane.Due = true }, [2]int{8, 1}},
	} {
		run(t, 4<<20, func(r *rig) {
			r.cache.cfg.ReadBytes, r.valueBytes = 64<<10, 1000
			r.writeLanes(1000, 1, 2)
			parts := []Part{r.lanePart(1, 0), r.lanePart(2, 1000), r.lanePart(2, 1900)}
			for _, p := range parts {
				p.Lane.MaxRecords, p.Lane.Pooled = 4, true
				r.fetchLanes(NoMarker, p)
			}
			tt.edit(&parts[0], &parts[1])
			got := r.request(Request{Parts: parts[:2], MaxLaneRecords: math.MaxInt}, maxWait)
			require.Equal(r.t, tt.want, [2]int{len(got[0].offsets), len(got[1].offsets)}, tt.name)
			require.LessOrEqual(r.t, got[0].took, roundTrip, tt.name)
		})
	}
}
