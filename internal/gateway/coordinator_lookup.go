package gateway

import (
	"encoding/binary"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/wire"
)

// librdkafka sends FindCoordinator on a connection that also carries its fetches, so on an idle topic the response waits behind a long
// poll. If that takes longer than retry.backoff.ms (100), the change of coordinator fails the commit that is being retried, which starts
// the next lookup. That cycle can last for many seconds; short polls end it.
const (
	lookupWindow          = time.Second // outlasts a poll that is already waiting, by default 500 ms
	lookupFetchWaitMillis = 40
)

// coordinatorLookup tracks whether a connection's client may be looking for a new coordinator after a daemon's death.
type coordinatorLookup struct {
	since    time.Time // zero: it is not
	sawAlias bool      // there was an alias at the last Fetch

	last *namedCoordinator // nil: no lookup to repeat
}

// beginLookup runs before a Metadata or FindCoordinator request. It checks that the advertised daemons are alive, and shortens polls if
// one is not.
func (u *upstream) beginLookup() {
	metadata := u.srv.dir.metadata
	metadata.CheckAdvertised()
	if u.client.Library().Aliases && metadata.Table().AnyAlias() {
		u.lookup.since = time.Now()
	}
}

// expectLookup shortens polls from the first Fetch after a daemon's death, since the lookup would come too late to shorten the poll
// before it.
func (u *upstream) expectLookup() {
	if !u.client.Library().LookupsAfterFetches {
		return
	}
	alias := u.srv.dir.metadata.Table().AnyAlias()
	if alias && !u.lookup.sawAlias {
		u.lookup.since = time.Now()
	}
	u.lookup.sawAlias = alias
}

// shortens reports whether a request is a Fetch whose wait must be shortened.
func (u *upstream) shortens(h wire.Header) bool {
	return h.Key == keyFetch && !u.lookup.since.IsZero()
}

// shortenFetch lowers max_wait_ms in the body of a Fetch request, in place. The first Fetch after lookupWindow is the last to be
// shortened.
func (u *upstream) shortenFetch(version int16, body []byte) {
	if time.Since(u.lookup.since) > lookupWindow {
		u.lookup.since = time.Time{}
	}
	at := 0
	if version < 15 {
		at = 4 // after replica_id
	}
	if len(body) >= at+4 && int32(binary.BigEndian.Uint32(body[at:])) > lookupFetchWaitMillis {
		binary.BigEndian.PutUint32(body[at:], lookupFetchWaitMillis)
	}
}

// At a slow broker no lookup is quick enough, and the cycle lasts until the broker recovers. But each turn sends two lookups together.
// The first response fails the commit, and the second ends the cycle if it arrives during the commit's backoff, which is 80 to 120 ms.
const lookupGap = 40 * time.Millisecond

// namedCoordinator is the successful response to a lookup of one group.
type namedCoordinator struct {
	group string
	resp  kmsg.FindCoordinatorResponse
	at    time.Time
	sent  uint64 // upstream.sent at that time
}

// noteCoordinator keeps the response to a lookup for repeatCoordinator.
func (u *upstream) noteCoordinator(req *kmsg.FindCoordinatorRequest, msg kmsg.Response) {
	resp, ok := msg.(*kmsg.FindCoordinatorResponse)
	if ok && u.client.Library().LookupsAfterFetches && req.Version < messages.FindBatched && resp.ErrorCode == errcode.None {
		u.lookup.last = &namedCoordinator{req.CoordinatorKey, *resp, time.Now(), u.sent}
	}
}

// repeatCoordinator answers a lookup that directly follows an equal one with the same response, lookupGap later. For any other lookup
// the verdict has no response.
func (u *upstream) repeatCoordinator(req *kmsg.FindCoordinatorRequest) (wire.Verdict, error) {
	last := u.lookup.last
	u.lookup.last = nil
	if last == nil || last.sent != u.sent || last.group != req.CoordinatorKey || last.resp.Version != req.Version ||
		req.CoordinatorType != messages.CoordinatorGroup {
		return wire.Verdict{}, nil
	}
	if u.pending.Load() > 0 { // the first response is queued behind the broker's
		return wire.Verdict{Resp: &last.resp, After: lookupGap}, u.AwaitIdle()
	}
	if rest := lookupGap - time.Since(last.at); rest > 0 {
		return wire.Verdict{Resp: &last.resp, After: rest}, nil
	}
	return wire.Verdict{}, nil
}
