package readers

import (
	"encoding/json"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// grantRig follows a grant of number 0, whose committed offset is 100.
type grantRig struct {
	*rig
	at          time.Time
	uncommitted bool
	held        bool
	chosen      int64
	transit     time.Duration // of the inquiry, and again of its reply
}

func (r *grantRig) grant() {
	r.now = r.now.Add(time.Second)
	r.at = r.now
	r.assign("g", assignment{"m": {0}})
}

func (r *grantRig) fetchFrom(c *Conn, from string, offsets ...int64) *Conn {
	for _, offset := range offsets {
		r.now = r.now.Add(100 * time.Millisecond)
		c.Note("app", from, 11, fetchOf(11, 0, offset, 0).AppendTo(nil), r.now)
	}
	return c
}

func (r *grantRig) connect(offsets ...int64) *Conn {
	return r.fetchFrom(r.registry.Open(), host, offsets...)
}

func (r *grantRig) reading() Reading {
	q := Inquiry{Traces: []TraceQuery{{ClientID: ClientOf("app", ""), Topic: "orders", ID: ordersID, Within: time.Hour}}}
	q.Traces[0].Client, q.Traces[0].Group = ClientOf("app", host), GroupKey("g")
	replies := []*Reply{r.registry.Reply(&q, r.now)}
	replies[0].Sent = r.now.Add(-r.transit)
	replies[0].Received = r.now.Add(r.transit)
	if r.silent {
		replies = append(replies, nil)
	}
	g := Grant{Group: "g", Client: ClientOf("app", host), Topic: "orders", At: r.at, Low: 100, High: 101, Held: r.held, Chosen: r.chosen}
	if r.uncommitted {
		g.Low, g.High = -1, 0
	}
	return r.Attribute(g, replies, 0)
}

func TestFirstFetchOfAGrant(t *testing.T) {
	const unknown = -1
	for name, test := range map[string]struct {
		play func(r *grantRig, old *Conn)
		want int64
	}{
		"at the commit":    {func(r *grantRig, _ *Conn) { r.connect(100, 150, 20) }, 100},
		"beyond it":        {func(r *grantRig, _ *Conn) { r.connect(500, 600) }, 500},
		"a reconnect":      {func(r *grantRig, _ *Conn) { r.connect(100).Close(); r.connect(150) }, 100},
		"a rewind":         {func(r *grantRig, old *Conn) { r.fetchFrom(old, host, 40, 200) }, 40},
		"an old position":  {func(r *grantRig, old *Conn) { r.now = r.now.Add(resumeAfter); r.fetchFrom(old, host, 90, 200) }, 90},
		"a quiet log":      {func(r *grantRig, old *Conn) { r.uncommitted = true; r.fetchFrom(old, host, 90, 90) }, 90},
		"a log read again": {func(r *grantRig, old *Conn) { r.uncommitted = true; r.fetchFrom(old, host, 0, 90) }, unknown},
		"a long quiet log": {func(r *grantRig, old *Conn) {
			r.uncommitted = true
			r.now = r.now.Add(2 * historyLinger)
			r.fetchFrom(old, host, 90)
		}, 90},
		"two policies":      {func(r *grantRig, _ *Conn) { r.uncommitted = true; r.connect(0); r.connect(500) }, unknown},
		"a retry":           {func(r *grantRig, old *Conn) { r.fetchFrom(old, host, 100, 200, 150) }, unknown},
		"an old connection": {func(r *grantRig, old *Conn) { r.fetchFrom(old, host, 100).Close(); r.connect(150) }, unknown},
		"another reader":    {func(r *grantRig, _ *Conn) { r.connect(0); r.connect(101) }, 101},
		"another group":     {func(r *grantRig, _ *Conn) { r.assign("h", assignment{"x": {0}}); r.connect(0) }, unknown},
		"source NAT":        {func(r *grantRig, _ *Conn) { r.fetchFrom(r.registry.Open(), "/nat", 100).Close(); r.connect(150) }, 100},
		"a challenge beside a neighbour": {func(r *grantRig, old *Conn) {
			r.chosen = 40
			r.assign("h", assignment{"x": {0}})
			r.fetchFrom(old, host, 100, 150)
			r.connect(40, 40)
		}, 40},
		"a seek away from the chosen offset": {func(r *grantRig, _ *Conn) { r.chosen = 40; r.connect(40, 100) }, 100},
		"a silent daemon":                    {func(r *grantRig, _ *Conn) { r.silent = true; r.connect(150) }, unknown},
		"a restart":                          {func(r *grantRig, _ *Conn) { r.registry.CoverFrom(r.now.Add(1)); r.connect(150) }, unknown},
		"a crash":                            {func(r *grantRig, _ *Conn) { r.connect(40).Close() }, 40},
		"many reconnects": {func(r *grantRig, _ *Conn) {
			for i := range int64(maxClosedRuns + 1) {
				r.connect(100 + 10*i).Close()
			}
			r.connect(200)
		}, unknown},
		"an expired history": {func(r *grantRig, old *Conn) {
			old.Close()
			r.connect(100).Close()
			r.now = r.now.Add(2 * historyLinger)
			r.connect(150)
		}, unknown},
	} {
		r := &grantRig{rig: newRig()}
		old := r.connect(90)
		r.grant()
		test.play(r, old)
		got := r.reading()
		require.True(t, got.Fetched, name)
		require.False(t, got.Ambiguous, name)
		if !got.FirstKnown {
			got.First = unknown
		}
		require.Equal(t, test.want, got.First, name)
	}
}

func TestAReaderThatRestsAtTheLogEndRaisesNoDoubt(t *testing.T) {
	for name, test := range map[string]struct {
		member, neighbour []int64 // the fetch offsets since the grant
		known             bool
	}{
		"both rest":                    {[]int64{500}, []int64{500}, true},
		"the member has not fetched":   {nil, []int64{500}, false},
		"one has read up to the end":   {[]int64{0, 500}, []int64{500}, false},
		"one has read the log again":   {[]int64{500}, []int64{0, 500}, false},
		"one has read further records": {[]int64{510}, []int64{500, 510}, false},
	} {
		r := &grantRig{rig: newRig(), uncommitted: true}
		neighbour := r.connect(0, 500)
		r.grant()
		r.connect(test.member...)
		r.fetchFrom(neighbour, host, test.neighbour...)
		got := r.reading()
		require.Equal(t, test.known, got.FirstKnown, name)
		require.Equal(t, test.known, got.First == 500, name)
	}
}

func TestAHeldMemberShowsItsStartOnAnOldConnection(t *testing.T) {
	for _, first := range []int64{95, 100, 500} {
		r := &grantRig{rig: newRig(), held: true}
		old := r.connect(90)
		r.grant()
		r.fetchFrom(old, host, first)
		require.Equal(t, first == 100, r.reading().FirstKnown)
		require.Equal(t, first != 100, r.reading().Ambiguous, "it may be another reader")
		r.now = r.now.Add(heldDoubt)
		require.Equal(t, first, r.reading().First)
	}
}

func TestASlowReplyIsAmbiguous(t *testing.T) {
	for name, test := range map[string]struct {
		first   int64
		transit time.Duration
	}{
		"the member's first fetch may precede the grant":     {40, 200 * time.Millisecond},
		"the former owner's last fetch may follow the grant": {500, 1050 * time.Millisecond},
	} {
		r := &grantRig{rig: newRig(), transit: test.transit}
		r.connect(80, 90)
		r.grant()
		r.connect(test.first)
		r.now = r.now.Add(2 * time.Second)
		require.False(t, r.reading().FirstKnown, name)
		require.True(t, r.reading().Ambiguous, name)

		r.transit = time.Millisecond
		require.Equal(t, test.first, r.reading().First, name)
		require.False(t, r.reading().Ambiguous, name)
	}
}

func TestIdleTimeIsCertain(t *testing.T) {
	r := &grantRig{rig: newRig()}
	old := r.connect(90)
	r.grant()
	r.Update("h", Version{}, func() []Member {
		return []Member{{Client: ClientOf("app", "/far"), Assigned: map[string][]Assigned{"orders": {{}}}}}
	})
	r.fetchFrom(r.registry.Open(), "/far", 5)
	r.now = r.at.Add(time.Minute)
	require.Equal(t, Reading{Idle: time.Minute}, r.reading(), "a former owner and another group do not count")
	r.registry.CoverFrom(r.now.Add(-time.Second))
	require.Equal(t, Reading{Idle: time.Second}, r.reading(), "a daemon has restarted")
	r.silent = true
	require.Zero(t, r.reading())

	r.silent = false
	incremental := fetchOf(11, 0, 0)
	incremental.SessionID, incremental.SessionEpoch = 7, 1
	note(old, incremental, r.now)
	require.Equal(t, Reading{Fetched: true, Last: 90, Own: true, Version: 11, Uncommitted: true}, r.reading(), "a session need not name its partitions")
}

func TestHistoriesAreBounded(t *testing.T) {
	r := &grantRig{rig: newRig()}
	r.grant()
	r.registry.kept = maxKept
	r.connect(100).Close()
	require.Empty(t, r.registry.histories)
	require.Equal(t, maxKept, r.registry.kept)
	r.connect(150)
	require.False(t, r.reading().FirstKnown)
}

func TestAccessIsCheckedOnlyWhileAskedFor(t *testing.T) {
	var r Registry
	require.False(t, r.ChecksAccess())
	q := &Inquiry{Access: []AccessQuery{{"g", "orders"}}}
	require.Empty(t, r.Reply(q, epoch).Access[0])
	require.Empty(t, r.AccessDue("other", "m", epoch))
	require.Equal(t, []string{"orders"}, r.AccessDue("g", "m", epoch))
	r.NoteAccess("g", "m", "orders", false, epoch)
	require.Empty(t, r.AccessDue("g", "m", epoch))
	require.Equal(t, Access{MemberKey("m"): false}, r.Reply(q, epoch).Access[0])
	require.NotEmpty(t, r.AccessDue("g", "m", epoch.Add(recheckAfter)))
	require.Empty(t, r.AccessDue("g", "m", epoch.Add(2*accessKept)))
	require.False(t, r.ChecksAccess())
}

func TestTheLargestRepliesFitIntoAMessage(t *testing.T) {
	mark, access := Mark{math.MaxInt64, math.MaxInt64}, Access{}
	trace := Trace{Runs: slices.Repeat([]Run{{math.MaxUint64, 17, true, mark, mark, mark, math.MaxInt64, mark, math.MaxInt64, true, true, true, true}}, maxRuns), Covered: math.MaxInt64}
	trace.Users = slices.Repeat([]User{{math.MaxInt64, true}}, 2*maxUsers)
	for i := range uint64(maxVerdicts) {
		access[math.MaxUint64-i] = false
	}
	all := Inquiry{Traces: make([]TraceQuery, 300), Access: make([]AccessQuery, 12)}
	reply := all.InParts(func(part *Inquiry) *Reply {
		r := &Reply{Traces: slices.Repeat([]Trace{trace}, len(part.Traces)), Access: slices.Repeat([]Access{access}, len(part.Access))}
		encoded, err := json.Marshal(r)
		require.NoError(t, err)
		require.Less(t, len(encoded), 1<<20)
		return r
	})
	require.Len(t, reply.Traces, len(all.Traces))
	require.Nil(t, all.InParts(func(*Inquiry) *Reply { return new(Reply) }))
}

func TestOnlyRecordsSinceTheGrantCountAsServed(t *testing.T) {
	r := &grantRig{rig: newRig()}
	c := r.connect(100)
	c.Served("orders", [16]byte{}, false, 0, 150, 0, r.now)
	r.grant()
	r.fetchFrom(c, host, 100)
	got := r.reading()
	require.Equal(t, []any{int64(0), true, false, false}, []any{got.Served, got.Uncommitted, got.Rewound, got.Closed})

	c.Served("orders", [16]byte{}, false, 0, 101, 0, r.now)
	r.fetchFrom(c, host, 101, 100).Close()
	got = r.reading()
	require.Equal(t, []any{int64(101), true, true}, []any{got.Served, got.Rewound, got.Closed})
	r.connect(100)
	require.False(t, r.reading().Closed)
}

func TestAFormerHolderInAnotherGroupDoesNotPassForTheMember(t *testing.T) {
	for name, moved := range map[string]bool{"the number is free there": false, "it has moved": true} {
		r := &grantRig{rig: newRig()}
		r.grant()
		r.assign("h", assignment{"x": {0}})
		r.connect(500)
		r.assign("h", assignment{"x": {}})
		var fetching []*Conn
		if moved {
			r.assign("h", assignment{"y": {0}})
			fetching = append(fetching, r.connect(510))
		}
		require.False(t, r.reading().FirstKnown, name)
		require.True(t, r.reading().Ambiguous, name)
		fetching = append(fetching, r.connect(400))
		require.False(t, r.reading().FirstKnown, "the former holder may have reconnected")
		r.now = r.now.Add(releaseGrace)
		r.fetchInTurns(fetching...)
		require.EqualValues(t, 400, r.reading().First, name)
	}
}
