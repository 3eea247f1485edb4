package aclcache

import (
	"github.com/coordinatord/coordinatord/internal/auth/acl"
)

// Authorizer returns the authorizer of a request with a client id. Unlike [Client.Verdicts], it obeys [Config.LogOnly].
func (c *Client) Authorizer(clientID string) acl.Authorizer { return authorizer{c, clientID} }

type authorizer struct {
	client   *Client
	clientID string
}

// Authorize implements acl.Authorizer.
func (a authorizer) Authorize(kind acl.Kind, op acl.Operation, names []string) ([]acl.Verdict, error) {
	c := a.client
	verdicts, err := c.Verdicts(kind, op, names)
	if !c.cache.cfg.LogOnly {
		return verdicts, err
	}
	for i, v := range verdicts {
		if v == acl.Denied && kind != acl.Cluster {
			c.cache.denials.logMissing(c.conn.ClientName(a.clientID), permission{kind, op, names[i]})
		}
		verdicts[i] = acl.Allowed
	}
	return verdicts, err
}

// TopicName implements acl.Authorizer, and remembers the name for [Client.Allows].
func (a authorizer) TopicName(id [16]byte) (string, acl.Verdict) {
	c := a.client
	name, verdict := c.conn.TopicName(id)
	if verdict != acl.Allowed {
		return "", verdict
	}
	if c.topicNames == nil || len(c.topicNames) >= maxGrants {
		c.topicNames = make(map[[16]byte]string)
	}
	c.topicNames[id] = name
	return name, acl.Allowed
}
