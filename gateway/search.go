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

// beginSearch prepares for a request by which a client may be searching for the successor of a dead daemon.
func (u *upstream) beginSearch() {
	known := u.srv.dir.known
	known.CheckAdvertised()
	if u.aliases.Load() && known.Table().AnyAlias() {
		u.searching = time.Now()
	}
}

// expectSearch begins a search at the first Fetch after a daemon's death: the lookup may come on any connection, and too late to
// shorten the poll before it. franz-go, the one client with aliases and spares, has other connections for its lookups.
func (u *upstream) expectSearch() {
	table := u.srv.dir.known.Table()
	if table == u.polled || !u.aliases.Load() || u.spares.Load() {
		return
	}
	if table.AnyAlias() && (u.polled == nil || !u.polled.AnyAlias()) {
		u.searching = time.Now()
	}
	u.polled = table
}

// shortens tells whether a request is a Fetch of a searching client.
func (u *upstream) shortens(h wire.Header) bool {
	return h.Key == keyFetch && !u.searching.IsZero()
}

// shortenFetch lowers max_wait_ms in the body of a Fetch request, in place. The first Fetch after searchTime is the last.
func (u *upstream) shortenFetch(version int16, body []byte) {
	if time.Since(u.searching) > searchTime {
		u.searching = time.Time{}
	}
	at := 0
	if version < 15 {
		at = 4 // after replica_id
	}
	if len(body) >= at+4 && int32(binary.BigEndian.Uint32(body[at:])) > searchFetchWait {
		binary.BigEndian.PutUint32(body[at:], searchFetchWait)
	}
}
