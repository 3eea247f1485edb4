package gateway

import (
	"encoding/binary"
	"time"

	"github.com/coordinatord/coordinatord/wire"
)

// librdkafka looks for its coordinator on a connection that also carries its fetches, so on an idle topic the answer waits behind a
// long poll. If that takes longer than retry.backoff.ms (100), the change of coordinator fails the commit that is being retried,
// which starts the next lookup. That cycle can last for many seconds; short polls end it.
const (
	searchTime      = time.Second // outlasts a poll that is already waiting, by default 500 ms
	searchFetchWait = 40          // ms
)

// search is what one connection knows of its client's search for the successor of a dead daemon.
type search struct {
	since    time.Time // zero: the client is not searching
	sawAlias bool      // there was an alias at the last Fetch
}

// beginSearch prepares for a request by which a client may be searching.
func (u *upstream) beginSearch() {
	known := u.srv.dir.known
	known.CheckAdvertised()
	if u.traits.Load().aliases && known.Table().AnyAlias() {
		u.search.since = time.Now()
	}
}

// expectSearch begins a search at the first Fetch after a daemon's death, since the lookup would come too late to shorten the poll
// before it.
func (u *upstream) expectSearch() {
	if !u.traits.Load().lookupsBehindFetches {
		return
	}
	alias := u.srv.dir.known.Table().AnyAlias()
	if alias && !u.search.sawAlias {
		u.search.since = time.Now()
	}
	u.search.sawAlias = alias
}

// shortens tells whether a request is a Fetch of a searching client.
func (u *upstream) shortens(h wire.Header) bool {
	return h.Key == keyFetch && !u.search.since.IsZero()
}

// shortenFetch lowers max_wait_ms in the body of a Fetch request, in place. The first Fetch after searchTime is the last.
func (u *upstream) shortenFetch(version int16, body []byte) {
	if time.Since(u.search.since) > searchTime {
		u.search.since = time.Time{}
	}
	at := 0
	if version < 15 {
		at = 4 // after replica_id
	}
	if len(body) >= at+4 && int32(binary.BigEndian.Uint32(body[at:])) > searchFetchWait {
		binary.BigEndian.PutUint32(body[at:], searchFetchWait)
	}
}
