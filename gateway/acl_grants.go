package gateway

import (
	"strings"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
)

const (
	// denialTTL bounds how long a denial is cached: an operator who adds the missing ACL retries at once.
	denialTTL = time.Second
	// maxGrants bounds the cache of one connection. A full cache is cleared.
	maxGrants = 10_000
)

// permission is an operation on a resource.
type permission struct {
	kind acl.Kind
	op   acl.Operation
	name string
}

// grant caches Kafka's last verdict, allowed or denied, on a permission of one client, or of all clients without a login.
type grant struct {
	permission
	state    atomic.Int64 // the verdict's time by the server's clock, times two, plus one if allowed; 0: no verdict
	probedAt atomic.Int64 // when the open probe was sent; 0: none is open
	// hidden marks READ on a topic that the client may not describe, which takes another kind of probe.
	hidden atomic.Bool
}

// clock is the time since the server was made, in nanoseconds, and never 0.
func (s *Server) clock() int64 { return int64(time.Since(s.since)) + 1 }

// record stores a verdict under the time at which its probe was sent, since the response may have waited in the socket. Unknown keeps
// the old verdict.
func (g *grant) record(v acl.Verdict, at int64) {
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
func (g *grant) verdict(now int64, cache time.Duration) acl.Verdict {
	state := g.state.Load()
	age := time.Duration(now - state>>1)
	switch {
	case state == 0:
	case state&1 == 0 && age < min(denialTTL, cache):
		return acl.Denied
	case state&1 == 1 && (age < cache || cache > 0 && g.probedAt.Load() != 0):
		return acl.Allowed
	}
	return acl.Unknown
}

// last returns the verdict after a probe that may have got no response. Allowed counts at any age, Denied only for denialTTL.
func (g *grant) last(since int64) acl.Verdict {
	state := g.state.Load()
	switch {
	case state&1 == 1:
		return acl.Allowed
	case state != 0 && since-state>>1 < int64(denialTTL):
		return acl.Denied
	}
	return acl.Unknown
}

// awaitsFetch reports whether the last probe has only found that the topic is hidden.
func (g *grant) awaitsFetch() bool {
	return g.hidden.Load() && g.state.Load() == 0 && g.probedAt.Load() == 0
}

// needsRenewal reports whether the grant is due for a background probe.
func (g *grant) needsRenewal(now int64, cache time.Duration) bool {
	return g.probedAt.Load() == 0 && time.Duration(now-g.state.Load()>>1) > cache/2
}

// grant returns the cache entry of a permission, and creates it if needed. r.name may point into a request's buffer.
func (u *upstream) grant(r permission) *grant {
	if g := u.grants[r]; g != nil {
		return g
	}
	if u.grants == nil || len(u.grants) >= maxGrants {
		u.grants = make(map[permission]*grant)
	}
	r.name = strings.Clone(r.name)
	g := &grant{permission: r}
	if u.login == nil {
		g = u.srv.anonymous.grant(r)
	}
	u.grants[r] = g
	return g
}

// resourceName returns the name under which Kafka knows the resource: a view has the ACLs of its topic.
func (s *Server) resourceName(r permission) string {
	if r.kind == acl.Topic {
		if v := s.dir.metadata.Views().Named(r.name); v != nil {
			return v.Topic
		}
	}
	return r.name
}

// probes returns the probes for grants of one kind, in versions that the broker supports.
func (s *Server) probes(grants []*grant, broker int32) []pendingProbe {
	var out []pendingProbe
	add := func(grants []*grant, probes func(names []string) []acl.Probe) {
		if len(grants) == 0 {
			return
		}
		names := make([]string, len(grants))
		for i, g := range grants {
			names[i] = s.resourceName(g.permission)
		}
		for _, p := range probes(names) {
			out = append(out, pendingProbe{probe: p, grants: grants[:len(p.Names)]})
			grants = grants[len(p.Names):]
		}
	}
	var visible, hidden []*grant
	for _, g := range grants {
		if g.hidden.Load() {
			hidden = append(hidden, g)
		} else {
			visible = append(visible, g)
		}
	}
	add(visible, func(names []string) []acl.Probe {
		return acl.Probes(grants[0].kind, grants[0].op, names, func(key int16) int16 { return s.dir.metadata.MaxVersion(key, broker) })
	})
	add(hidden, acl.HiddenProbes)
	return out
}

// pendingProbe is a probe with the cache entries that its response updates.
type pendingProbe struct {
	probe  acl.Probe
	grants []*grant
	corr   int32
	at     int64  // when it was sent, by the server's clock
	after  uint64 // the number of responses to the client's requests that precede this response
}
