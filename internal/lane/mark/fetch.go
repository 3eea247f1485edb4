package mark

import (
	"strings"
	"time"
)

// maxTracks bounds the tracks of a connection. One that has more begins anew.
const maxTracks = 16 << 10

// Tracks has the tracks of one connection. The zero value has none.
type Tracks map[Reader]*Track

// Of returns the track of a reader, which it opens if needed.
func (ts *Tracks) Of(l *Ledger, r *Reader) *Track {
	if t := (*ts)[*r]; t != nil {
		return t
	}
	if len(*ts) >= maxTracks {
		ts.Close()
	}
	if *ts == nil {
		*ts = make(Tracks)
	}
	kept := *r
	kept.Client.ID = strings.Clone(r.Client.ID) // it may point into a request
	t := l.Open(kept)
	(*ts)[kept] = t
	return t
}

// Close closes all tracks.
func (ts *Tracks) Close() {
	for _, t := range *ts { // the order is not seen
		t.Close()
	}
	*ts = nil
}

// Admission is the fence's decision on the fetch of a lane.
type Admission uint8

// The values of [Admission].
const (
	Refused   Admission = iota // the lane gets no records
	Admitted                   // it is served
	Undecided                  // no leader has responded, so the client should look for another daemon
)

// Fetch is one lane of a Fetch request on its way through the fence.
type Fetch struct {
	Reader Reader
	Offset int64

	Admission Admission
	Track     *Track // set with Admission

	// The outcome of an admitted fetch: the offset to which the response leads the reader, or OFFSET_OUT_OF_RANGE.
	Reached    int64
	OutOfRange bool
}

// Note takes the outcome of a fetch, before its response is sent. It reports whether that is news for the leader.
func (f *Fetch) Note(now time.Time) (news bool) {
	switch {
	case f.Admission != Admitted:
		return false
	case f.OutOfRange:
		f.Track.Reset(f.Offset, now)
	case f.Reached > f.Offset:
		f.Track.Served(f.Offset, f.Reached, now)
	default:
		return false
	}
	return true
}
