package gateway

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/quota"
	"github.com/coordinatord/coordinatord/internal/fetch/session"
)

// consumerQuota returns the client's consumer_byte_rate at the port's broker.
func (u *upstream) consumerQuota(clientID string) quota.Quota {
	user := "ANONYMOUS"
	switch {
	case u.cert.user != "":
		user = u.cert.user
	case u.login != nil:
		user = u.login.principal.name
	}
	return u.srv.fetch.quotas.Lookup(quota.Client{Broker: u.broker, User: user, ID: clientID})
}

// rejection returns the response without partitions that replaces the results if the client is over its quota, or the broker has
// rejected its part as a whole. Otherwise it counts the results against the quota, and returns nil.
//
// A broker throttles in the same way in every version (KIP-219): it responds at once, and then reads nothing from the connection for
// the throttle time. From version 8 on clients also wait by themselves.
func (f *cachedFetch) rejection(limit quota.Quota) *kmsg.FetchResponse {
	u, direct := f.upstream, 0
	resp := f.fromBroker
	if resp == nil || resp.ErrorCode == 0 && (len(resp.Topics) > 0 || resp.ThrottleMillis == 0) {
		if resp != nil {
			direct, _ = recordBytes(resp)
		}
		throttle := u.srv.fetch.quotas.Admit(limit, f.fromCache.Size(), direct)
		if throttle == 0 {
			return nil
		}
		resp = &kmsg.FetchResponse{Version: f.req.Version, ThrottleMillis: int32(throttle.Milliseconds())}
		u.fetch.mutedUntil = time.Now().Add(throttle)
	}
	if resp.ErrorCode != 0 || !session.Incremental(f.req) {
		u.closeFetchSession() // a session begins with a response that lists all partitions
	}
	resp.SessionID = f.session.ID
	return resp
}

// awaitUnmuted delays the request that follows a throttled response. A daemon that stops does not wait: the quota still applies to
// that request.
func (u *upstream) awaitUnmuted() {
	if u.fetch.mutedUntil.IsZero() {
		return
	}
	timer := time.NewTimer(time.Until(u.fetch.mutedUntil))
	defer timer.Stop()
	u.fetch.mutedUntil = time.Time{}
	_ = u.Flush() // an error recurs at the next write
	ctx, cancel := u.untilClosed()
	defer cancel()
	select {
	case <-timer.C:
	case <-ctx.Done():
	case <-u.fetch.stop.Done():
	}
}
