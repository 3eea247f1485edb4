package ranges_test

import (
	"maps"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// application has the habits that consumers share. The zero value behaves well.
type application struct {
	skips      func(number int32) bool // the numbers that it does not fetch; nil: none
	elects     bool                    // it commits only while it holds partition 0
	contiguous bool                    // its commits pass no gap
	interval   time.Duration           // between its commits
	careless   bool                    // it does not commit when it gives its numbers up
	loadTime   time.Duration           // from an assignment of lanes to its OffsetFetch
	store      map[int32]int64         // its own offsets, from which it resumes; nil: none

	onlyProgress bool // it commits no number in which it has processed nothing
	transacts    bool // it commits in transactions

	idPrefix      string // of its default client id
	keepsPosition bool   // it does not ask for a number that it gets back in the same rebalance, like kafka-python

	neverAsks bool // it sends no OffsetFetch
	oldFetch  bool
	stranger  bool                                      // it lacks READ
	seek      func(number int32, committed int64) int64 // may be nil
}

func skipsLanes(number int32) bool { return number > 0 }
func skipsAll(int32) bool          { return true }

// conduct is a consumer's application, and its fetches since its last assignment.
type conduct struct {
	app                           *application // nil: it behaves well
	grantedAt, loadedAt, commitAt time.Time
	kept                          map[int32]int64 // its positions during a rebalance
	starts                        map[int32]int64
	fetchedAt                     map[int32]time.Time
}

func (c *plainConsumer) loadsState(r event.SyncResult) bool {
	if c.app == nil || r.Shared == nil || len(r.Shared.Topics) == 0 || r.Shared.Topics[0].Partitions[0].Partition == 0 {
		c.grantedAt = c.w.Now
		return false
	}
	if c.loadedAt.IsZero() {
		c.grantedAt = c.w.Now
		c.loadedAt = c.w.Now.Add(c.app.loadTime)
	}
	return c.w.Now.Before(c.loadedAt)
}

func (c *plainConsumer) startOf(number int32) event.FetchedPartition {
	if c.app != nil && c.app.neverAsks {
		return c.w.fetched(number)
	}
	at := c.w.fetchedBy(&c.client.ID, number)
	if c.app != nil && c.app.seek != nil {
		at.Offset = c.app.seek(number, at.Offset)
	}
	return at
}

func (c *plainConsumer) resume() {
	c.loadedAt = time.Time{}
	for n := range c.positions {
		if c.app != nil && c.app.store[n] > 0 {
			c.positions[n] = c.app.store[n]
		}
	}
	c.starts = maps.Clone(c.positions)
	c.fetchedAt = make(map[int32]time.Time)
}

func (c *plainConsumer) fetches(number int32) bool {
	if c.app == nil {
		return true
	}
	if c.app.skips != nil && c.app.skips(number) {
		return false
	}
	c.fetchedAt[number] = c.w.Now
	return true
}

func (c *plainConsumer) commitAtPoll() {
	w, app := c.w, c.app
	if app == nil {
		c.commit()
		return
	}
	if app.store != nil {
		for n, position := range c.positions {
			if position != c.starts[n] { // it stores offsets with rows
				app.store[n] = position
			}
		}
	}
	if _, elected := c.positions[0]; app.elects && !elected || len(c.positions) == 0 || c.silent {
		return
	}
	if !w.Now.Before(c.commitAt) {
		c.commitAt = w.Now.Add(app.interval)
	} else if app.careless || !c.mustRejoin() {
		return
	}
	offsets := maps.Clone(c.positions)
	for n := range offsets {
		if l, ok := w.table().Lane(n); ok && app.contiguous {
			offsets[n] = c.starts[n]
			for offsets[n] < c.positions[n] && w.next(l.Range, offsets[n]) == offsets[n] {
				offsets[n]++
			}
		}
	}
	maps.DeleteFunc(offsets, func(n int32, offset int64) bool { return app.onlyProgress && offset == c.starts[n] })
	switch {
	case len(offsets) == 0:
	case app.transacts:
		require.Equal(w.T, image.None, c.transact(offsets, image.TxnCommitted))
	default:
		c.commitOffsets(offsets)
	}
}

func (c *plainConsumer) mustRejoin() bool {
	w := c.w
	if w.Now.Before(c.beatAt) {
		return false
	}
	req := w.Request("beat")
	w.do(event.Heartbeat{Req: req, Group: w.group, MemberID: c.id, Generation: c.generation})
	return w.replies[req] != event.HeartbeatResult{}
}

// watchdogWorld is a world whose lookups also report the consumers' fetches.
type watchdogWorld struct {
	*laneWorld
	app        *application
	daemonDown bool // so fetches are not known
	daemonGone bool // the cluster has noticed that, and asks only the others
}

// newWatchdogWorld returns a group without members. Its producer is slow, since these tests take minutes.
func newWatchdogWorld(t *testing.T, group string, app application) *watchdogWorld {
	t.Helper()
	w := &watchdogWorld{laneWorld: newLaneWorld(t), app: &app}
	w.group = group
	w.rate = 1
	w.setMode(lane.On)
	w.search = func(b *event.Backlog) {
		w.findBacklog(b)
		for i := range b.Ranges {
			b.Ranges[i].Reading = w.readingOf(b.Ranges[i].Range, b.AskedAt)
			b.Ranges[i].Reading.DaemonGone = w.daemonGone
		}
	}
	return w
}

func (w *watchdogWorld) readingOf(r keyrange.Range, now time.Duration) (reading event.Reading) {
	if w.daemonDown {
		return reading
	}
	for _, c := range w.consumers {
		held := event.Reading{Idle: w.Now.Sub(c.grantedAt), GrantedAt: now - w.Now.Sub(c.grantedAt)}
		if !c.loadedAt.IsZero() {
			reading = held
		}
		for n, position := range c.positions {
			if l, isLane := w.table().Lane(n); isLane && l.Range != r || !isLane && r != keyrange.Whole() {
				continue
			}
			if at, ok := c.fetchedAt[n]; ok {
				return event.Reading{GrantedAt: held.GrantedAt, Idle: w.Now.Sub(at), Fetched: true, Last: position, First: c.starts[n], FirstKnown: true}
			}
			return held
		}
	}
	return reading
}

func (w *watchdogWorld) start(n int, app *application) {
	w.add(n)
	for _, c := range w.consumers[len(w.consumers)-n:] {
		c.app = app
	}
}

// begin lets one member commit a few times.
func (w *watchdogWorld) begin() {
	w.start(1, w.app)
	w.run(3*time.Second + 3*w.app.interval)
}

// split brings the group to four members with lanes.
func (w *watchdogWorld) split() {
	w.T.Helper()
	if len(w.consumers) == 0 {
		w.begin()
	}
	w.start(4-len(w.consumers), w.app)
	w.run(15 * time.Second)
	require.NotNil(w.T, w.part(0).Lanes, w.picture())
}

func (w *watchdogWorld) setSwitch(mode lane.Mode, options lane.Options) {
	w.do(event.SetLanes{Req: w.Request("lanes"), Group: w.group, Mode: mode, Options: &options})
}

// requireFindings compares the findings, each as "kind cause".
func (w *laneWorld) requireFindings(want ...string) {
	w.T.Helper()
	var got []string
	d := w.describe().Lanes
	for _, f := range d.Findings {
		got = append(got, string(f.Kind)+" "+string(f.Cause))
		require.Contains(w.T, d.Notes, f.Text)
	}
	require.ElementsMatch(w.T, want, got, "%q", d.Notes)
}
