package serve

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/quota"
	"github.com/coordinatord/coordinatord/internal/fetch/session"
)

// rejection returns the response without partitions that replaces the results if the client is over its quota, or the broker has
// rejected its part as a whole. Otherwise it counts the results against the quota, and returns nil.
//
// A broker throttles in the same way in every version (KIP-219): it responds at once, and then reads nothing from the connection for
// the throttle time. From version 8 on clients also wait by themselves.
func (f *cachedFetch) rejection(limit quota.Quota) *kmsg.FetchResponse {
	c, direct := f.conn, 0
	resp := f.fromBroker
	if resp == nil || resp.ErrorCode == 0 && (len(resp.Topics) > 0 || resp.ThrottleMillis == 0) {
		if resp != nil {
			direct, _ = recordBytes(resp)
		}
		throttle := c.service.quotas.Admit(limit, f.fromCache.Size(), direct)
		if throttle == 0 {
			return nil
		}
		resp = &kmsg.FetchResponse{Version: f.req.Version, ThrottleMillis: int32(throttle.Milliseconds())}
		c.mutedUntil = time.Now().Add(throttle)
	}
	if resp.ErrorCode != 0 || !session.Incremental(f.req) {
		c.closeSession() // a session begins with a response that lists all partitions
	}
	resp.SessionID = f.session.ID
	return resp
}

// TakeMute returns the time before which the connection's next request must not be handled, once for each throttled response; zero: none.
func (c *Conn) TakeMute() time.Time {
	until := c.mutedUntil
	c.mutedUntil = time.Time{}
	return until
}
