package gateway

import (
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/wire"
)

// Rights configures the enforcement of Kafka's ACLs on the group APIs that the daemon serves. Kafka authorizes all other requests
// itself.
type Rights struct {
	Mode RightsMode
	// Cache is how long a granted permission is cached. 0: every request is checked with Kafka.
	Cache time.Duration
}

// RightsMode says whether Kafka's ACLs are enforced for groups; empty is [RightsOff].
type RightsMode string

// The modes.
const (
	RightsOff   RightsMode = "off"   // ACLs are not checked
	RightsLog   RightsMode = "log"   // all requests are served, and those that Kafka would deny are logged
	RightsKafka RightsMode = "kafka" // Kafka's ACLs are enforced
)

// KnownRights returns the cached permissions of clients without a login, encoded for a daemon that has to start while Kafka is down. It
// returns nil if there are none to store.
func (s *Server) KnownRights() []byte {
	if s.cfg.Rights.Mode == RightsOff || s.cfg.ownPrincipals() {
		return nil
	}
	return s.acls.Encode()
}

// RestoreRights loads a result of KnownRights; call it before Start. The permissions are checked again as soon as Kafka responds. nil
// stands for a release that stored none and enforced no ACLs: everything is permitted until Kafka responds.
func (s *Server) RestoreRights(data []byte) error {
	return s.acls.Restore(data)
}

// Authorize checks a client's permissions. A request whose permissions are all cached costs no allocation and no shared lock.
func (u *upstream) Authorize(req *wire.Request) (wire.Permission, error) {
	if u.srv.cfg.Rights.Mode == RightsOff {
		return wire.Permission{}, nil
	}
	if u.loggedOut() {
		return wire.Permission{}, messages.ErrLostLogin
	}
	if u.allowedByCache(req.Msg) {
		return wire.Permission{}, nil
	}
	msg := req.Msg
	switch msg.(type) {
	case *wire.OffsetCommit, *wire.FineCommit:
		plain := kmsg.NewPtrOffsetCommitRequest() // which keeps the frames, in their tagged fields
		plain.Version = msg.GetVersion()
		if err := plain.ReadFrom(req.Body); err != nil {
			return wire.Permission{}, err
		}
		msg = plain
	}
	d, err := acl.Decide(msg, u.acls.Authorizer(req.ClientID))
	if err != nil {
		return wire.Permission{}, err
	}
	if d.Remaining != nil {
		// The request may be decoded again from its bytes, also on another node.
		req.Body = d.Remaining.AppendTo(nil)
		req.Msg, err = wire.Decode(msg.Key(), msg.GetVersion(), req.Body)
		if err != nil {
			return wire.Permission{}, err
		}
	}
	return wire.Permission{Resp: d.Resp, Finish: d.Finish}, nil
}

// allowedByCache reports whether a commit or a heartbeat needs only permissions that are cached as granted.
func (u *upstream) allowedByCache(msg kmsg.Request) bool {
	if u.probes.Any() {
		u.collectProbes()
	}
	return u.acls.Allows(msg)
}

// permitLookup replaces the coordinators of groups that the client may not describe by errors.
func (u *upstream) permitLookup(clientID string, req *kmsg.FindCoordinatorRequest, resp kmsg.Response) (kmsg.Response, error) {
	if u.srv.cfg.Rights.Mode == RightsOff {
		return resp, nil
	}
	if u.loggedOut() {
		return nil, messages.ErrLostLogin
	}
	if u.allowedByCache(req) {
		return resp, nil
	}
	d, err := acl.Decide(req, u.acls.Authorizer(clientID))
	if err != nil {
		return nil, err
	}
	if d.Finish != nil {
		return d.Finish(resp)
	}
	if req.Version < 4 || len(req.CoordinatorKeys) == 1 {
		// A client that looks up one group usually joins it next, so READ is probed ahead of the join.
		name := req.CoordinatorKey
		if req.Version >= 4 {
			name = req.CoordinatorKeys[0]
		}
		u.acls.Prefetch(acl.Group, acl.Read, name)
	}
	return resp, nil
}

// aclConn implements aclcache.Conn.
type aclConn struct{ *upstream }

// TopicName implements aclcache.Conn.
func (u aclConn) TopicName(id [16]byte) (string, acl.Verdict) {
	name, _, ok := u.srv.dir.metadata.LookupID(id)
	if !ok {
		ctx, done := u.DialContext()
		defer done()
		if err := u.srv.dir.metadata.RefreshTopics(ctx, nil, [][16]byte{id}); err != nil {
			return "", acl.Unknown
		}
		if name, _, ok = u.srv.dir.metadata.LookupID(id); !ok {
			return "", acl.Denied
		}
	}
	return name, acl.Allowed
}
