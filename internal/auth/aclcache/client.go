package aclcache

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
	"github.com/coordinatord/coordinatord/wire"
)

// Conn is a client's connection, as the cache sees it. The grants of one call have one kind and one operation.
type Conn interface {
	// HasLogin reports whether the client logs in to Kafka. Only then are Probe and ProbeAndWait called.
	HasLogin() bool
	// Probe sends probes under the client's login, and does not wait for the responses.
	Probe(grants []*Grant, now int64)
	// ProbeAndWait also waits for them. Grants without a response keep their state. After an error the client has to log in again.
	ProbeAndWait(grants []*Grant) error
	// TopicName is that of [acl.Authorizer].
	TopicName(id [16]byte) (string, acl.Verdict)
	// ClientName identifies the client in the log.
	ClientName(clientID string) string
}

// Client holds the permissions of one connection. It is not safe for concurrent use. Its errors are those of [Conn.ProbeAndWait].
type Client struct {
	cache      *Cache
	conn       Conn
	grants     map[permission]*Grant // at most maxGrants; shared with other clients only if there is no login
	topicNames map[[16]byte]string   // of topics that the client has named by their ids; at most maxGrants
}

// Open returns the empty state of a new connection.
func (c *Cache) Open(conn Conn) *Client { return &Client{cache: c, conn: conn} }

// Clear forgets all permissions. Probes in flight do not bring them back.
func (c *Client) Clear() { c.grants = nil }

// Grant returns the cache entry of a permission, and creates it if needed. name may point into a request's buffer.
func (c *Client) Grant(kind acl.Kind, op acl.Operation, name string) *Grant {
	r := permission{kind, op, name}
	if g := c.grants[r]; g != nil {
		return g
	}
	if c.grants == nil || len(c.grants) >= maxGrants {
		c.grants = make(map[permission]*Grant)
	}
	r.name = strings.Clone(r.name)
	g := &Grant{permission: r}
	if !c.conn.HasLogin() {
		g = c.cache.anonymous.grant(r)
	}
	c.grants[r] = g
	return g
}

// Allows reports whether a commit or a heartbeat needs only permissions that are cached as granted.
func (c *Client) Allows(msg kmsg.Request) bool {
	now := c.cache.cfg.Clock()
	if !c.conn.HasLogin() && c.cache.anonymous.noAuthorizer(now) {
		return true
	}
	switch r := msg.(type) {
	case *kmsg.HeartbeatRequest:
		return c.mayRead(acl.Group, r.Group, now)
	case *kmsg.ConsumerGroupHeartbeatRequest:
		return len(r.SubscribedTopicNames) == 0 && c.mayRead(acl.Group, r.Group, now)
	case *kmsg.StreamsGroupHeartbeatRequest:
		return r.Topology == nil && c.mayRead(acl.Group, r.Group, now)
	case *kmsg.OffsetCommitRequest:
		return c.mayCommit(r, now)
	case *wire.OffsetCommit:
		return c.mayCommit(r.Commit(), now)
	case *wire.FineCommit:
		return c.mayCommit(&r.OffsetCommitRequest, now)
	}
	return false
}

const commitTopicIDs = 10 // the first version of OffsetCommit that has them

func (c *Client) mayCommit(r *kmsg.OffsetCommitRequest, now int64) bool {
	if !c.mayRead(acl.Group, r.Group, now) {
		return false
	}
	for i := range r.Topics {
		name, known := r.Topics[i].Topic, true
		if r.Version >= commitTopicIDs {
			name, known = c.topicNames[r.Topics[i].TopicID]
		}
		if !known || !c.mayRead(acl.Topic, name, now) {
			return false
		}
	}
	return true
}

// mayRead reports whether READ on a resource is cached as granted, and renews the entry before it expires.
func (c *Client) mayRead(kind acl.Kind, name string, now int64) bool {
	g := c.grants[permission{kind, acl.Read, name}]
	if g == nil || g.verdict(now, c.cache.cfg.TTL) != acl.Allowed {
		return false
	}
	if g.needsRenewal(now, c.cache.cfg.TTL) {
		c.renew(now, g)
	}
	return true
}

// Prefetch probes a permission in the background, unless its verdict is cached.
func (c *Client) Prefetch(kind acl.Kind, op acl.Operation, name string) {
	now := c.cache.cfg.Clock()
	if g := c.Grant(kind, op, name); g.verdict(now, c.cache.cfg.TTL) == acl.Unknown {
		c.renew(now, g)
	}
}

// Verdicts returns Kafka's verdict on an operation for each name. It waits for verdicts that are not cached.
func (c *Client) Verdicts(kind acl.Kind, op acl.Operation, names []string) ([]acl.Verdict, error) {
	ttl := c.cache.cfg.TTL
	grants := make([]*Grant, len(names))
	var open []*Grant
	now := c.cache.cfg.Clock()
	for i, name := range names {
		g := c.Grant(kind, op, name)
		grants[i] = g
		if g.verdict(now, ttl) == acl.Unknown {
			open = append(open, g)
		}
	}
	if open != nil {
		if err := c.awaitVerdicts(open); err != nil {
			return nil, err
		}
	}
	verdicts := make([]acl.Verdict, len(names))
	for i, g := range grants {
		verdicts[i] = g.last(now)
	}
	return verdicts, nil
}

// Refresh probes the permissions whose verdicts are old, including denials. Without wait, a later call sees the new verdicts.
func (c *Client) Refresh(grants []*Grant, wait bool) error {
	now, ttl := c.cache.cfg.Clock(), c.cache.cfg.TTL
	var due []*Grant
	for _, g := range grants {
		neverProbed := g.state.Load() == 0 && g.probedAt.Load() == 0
		if wait && g.verdict(now, ttl) == acl.Unknown || neverProbed || g.needsRenewal(now, ttl) {
			due = append(due, g)
		}
	}
	switch {
	case due == nil:
	case wait:
		return c.probeAndWait(due)
	default:
		c.renew(now, due...)
	}
	return nil
}

// awaitVerdicts probes permissions of one kind, and a second time those of topics that turn out to be hidden. It reuses the slice.
func (c *Client) awaitVerdicts(grants []*Grant) error {
	if err := c.probeAndWait(grants); err != nil {
		return err
	}
	if hidden := slices.DeleteFunc(grants, func(g *Grant) bool { return !g.awaitsFetch() }); len(hidden) > 0 {
		return c.probeAndWait(hidden)
	}
	return nil
}

func (c *Client) probeAndWait(grants []*Grant) error {
	if c.conn.HasLogin() {
		return c.conn.ProbeAndWait(grants)
	}
	c.cache.anonymous.probe(grants)
	return nil
}

// renew probes permissions of one kind again without waiting for the response.
func (c *Client) renew(now int64, grants ...*Grant) {
	if c.conn.HasLogin() {
		c.conn.Probe(grants, now)
		return
	}
	c.cache.anonymous.renew(grants...)
}
