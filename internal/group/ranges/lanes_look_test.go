package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// lookWorld is a world that answers inspections.
type lookWorld struct {
	*watchdogWorld
	guarded     bool // Kafka has ACLs
	inspections int
}

func newLookWorld(t *testing.T, app application, options ...func(*group.Config)) *lookWorld {
	t.Helper()
	options = append(options, func(c *group.Config) { c.Lanes.Inspects = true })
	w := &lookWorld{watchdogWorld: &watchdogWorld{laneWorld: newLaneWorld(t, options...), app: &app}}
	w.inspect = w.answerInspection
	return w
}

func (w *lookWorld) answerInspection(in *event.Inspection) {
	w.inspections++
	in.Complete, in.Unguarded = !w.daemonDown, !w.guarded
	allowed := make(map[string]bool)
	for i := range in.Access {
		in.Access[i].Allowed = allowed
	}
	for _, c := range w.consumers {
		if c.app == nil {
			continue // it is just joining
		}
		allowed[c.id] = !c.app.stranger
		for i := range in.Holdings {
			h := &in.Holdings[i]
			if _, fetched := c.fetchedAt[h.Number]; h.Client != c.client || c.positions == nil || !fetched || w.daemonDown {
				continue
			}
			h.Fetched, h.Last = true, c.positions[h.Number]
			h.FirstKnown, h.First = true, c.starts[h.Number]
			h.Own, h.Version = true, 11
			if c.app.oldFetch {
				h.Version = 3
			}
			if from, to := h.GapOffsets(); w.next(h.Range, from) < to {
				h.Gap = event.GapRecords
			}
		}
	}
}

func (w *lookWorld) grow(n int, app *application) {
	w.start(n, app)
	w.run(15 * time.Second)
}

func TestUnfitMembersStayWhole(t *testing.T) {
	for cause, app := range map[string]application{
		"first_fetch":   {seek: func(_ int32, committed int64) int64 { return max(0, committed-20) }},
		"fetch_version": {oldFetch: true},
	} {
		t.Run(cause, func(t *testing.T) {
			for _, fix := range []string{"force", "rolling deployment"} {
				w := newLookWorld(t, app)
				w.begin()
				w.grow(3, w.app)
				w.requireFindings("withheld " + cause)
				w.Failover(true)
				w.run(15 * time.Second)
				w.requireFindings("withheld " + cause)
				require.False(t, w.isSplit())

				if fix == "force" {
					w.setSwitch(lane.On, lane.Options{Force: true})
					w.run(15 * time.Second)
					w.requireFindings("warning " + cause)
				} else {
					w.grow(4, &application{})
					w.consumers = append(w.consumers[4:], w.consumers[:4]...)
					w.keep(4)
					w.run(15 * time.Second)
					w.requireFindings()
				}
				require.Equal(t, 4, w.working(), fix)
			}
		})
	}
}

func TestAnEmptyPartitionIsNotSplitBeforeAMemberIsSeen(t *testing.T) {
	w := newLookWorld(t, application{neverAsks: true, onlyProgress: true})
	w.rate = 0
	w.grow(4, w.app)
	w.requireNote("until a member has asked")
	require.Nil(t, w.table())
}

func TestASeekInLanesOnlyIsWarnedOf(t *testing.T) {
	w := newLookWorld(t, application{seek: func(number int32, committed int64) int64 { return committed - int64(min(number, 50)) }})
	w.split()
	w.requireFindings("warning first_fetch")
	w.keep(1)
	w.run(15 * time.Second)
	w.requireFindings("warning first_fetch")
	require.NotNil(t, w.part(0).Lanes, "a merge would be one more wrong hand-over")
}

func TestFitMembersGetNoFinding(t *testing.T) {
	for name, disturb := range map[string]func(*lookWorld){
		"elections":                      func(w *lookWorld) { w.Failover(true) },
		"a daemon that stops responding": func(w *lookWorld) { w.daemonDown = len(w.consumers) > 1 },
		"ACLs and elections":             func(w *lookWorld) { w.guarded = true; w.Failover(true) },
	} {
		t.Run(name, func(t *testing.T) {
			w := newLookWorld(t, application{})
			for _, n := range []int{1, 2, 0, 1} {
				disturb(w)
				w.grow(n, w.app)
				w.requireFindings()
				require.Len(t, w.consumers, w.working())
			}
		})
	}
}

func TestGroupsAtRestAreNotInspected(t *testing.T) {
	w := newLookWorld(t, application{})
	w.setMode(lane.Off)
	w.grow(4, w.app)
	require.Zero(t, w.inspections)
	w.setMode(lane.On)
	w.split()
	require.Zero(t, w.finish())
	before := w.inspections
	w.run(time.Minute)
	require.Equal(t, before, w.inspections)
}

func TestAnOldClientAmongOthersLosesItsLanes(t *testing.T) {
	w := newLookWorld(t, application{})
	w.setMode(lane.NoMerge)
	w.split()
	w.grow(1, &application{oldFetch: true})
	w.requireFindings("withheld fetch_version")
	require.Empty(t, w.consumers[4].positions)
	require.Equal(t, 4, w.working())
}

func TestMembersWithoutReadCountForNothing(t *testing.T) {
	w := newLookWorld(t, application{})
	w.guarded = true
	w.setSwitch(lane.On, lane.Options{Force: true})
	w.begin()
	strangers := &application{stranger: true}
	w.grow(2, strangers)
	w.requireFindings("withheld acl")
	require.Nil(t, w.table())

	w.grow(1, w.app)
	w.grow(1, strangers)
	for _, c := range w.consumers {
		require.Equal(t, c.app.stranger, w.table().CountOf(lane.Client(c.client)) == 0)
		require.Equal(t, c.app.stranger, len(c.positions) == 0)
	}
	strangers.stranger = false
	w.run(15 * time.Second)
	w.requireFindings()
	require.Equal(t, 5, w.working())
}

func TestAnOldFormatIsReadWhole(t *testing.T) {
	w := newLookWorld(t, application{})
	w.setMode(lane.NoMerge)
	w.search = func(b *event.Backlog) {
		w.findBacklog(b)
		for i := range b.Ranges {
			if r := &b.Ranges[i]; r.From < min(w.oldTo, b.Limit) && r.Next.Offset >= w.oldFrom && b.Limit > w.oldFrom {
				r.Next.Offset = max(r.From, w.oldFrom)
				r.Pending, r.Refused = false, "an old format"
			}
		}
	}
	w.oldTo = 1200
	w.begin()
	w.grow(3, w.app)
	w.requireFindings("withheld format")
	require.Nil(t, w.table())
	w.run(20 * time.Second)
	require.Equal(t, 4, w.working())

	w.oldFrom = int64(len(w.keys)) + 50
	w.oldTo = w.oldFrom + 1000
	w.run(15 * time.Second)
	w.requireFindings("withheld format")
	require.Nil(t, w.part(0).Lanes)
	w.run(20 * time.Second)
	w.requireFindings()
	require.Equal(t, 4, w.working())
	require.Zero(t, w.finish())
}
