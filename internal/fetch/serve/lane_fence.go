package serve

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/mark"
)

// Fence keeps a member from fetching a lane beyond the offsets that it has been served; see package mark. It is safe for concurrent use.
type Fence interface {
	// Admit decides the lanes of a request. It may wait for the leader.
	Admit(ctx context.Context, tracks *mark.Tracks, fetches []mark.Fetch)
	// Note takes their outcomes, before the response is sent.
	Note(fetches []mark.Fetch)
	// Close ends the tracks of a connection.
	Close(tracks *mark.Tracks)
}

// fenceLanes takes the admission from the lanes that the fence refuses.
func (f *cachedFetch) fenceLanes(client lane.Client) {
	reader := &f.conn.lanes
	reader.fetches = reader.fetches[:0]
	if f.cfg.Fence == nil {
		return
	}
	for p := range f.eachFenced {
		place := mark.Place{Topic: p.Bucket.Topic, ID: p.Bucket.TopicID, Lane: laneOf(p), Order: p.Order}
		reader.fetches = append(reader.fetches, mark.Fetch{Reader: mark.Reader{Client: client, Place: place}, Offset: p.Offset})
	}
	f.cfg.Fence.Admit(f.conn.service.ctx, &reader.tracks, reader.fetches)
	rest := reader.fetches
	for p, l := range f.eachFenced {
		l.refused = rest[0].Admission != mark.Admitted
		if rest[0].Admission == mark.Undecided {
			p.Refused = codeNotLeader // the client reads Metadata, and may find a daemon that reaches the leader
		}
		rest = rest[1:]
	}
}

// eachFenced yields the lanes that could get records.
func (f *cachedFetch) eachFenced(yield func(*cache.Part, *cachedLane) bool) {
	for p, l := range f.eachLane {
		if l.admitted && !yield(p, l) {
			return
		}
	}
}

// noteFenced tells the fence what a response hands out.
func (f *cachedFetch) noteFenced() {
	fetches := f.conn.lanes.fetches
	if len(fetches) == 0 {
		return
	}
	rest := fetches
	for p := range f.eachFenced {
		if p.Size > 0 {
			rest[0].Reached = p.Reached()
		}
		rest[0].OutOfRange = p.Code == kerr.OffsetOutOfRange.Code
		rest = rest[1:]
	}
	f.cfg.Fence.Note(fetches)
}
