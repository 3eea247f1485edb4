package ranges_test

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
)

const parkAfter = 5 * time.Second

// probeWorld has consumers that fail on some records. Each commits a poll only if all of it has passed.
type probeWorld struct {
	*laneWorld
	bad, aborted map[int64]bool
	stable       int64 // the last stable offset; 0: the log end
	readsAborted bool
	leaves       bool // a consumer that fails leaves at once, and another comes; otherwise it is blocked until its next rebalance
	down         bool // all records fail
	paused       bool
	ignores      func(*plainConsumer, lane.Lane) bool // the application has paused that lane; nil: none
	failures     int
	blocked      map[*plainConsumer]bool
	served       map[*plainConsumer]map[int32]int64
}

func newProbeWorld(t *testing.T, members int, prepare ...func(*probeWorld)) *probeWorld {
	t.Helper()
	w := &probeWorld{
		laneWorld: newLaneWorld(t, func(c *group.Config) { c.Lanes.Inspects = true }),
		bad:       map[int64]bool{}, aborted: map[int64]bool{}, blocked: map[*plainConsumer]bool{}, served: map[*plainConsumer]map[int32]int64{},
	}
	w.rate = 1
	w.inspect, w.search = w.answerInspection, w.list
	for _, f := range prepare {
		f(w)
	}
	w.setParkAfter(parkAfter)
	w.add(members)
	w.run(10 * time.Second)
	return w
}

func (w *probeWorld) setParkAfter(d time.Duration) {
	req := w.Request("lanes")
	w.do(event.SetLanes{Req: req, Group: w.group, Mode: lane.On, Options: &lane.Options{ParkAfter: d}})
	require.Zero(w.T, w.replies[req])
}

func (w *probeWorld) limit(withAborted bool) int64 {
	if w.stable > 0 && !withAborted {
		return w.stable
	}
	return int64(len(w.keys))
}

func (w *probeWorld) records(l lane.Lane, from, below int64, most int, withAborted bool) (records []lane.Record) {
	for at := w.next(l.Range, from); l.Partition == 0 && at < below && len(records) < most; at = w.next(l.Range, at+1) {
		if withAborted || !w.aborted[at] {
			records = append(records, lane.Record{Offset: at, Slot: slotOf(w.keys[at])})
		}
	}
	return records
}

func (w *probeWorld) list(b *event.Backlog) {
	if !b.ForProbe {
		w.findBacklog(b)
		return
	}
	b.Limit = w.limit(b.WithAborted)
	for i := range b.Ranges {
		r := &b.Ranges[i]
		records := w.records(lane.Lane{Partition: b.Partition, Range: r.Range}, r.From, b.Limit, b.List, b.WithAborted)
		r.Next.Offset = b.Limit
		if len(records) > 0 {
			r.Next.Offset = records[0].Offset
		}
		b.Records = append(b.Records, records)
	}
}

func (w *probeWorld) answerInspection(in *event.Inspection) {
	in.Complete, in.Unguarded = true, true
	for _, c := range w.consumers {
		for i := range in.Holdings {
			h := &in.Holdings[i]
			if served, fetched := w.served[c][h.Number]; fetched && h.Client == c.client {
				h.Own, h.Version = true, 11
				h.Reading = event.Reading{
					GrantedAt: h.GrantedAt, Fetched: true, Idle: w.Now.Sub(c.fetchedAt[h.Number]), Last: c.positions[h.Number], Served: served,
					Uncommitted: w.readsAborted,
				}
			}
		}
	}
	passChallenges(in)
}

// write appends records, and returns the offset of the last.
func (w *probeWorld) write(n int) int64 {
	for range n {
		w.keys = append(w.keys, len(w.keys)%laneKeys)
		w.arrived, w.processed = append(w.arrived, w.Now), append(w.processed, 0)
	}
	w.logOf("t", 0)[1] = int64(len(w.keys))
	return int64(len(w.keys) - 1)
}

// poison appends a bad record behind some good ones.
func (w *probeWorld) poison() int64 {
	offset := w.write(20)
	w.bad[offset] = true
	return offset
}

func (w *probeWorld) run(d time.Duration) {
	for end := w.Now.Add(d); w.Now.Before(end); {
		w.write(w.rate)
		for _, c := range slices.Clone(w.consumers) {
			for i := 0; i < 2 && c.waitsFor != 0; i++ { // so that it may come and go between two lookups
				w.blocked[c], w.served[c] = false, map[int32]int64{}
				c.step()
			}
			if c.waitsFor == 0 {
				w.poll(c)
			}
			w.lookUp()
		}
		w.pass(2 * laneStep)
		w.lookUp()
	}
}

func (w *probeWorld) await(what string, done func() bool) {
	w.T.Helper()
	for end := w.Now.Add(5 * time.Minute); !done(); w.run(laneStep) {
		require.True(w.T, w.Now.Before(end), "awaiting %s; %q; the last notices: %+v", what, w.describe().Lanes.Notes, w.told[max(0, len(w.told)-12):])
	}
}

func (w *probeWorld) poll(c *plainConsumer) {
	c.beat()
	if c.mustJoin {
		w.served[c] = nil
		c.join()
		return
	}
	if w.blocked[c] || w.paused {
		return
	}
	done := make(map[int32]int64)
	for _, n := range slices.Sorted(maps.Keys(c.positions)) {
		if l, _ := w.table().Lane(n); w.ignores != nil && w.ignores(c, l) {
			continue
		}
		for _, r := range w.fetch(c, n) {
			if w.bad[r.Offset] || w.down {
				w.fail(c)
				return
			}
			w.processed[r.Offset]++
			done[n] = r.Offset + 1
		}
	}
	if len(done) > 0 {
		maps.Copy(c.positions, done)
		c.commitOffsets(done)
	}
}

func (w *probeWorld) fetch(c *plainConsumer, number int32) []lane.Record {
	end := w.limit(w.readsAborted)
	l, isLane := w.table().Lane(number)
	if !isLane {
		l.Partition, l.Range.Hi = number, 1<<32-1
		if w.table().Withholds(lane.Client(c.client), number, c.positions[number], w.Now.UnixMilli()) {
			end = 0
		}
	} else if at, held := w.table().HeldAt(lane.Client(c.client), l, w.Now.UnixMilli()); held {
		end = min(end, at)
	}
	records := w.records(l, c.positions[number], end, 500, w.readsAborted)
	c.fetchedAt[number] = w.Now
	w.served[c][number] = 0
	if isLane && len(records) > 0 {
		w.served[c][number] = records[len(records)-1].Offset + 1
	}
	return records
}

func (w *probeWorld) fail(c *plainConsumer) {
	w.failures++
	w.blocked[c] = true
	if w.leaves {
		w.stop(c)
		w.add(1)
	}
}

func (w *probeWorld) stop(c *plainConsumer) {
	w.consumers = slices.DeleteFunc(w.consumers, func(o *plainConsumer) bool { return o == c })
	w.do(event.Leave{Req: w.Request("leave"), Group: w.group, Members: []event.LeaveMember{{MemberID: c.id}}})
}

func (w *probeWorld) probe() *lane.Probe { return w.describe().Lanes.Probe }

func (w *probeWorld) awaitSuspect() {
	w.T.Helper()
	w.await("a suspect", func() bool { p := w.probe(); return p != nil && p.Suspect != nil && p.State == "trying" })
}

func (w *probeWorld) awaitPark(offset int64) {
	w.T.Helper()
	before := len(w.image().Parked())
	w.await("a park", func() bool { return len(w.image().Parked()) > before })
	require.True(w.T, slices.ContainsFunc(w.image().Parked(), func(s image.ParkedSlot) bool {
		return s.Offset == offset && s.Slot == slotOf(w.keys[offset]) && s.Cause == image.ParkedByProbe
	}), "offset %d is bad, and parked are %+v", offset, w.image().Parked())
}

func (w *probeWorld) retryAll() {
	w.do(event.ChangePark{Req: w.Request("retry"), Op: image.OpRetry, Group: w.group})
}
