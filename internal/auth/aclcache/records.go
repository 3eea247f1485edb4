package aclcache

import (
	"maps"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
)

// recordsTTL is the greatest age of a verdict on which the daemon hands out records. Kafka authorizes each fetch, so a revocation must
// stop the records of lanes and views about as soon. It grows with the brokers' response time, as a revocation at Kafka does, or each
// fetch at a slow broker would wait for a probe first. Unlike the permissions of groups, it does not outlast an outage of Kafka: topics
// deliver nothing then either.
const recordsTTL = time.Second

// Unreadable returns the topics whose records the client must not get, with Denied, or with Unknown if Kafka gives no verdict. For a
// client that keeps fetching, the verdicts are renewed in the background.
func (c *Client) Unreadable(topics []string) (map[string]acl.Verdict, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	now, ttl := c.cache.cfg.Clock(), c.cache.cfg.TTL
	renewal := ttl
	authorizerOff := &c.cache.anonymous.authorizerOff
	revocable := authorizerOff.Latest() != acl.Allowed
	if revocable {
		ttl = min(ttl, c.cache.cfg.Metadata.Patience(recordsTTL))
		renewal = min(ttl, max(recordsTTL, ttl/2)) // earlier at a slow broker, where both the next fetch and the probe take long
	}
	// A verdict has the time at which it was asked for. So one that arrives during this call counts, however slow the broker is.
	oldest := now - int64(ttl)
	verdictOf := func(g *Grant) acl.Verdict {
		if v := g.last(now); v != acl.Allowed || !revocable || g.askedAt() >= oldest {
			return v
		}
		return acl.Unknown
	}

	var open, due map[*Grant]bool
	grants := make([]*Grant, 0, 16)
	for _, name := range topics {
		g := c.Grant(acl.Topic, acl.Read, name)
		grants = append(grants, g)
		switch {
		case g.verdict(now, ttl) == acl.Unknown || verdictOf(g) == acl.Unknown:
			open = with(open, g)
		case g.Latest() == acl.Allowed && g.needsRenewal(now, renewal):
			due = with(due, g)
		}
	}
	if open != nil {
		if err := c.awaitVerdicts(slices.Collect(maps.Keys(open))); err != nil {
			return nil, err
		}
	}
	if due != nil {
		c.renew(now, slices.Collect(maps.Keys(due))...) // together, since a consumer can have hundreds of topics
	}
	if ttl > 0 && authorizerOff.needsRenewal(now, c.cache.cfg.TTL) {
		c.cache.anonymous.renew(authorizerOff)
	}

	var unreadable map[string]acl.Verdict
	for _, g := range grants {
		if v := verdictOf(g); v != acl.Allowed {
			if unreadable == nil {
				unreadable = map[string]acl.Verdict{}
			}
			unreadable[g.name] = v
		}
	}
	return unreadable, nil
}

// with adds a grant to a set, which may be nil.
func with(set map[*Grant]bool, g *Grant) map[*Grant]bool {
	if set == nil {
		set = map[*Grant]bool{}
	}
	set[g] = true
	return set
}
