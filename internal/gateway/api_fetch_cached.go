package gateway

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/serve"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/memory"
	"github.com/coordinatord/coordinatord/wire"
)

// FetchStats describes the fetches that the server answers from its cache. Counters are totals since the start.
type FetchStats struct {
	Sessions         int64  // open fetch sessions
	SessionsDenied   uint64 // sessions refused or closed for lack of memory
	FilteredBytes    uint64 // bytes of records served under a filter
	MalformedFilters uint64 // requests whose filter could not be parsed
	Unfiltered       uint64 // partitions of requests that went to the broker although their filter named them
	Throttled        int64  // responses throttled by a quota
	ThrottleTime     time.Duration
}

// FetchStats returns the current figures.
func (s *Server) FetchStats() FetchStats { return FetchStats(s.fetch.Stats()) }

// Inspects implements wire.Peeker, for Fetch requests.
func (u *upstream) Inspects(h wire.Header, body []byte) bool {
	if serve.Concerns(h, body) {
		return true
	}
	u.noteFetch(h, body)
	return false
}

func (u *upstream) noteFetch(h wire.Header, body []byte) {
	if u.fetchNotes != nil {
		u.fetchNotes.UnknownLibrary = !u.client.KnowsLibrary(h.ClientID, h.Version)
		u.fetchNotes.Note(h.ClientID, u.client.Host, h.Version, body, time.Now())
	}
}

func (u *upstream) inspectFetch(h wire.Header, body []byte) (wire.Verdict, error) {
	u.noteFetch(h, body)
	return u.fetch.Fetch(h, body)
}

// awaitUnmuted delays the request that follows a throttled response. A daemon that stops does not wait: the quota still applies to
// that request.
func (u *upstream) awaitUnmuted() {
	until := u.fetch.TakeMute()
	if until.IsZero() {
		return
	}
	timer := time.NewTimer(time.Until(until))
	defer timer.Stop()
	_ = u.Flush() // an error recurs at the next write
	ctx, cancel := u.UntilClosed()
	defer cancel()
	select {
	case <-timer.C:
	case <-ctx.Done():
	case <-u.accepting.Done():
	}
}

// fetchClient implements serve.Client.
type fetchClient struct{ *upstream }

func (u fetchClient) Sender(clientID string) lane.Client { return u.client.Sender(clientID) }

func (u fetchClient) Lease() *memory.Lease { return u.lease.current }

func (u fetchClient) Format(version int16) (cache.Marker, split.Codecs) {
	return u.client.Format(version)
}

func (u fetchClient) FetchFromBroker(clientID string, req *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	body, err := u.roundTripBody(clientID, req)
	if errors.Is(err, messages.ErrLostLogin) {
		return nil, err
	}
	if err != nil {
		return notLeaderFetch(req).(*kmsg.FetchResponse), nil //nolint:nilerr // An unreachable broker is a result here.
	}
	if body, err = u.srv.dir.Rewrite(keyFetch, req.Version, body); err != nil {
		return nil, err
	}
	resp := req.ResponseKind().(*kmsg.FetchResponse)
	return resp, messages.Decode(resp, req.Version, body)
}
