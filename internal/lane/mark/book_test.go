package mark

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// world is a book in which all groups have stored the offset 500 for one lane.
type world struct {
	*Book
	t     *testing.T
	terms Terms
	now   time.Duration
	lease keyrange.Lease
}

// newWorld grants the lane to the member m of the group g.
func newWorld(t *testing.T) *world {
	w := &world{t: t, terms: Terms{Stored: 500}, now: time.Minute}
	w.Book = NewBook(func(string, Place) Terms { return w.terms })
	w.Follow("g", slices.Values([]Grant(nil)), false, 0)
	w.grant("g", "m", reader.Client)
	return w
}

func (w *world) grant(group, member string, c lane.Client) {
	w.lease++
	w.Follow(group, slices.Values([]Grant{{Place: place, Member: member, Client: c, Lease: w.lease}}), false, w.now)
}

func (w *world) serve(kind Kind, from, to int64) { w.Take([]Run{{reader, kind, from, to}}) }

func (w *world) admits(offset int64) bool {
	v, _, _ := w.Claim(&Claim{Reader: reader, Offset: offset}, false, w.now)
	return v.Admitted
}

// commit returns the outcome of a commit of the group g.
func (w *world) commit(offset int64) string {
	admitted, _ := w.Commit("g", place, w.terms.Stored, offset, ByCommit)
	switch isLost, _ := w.Of("g", place).Lost(); {
	case admitted:
		return "stored"
	case isLost:
		return "lost"
	}
	if w.TakeBreach("g") == nil {
		return "dropped"
	}
	return "breach"
}

func TestWhatACommitOf700Means(t *testing.T) {
	for name, test := range map[string]struct {
		before func(*world)
		want   string
	}{
		"nothing was served":      {func(*world) {}, "breach"},
		"it was served":           {func(w *world) { w.serve(Served, 500, 700) }, "stored"},
		"all but one offset":      {func(w *world) { w.serve(Served, 500, 699) }, "breach"},
		"runs in any order":       {func(w *world) { w.Take([]Run{{reader, Served, 600, 700}, {reader, Served, 500, 600}}) }, "stored"},
		"a run beyond a hole":     {func(w *world) { w.serve(Served, 600, 700) }, "lost"},
		"no record lies between":  {func(w *world) { w.Take([]Run{{Reader{Place: place}, Empty, 500, 700}}) }, "stored"},
		"the lane was advanced":   {func(w *world) { w.terms.Stored = 650; w.serve(Served, 650, 700) }, "stored"},
		"out of range":            {func(w *world) { w.serve(Reset, 500, 500) }, "stored"},
		"retention has passed it": {func(w *world) { w.Take([]Run{{Reader{Place: place}, Deleted, 500, 501}}) }, "stored"},
		"but not the other lanes": {func(w *world) {
			w.terms.All = new(keyrange.Frontier)
			w.terms.All.Raise(keyrange.Whole(), keyrange.Position{Offset: 600})
			w.Take([]Run{{Reader{Place: place}, Deleted, 500, 501}})
		}, "breach"},
		"or only another group":    {func(w *world) { w.Take([]Run{{Reader{Place: place}, Deleted, 400, 500}}) }, "breach"},
		"out of range after a hop": {func(w *world) { w.serve(Reset, 600, 600) }, "breach"},
		"a reset lasts for one":    {func(w *world) { w.serve(Reset, 500, 500); w.admits(600) }, "lost"},
		"it was served long ago":   {func(w *world) { w.serve(Recalled, 0, 700) }, "breach"},
		"to another client id":     {func(w *world) { w.Take([]Run{{Reader{lane.Client{ID: "d", Host: "/h"}, place}, Served, 500, 700}}) }, "breach"},
		"behind source NAT":        {func(w *world) { w.Take([]Run{{Reader{lane.Client{ID: "c", Host: "/i"}, place}, Served, 500, 700}}) }, "stored"},
		"to a group on another host": {func(w *world) {
			elsewhere := lane.Client{ID: "c", Host: "/i"}
			w.grant("h", "n", elsewhere)
			w.Take([]Run{{Reader{elsewhere, place}, Served, 500, 700}})
		}, "breach"},
		"under its former member id": {func(w *world) { w.serve(Served, 500, 700); w.grant("g", "n", reader.Client) }, "dropped"},
		"before another member had the lane": {func(w *world) {
			w.serve(Served, 500, 700)
			w.grant("g", "n", lane.Client{ID: "d", Host: "/h"})
			w.grant("g", "m", reader.Client)
		}, "dropped"},
		"before a merge": {func(w *world) {
			w.serve(Served, 500, 700)
			w.Follow("g", slices.Values([]Grant(nil)), false, w.now)
			w.grant("g", "m", reader.Client)
		}, "dropped"},
		"before the group was empty": {func(w *world) { w.Forget("g"); w.grant("g", "n", reader.Client) }, "dropped"},
		"less to the former owner":   {func(w *world) { w.serve(Served, 500, 699); w.grant("g", "n", reader.Client) }, "breach"},
		"to the former owner, and the member fetches there": {func(w *world) {
			w.serve(Served, 500, 700)
			w.grant("g", "n", reader.Client)
			w.Claim(&Claim{Reader: reader, Offset: 700}, true, w.now)
		}, "breach"},
		"under its former grant": {func(w *world) {
			w.serve(Served, 500, 700)
			w.grant("g", "", lane.Client{})
			w.grant("g", "m", reader.Client)
		}, "stored"},
		"before a truncation":     {func(w *world) { w.serve(Served, 500, 700); w.Truncated("g", place); w.grant("g", "m", reader.Client) }, "lost"},
		"a daemon has restarted":  {func(w *world) { w.Cover(Coverage{For: time.Second}, w.now+2*time.Second) }, "lost"},
		"it did before the grant": {func(w *world) { w.Cover(Coverage{For: 3 * time.Second}, w.now+2*time.Second) }, "breach"},
		"a daemon is absent":      {func(w *world) { w.Cover(Coverage{For: time.Minute, Absent: true}, w.now) }, "lost"},
		"and was at a new grant": {func(w *world) {
			w.Cover(Coverage{For: time.Minute, Absent: true}, w.now)
			w.commit(700)
			w.grant("g", "m", reader.Client)
			w.Claim(&Claim{Reader: reader, Offset: 700}, true, w.now)
		}, "breach"},
		"it comes late from the grant before": {func(w *world) {
			w.Cover(Coverage{For: time.Minute, Absent: true}, w.now)
			w.commit(690)
			w.grant("g", "m", reader.Client)
		}, "dropped"},
		"a report overtakes the recall of a new leader": {func(w *world) {
			w.Forget("g")
			w.Follow("g", slices.Values([]Grant{{Place: place, Member: "m", Client: reader.Client}}), true, w.now)
			w.serve(Served, 600, 700)
			w.serve(Recalled, 400, 600)
		}, "stored"},
		"a connection resumes after the commit without a claim": {func(w *world) { w.terms.ResumesAfter = true; w.serve(Served, 501, 700) }, "stored"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			test.before(w)
			require.Equal(t, test.want, w.commit(700))
		})
	}
}

func TestATransactionThatNamesNoMemberIsNoBreachByItself(t *testing.T) {
	w := newWorld(t)
	admitted, _ := w.Commit("g", place, 500, 700, ByAnonymous)
	require.False(t, admitted)
	require.Nil(t, w.TakeBreach("g"))

	w.Claim(&Claim{Reader: reader, Offset: 700}, true, w.now)
	w.Commit("g", place, 500, 700, ByAnonymous)
	require.NotNil(t, w.TakeBreach("g"), "the owner fetches there too")
}

func TestTheAllowanceIsOneOffsetAfterTheStoredOne(t *testing.T) {
	w := newWorld(t)
	require.False(t, w.admits(501))
	w.terms.ResumesAfter = true
	require.True(t, w.admits(501))
	require.False(t, w.admits(502))
}

func TestTheAllowancePassesNoRecordToWhichTheLaneWasAdvanced(t *testing.T) {
	w := newWorld(t)
	w.terms.ResumesAfter, w.terms.Stored = true, 520
	w.Of("g", place).AdvancedTo(520)
	require.False(t, w.admits(521))
	w.grant("g", "next", reader.Client)
	require.False(t, w.admits(521))

	w.terms.Stored = 530
	require.True(t, w.admits(531), "a member has committed that offset")
}

func TestTheAllowanceIsForTheFirstFetchOfAGrant(t *testing.T) {
	w := newWorld(t)
	w.terms.ResumesAfter = true
	require.True(t, w.admits(500))
	require.False(t, w.admits(501), "a seek by one")

	w.grant("g", "m", reader.Client)
	w.serve(Served, 500, 600)
	w.terms.Stored = 600
	require.False(t, w.admits(601), "a seek by one after a commit")

	w.grant("g", "m", reader.Client)
	require.True(t, w.admits(601))

	w.Forget("g")
	w.Follow("g", slices.Values([]Grant{{Place: place, Member: "m", Client: reader.Client}}), true, w.now)
	require.False(t, w.admits(601), "a new leader cannot know that it is the first")
}

func TestWhenAFetchCountsAgainstTheMember(t *testing.T) {
	alone := Claim{Reader: reader, Offset: 700, RefusedFor: claimPatience, AdmittedAgo: Never, OthersIdle: Never}
	for name, test := range map[string]struct {
		change func(*world, *Claim)
		counts bool
	}{
		"nobody else reads":                 {func(*world, *Claim) {}, true},
		"the member's fetch may still come": {func(_ *world, c *Claim) { c.RefusedFor = time.Second }, false},
		"another connection has read":       {func(_ *world, c *Claim) { c.OthersIdle = 9 * time.Second }, false},
		"but before the grant":              {func(_ *world, c *Claim) { c.OthersIdle = 11 * time.Second }, true},
		"or before this one took over":      {func(_ *world, c *Claim) { c.OthersIdle, c.AdmittedAgo = 9*time.Second, 8*time.Second }, true},
		"another group has that client":     {func(w *world, _ *Claim) { w.grant("h", "n", reader.Client) }, false},
	} {
		t.Run(name, func(t *testing.T) {
			w, c := newWorld(t), alone
			test.change(w, &c)
			v, _, changed := w.Claim(&c, true, w.now+10*time.Second)
			require.False(t, v.Admitted)
			require.Equal(t, test.counts, slices.Contains(changed, "g"))
			require.Equal(t, test.counts, w.TakeBreach("g") != nil)
		})
	}
}

func TestACrashStallsNoGroupsThatShareAClient(t *testing.T) {
	w := newWorld(t)
	w.grant("h", "n", reader.Client)
	w.now += 10 * time.Second
	w.Cover(Coverage{For: 5 * time.Second}, w.now)
	claim := &Claim{Reader: reader, Offset: 700, RefusedFor: claimPatience, AdmittedAgo: Never}
	_, _, changed := w.Claim(claim, true, w.now)
	require.Equal(t, []string{"g", "h"}, changed)
	for group, member := range map[string]string{"g": "m", "h": "n"} {
		require.True(t, w.Of(group, place).IsLost())
		require.Nil(t, w.TakeBreach(group))
		w.grant(group, member, reader.Client)
	}
	_, _, changed = w.Claim(claim, true, w.now)
	require.Empty(t, changed, "a stranger at that offset causes no second grant")
}

func TestOwnOffsetsAreBelievedOnlyWhereTheyWere(t *testing.T) {
	w := newWorld(t)
	w.terms.OwnOffsets = true
	w.Cover(Coverage{}, w.now+time.Second)
	w.now += 2 * time.Second
	require.Equal(t, "lost", w.commit(700))
	w.grant("g", "m", reader.Client)
	require.False(t, w.admits(701))
	require.True(t, w.admits(690))
	require.False(t, w.admits(700), "only the first fetch")
}

func TestMarksEndWithTheirLanes(t *testing.T) {
	w := newWorld(t)
	w.grant("h", "n", reader.Client)
	w.Follow("g", slices.Values([]Grant(nil)), false, w.now)
	require.Nil(t, w.Of("g", place))
	w.Forget("g")
	w.Forget("h")
	require.Empty(t, w.byPlace)
	require.Empty(t, w.groups)
}
