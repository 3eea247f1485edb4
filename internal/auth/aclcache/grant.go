package aclcache

import (
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
)

const (
	// DenialTTL bounds how long a denial is cached: an operator who adds the missing ACL retries at once.
	DenialTTL = time.Second
	// maxGrants bounds the cache of one connection. A full cache is cleared.
	maxGrants = 10_000
)

// permission is an operation on a resource.
type permission struct {
	kind acl.Kind
	op   acl.Operation
	name string
}

// Grant caches Kafka's last verdict, allowed or denied, on a permission of one client, or of all clients without a login.
type Grant struct {
	permission
	state    atomic.Int64 // the verdict's time by Config.Clock, times two, plus one if allowed; 0: no verdict
	probedAt atomic.Int64 // when the open probe was sent; 0: none is open
	// hidden marks READ on a topic whose operations Metadata does not show, which takes another kind of probe.
	hidden atomic.Bool
}

// Name returns the name of the resource.
func (g *Grant) Name() string { return g.name }

// Latest returns the last verdict, whatever its age: Allowed, Denied, or Unknown if there is none.
func (g *Grant) Latest() acl.Verdict {
	switch state := g.state.Load(); {
	case state == 0:
		return acl.Unknown
	case state&1 == 1:
		return acl.Allowed
	}
	return acl.Denied
}

// Record stores a verdict under the time at which its probe was sent, since the response may have waited in the socket. Unknown keeps
// the old verdict.
func (g *Grant) Record(v acl.Verdict, at int64) {
	switch v {
	case acl.Allowed:
		g.state.Store(at<<1 | 1)
	case acl.Denied:
		g.hidden.Store(false) // usually all ACLs of the topic are missing, and will be added together
		g.state.Store(at << 1)
	case acl.Hidden:
		g.hidden.Store(true)
		g.state.Store(0) // READ may have been revoked together with DESCRIBE
	case acl.Unknown:
	}
	g.probedAt.Store(0)
}

// verdict returns the cached verdict; Unknown means that a probe is needed. Allowed does not expire while a probe is in flight.
func (g *Grant) verdict(now int64, ttl time.Duration) acl.Verdict {
	state := g.state.Load()
	age := time.Duration(now - state>>1)
	switch {
	case state == 0:
	case state&1 == 0 && age < min(DenialTTL, ttl):
		return acl.Denied
	case state&1 == 1 && (age < ttl || ttl > 0 && g.probedAt.Load() != 0):
		return acl.Allowed
	}
	return acl.Unknown
}

// last returns the verdict after a probe that may have got no response. Allowed counts at any age, Denied only for DenialTTL.
func (g *Grant) last(since int64) acl.Verdict {
	state := g.state.Load()
	switch {
	case state&1 == 1:
		return acl.Allowed
	case state != 0 && since-state>>1 < int64(DenialTTL):
		return acl.Denied
	}
	return acl.Unknown
}

// askedAt returns when the probe of the last verdict was sent, by Config.Clock.
func (g *Grant) askedAt() int64 { return g.state.Load() >> 1 }

// awaitsFetch reports whether the last probe has only found that the topic is hidden.
func (g *Grant) awaitsFetch() bool {
	return g.hidden.Load() && g.state.Load() == 0 && g.probedAt.Load() == 0
}

// needsRenewal reports whether the grant is due for a background probe.
func (g *Grant) needsRenewal(now int64, ttl time.Duration) bool {
	return g.probedAt.Load() == 0 && time.Duration(now-g.state.Load()>>1) > ttl/2
}
