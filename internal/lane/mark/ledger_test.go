package mark

import (
	"math"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

var (
	start  = time.Unix(1000, 0)
	place  = Place{Topic: "t", ID: [16]byte{1}, Lane: lane.Lane{Range: keyrange.Range{Hi: 1<<31 - 1}}}
	reader = Reader{lane.Client{ID: "c", Host: "/h"}, place}
)

func admittedTrack(l *Ledger, r Reader, offset int64) *Track {
	t := l.Open(r)
	t.Decided(offset, Verdict{Admitted: true, From: offset, To: offset}, start)
	return t
}

func TestATrackAdmitsOnlyWhatItWasServed(t *testing.T) {
	track := admittedTrack(NewLedger(start), reader, 500)
	track.Served(500, 620, start)
	for offset, want := range map[int64]bool{499: false, 500: true, 531: true, 620: true, 621: false} {
		require.Equal(t, want, track.Admits(offset, false, start), offset)
	}
	track.Served(620, 700, start)
	require.False(t, track.Admits(620, true, start), "a daemon that is cut off would repeat these records at each new grant")
	require.True(t, track.Admits(700, true, start))
}

func TestARefusalIsClaimedAgainAfterAPause(t *testing.T) {
	l := NewLedger(start)
	track := admittedTrack(l, reader, 500)
	require.Equal(t, time.Second, l.Idle(reader, start.Add(time.Second)))
	track.Decided(900, Verdict{}, start)
	require.Equal(t, Never, l.Idle(reader, start))
	_, due := track.Claim(900, start.Add(claimPause/2))
	require.False(t, due)
	_, due = track.Claim(901, start)
	require.True(t, due)
	c, due := track.Claim(900, start.Add(claimPause))
	require.True(t, due)
	require.Equal(t, claimPause, c.RefusedFor)
}

func TestRunsStayUntilTheyAreReported(t *testing.T) {
	l := NewLedger(start)
	track := admittedTrack(l, reader, 500)
	track.Served(500, 600, start)
	track.Served(600, 700, start)
	first := []Run{{reader, Served, 500, 700}}
	require.Equal(t, first, l.Take(math.MaxInt))

	track.Served(550, 650, start) // again, perhaps under a new grant
	require.Equal(t, first, l.Take(math.MaxInt))
	listed, _ := l.List(false, 0, math.MaxInt)
	require.Equal(t, append(first, Run{reader, Served, 550, 650}), listed)
	l.Reported()
	require.Equal(t, listed[1:], l.Take(math.MaxInt))
	l.Reported()
	require.Nil(t, l.Take(math.MaxInt))

	track.Close()
	recalled, _ := l.List(true, 0, math.MaxInt)
	require.Equal(t, []Run{{reader, Recalled, 500, 700}}, recalled)
}

func TestALongListComesInParts(t *testing.T) {
	l := NewLedger(start)
	for i := range 100 {
		admittedTrack(l, Reader{lane.Client{ID: strconv.Itoa(i)}, place}, 1).Served(1, 2, start)
	}
	for recall, want := range map[bool]int{false: 100, true: 200} {
		var all []Run
		parts := 0
		for after := uint64(0); parts == 0 || after != 0; parts++ {
			var runs []Run
			runs, after = l.List(recall, after, 10*pageBytes)
			all = append(all, runs...)
		}
		require.Len(t, all, want)
		require.Equal(t, 10, parts)
	}
}

func TestALedgerIsBounded(t *testing.T) {
	l := NewLedger(start)
	oldest := admittedTrack(l, reader, 500)
	oldest.Served(500, 600, start)
	later, long := start.Add(time.Minute), strings.Repeat("x", 30_000)
	for i := range 2 * maxLedgerBytes / len(long) {
		l.Add(Run{Reader{lane.Client{ID: long + strconv.Itoa(i)}, place}, Recalled, 1, 2}, later)
	}
	require.Less(t, l.bytes, maxLedgerBytes+2*len(long))
	require.Zero(t, l.Covers(later), "an unreported run is gone")
	require.False(t, oldest.Admits(600, false, later))
}

func TestListsSurviveTheirEncoding(t *testing.T) {
	other := Reader{lane.Client{ID: "\xff"}, Place{Topic: "u", Lane: lane.Lane{Partition: 7, Range: keyrange.Range{Lo: 1 << 31, Hi: math.MaxUint32}}}}
	runs := []Run{{reader, Served, 1, 2}, {reader, Reset, 2, 2}, {other, Recalled, 0, math.MaxInt64}}
	data := AppendRuns(nil, runs)
	require.Equal(t, "\x00\x01c\x02/h\x01t\x01"+strings.Repeat("\x00", 17)+"\xff\xff\xff\xff\x07\x00\x02\x04", string(AppendRuns(nil, runs[:1])), "other releases read it")
	decoded, err := ReadRuns(data)
	require.NoError(t, err)
	require.Equal(t, runs, decoded)
	for n := range data {
		if part, err := ReadRuns(data[:n]); err == nil {
			require.Equal(t, data[:n:n], append([]byte{}, AppendRuns(nil, part)...))
		}
	}

	claims := []Claim{{Reader: reader, Offset: 5, AdmittedAgo: Never}, {Reader: other, RefusedFor: time.Second}}
	again, err := ReadClaims(AppendClaims(nil, claims))
	require.NoError(t, err)
	require.Equal(t, claims, again)
	_, err = ReadClaims([]byte{1, 0, 0, 0, 0, 0, 0})
	require.Error(t, err, "the first element has none before it")
}
