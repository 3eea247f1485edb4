package gateway

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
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

// authorize checks a client's permissions. A request whose permissions are all cached costs no allocation and no shared lock.
func (u *upstream) authorize(req *wire.Request) (wire.Permission, error) {
	if u.srv.cfg.Rights.Mode == RightsOff {
		return wire.Permission{}, nil
	}
	if u.loggedOut() {
		return wire.Permission{}, errLostLogin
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
	d, err := acl.Decide(msg, clientAuthorizer{u, req.ClientID})
	if err != nil {
		return wire.Permission{}, err
	}
	if d.Remaining != nil {
		// The request may be decoded again from its bytes, also on another node.
		req.Body = d.Remaining.AppendTo(nil)
		if req.Msg, err = wire.Decode(msg.Key(), msg.GetVersion(), req.Body); err != nil {
			return wire.Permission{}, err
		}
	}
	return wire.Permission{Resp: d.Resp, Finish: d.Finish}, nil
}

// allowedByCache reports whether a commit or a heartbeat needs only permissions that are cached as granted.
func (u *upstream) allowedByCache(msg kmsg.Request) bool {
	if u.probeCount.Load() > 0 {
		u.collectProbes()
	}
	now := u.srv.clock()
	if u.login == nil && u.srv.anonymous.noAuthorizer(now) {
		return true
	}
	switch r := msg.(type) {
	case *kmsg.HeartbeatRequest:
		return u.mayRead(acl.Group, r.Group, now)
	case *kmsg.ConsumerGroupHeartbeatRequest:
		return len(r.SubscribedTopicNames) == 0 && u.mayRead(acl.Group, r.Group, now)
	case *kmsg.StreamsGroupHeartbeatRequest:
		return r.Topology == nil && u.mayRead(acl.Group, r.Group, now)
	case *kmsg.OffsetCommitRequest:
		return u.commits(r, now)
	case *wire.OffsetCommit:
		return u.commits(r.Commit(), now)
	case *wire.FineCommit:
		return u.commits(&r.OffsetCommitRequest, now)
	}
	return false
}

func (u *upstream) commits(r *kmsg.OffsetCommitRequest, now int64) bool {
	if !u.mayRead(acl.Group, r.Group, now) {
		return false
	}
	for i := range r.Topics {
		name, known := r.Topics[i].Topic, true
		if r.Version >= commitTopicIDs {
			name, known = u.topicNames[r.Topics[i].TopicID]
		}
		if !known || !u.mayRead(acl.Topic, name, now) {
			return false
		}
	}
	return true
}

const commitTopicIDs = 10 // the first version of OffsetCommit that has them

// mayRead reports whether READ on a resource is cached as granted, and renews the entry before it expires.
func (u *upstream) mayRead(kind acl.Kind, name string, now int64) bool {
	g := u.grants[permission{kind, acl.Read, name}]
	if g == nil || g.verdict(now, u.srv.cfg.Rights.Cache) != acl.Allowed {
		return false
	}
	if g.needsRenewal(now, u.srv.cfg.Rights.Cache) {
		u.renew(now, g)
	}
	return true
}

// permitLookup replaces the coordinators of groups that the client may not describe by errors.
func (u *upstream) permitLookup(clientID string, req *kmsg.FindCoordinatorRequest, resp kmsg.Response) (kmsg.Response, error) {
	if u.srv.cfg.Rights.Mode == RightsOff {
		return resp, nil
	}
	if u.loggedOut() {
		return nil, errLostLogin
	}
	if u.allowedByCache(req) {
		return resp, nil
	}
	d, err := acl.Decide(req, clientAuthorizer{u, clientID})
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
		now := u.srv.clock()
		if g := u.grant(permission{acl.Group, acl.Read, name}); g.verdict(now, u.srv.cfg.Rights.Cache) == acl.Unknown {
			u.renew(now, g)
		}
	}
	return resp, nil
}

// clientAuthorizer implements acl.Authorizer for one client.
type clientAuthorizer struct {
	u        *upstream
	clientID string
}

// Authorize implements acl.Authorizer.
func (a clientAuthorizer) Authorize(kind acl.Kind, op acl.Operation, names []string) ([]acl.Verdict, error) {
	u := a.u
	verdicts, err := u.verdicts(kind, op, names)
	if u.srv.cfg.Rights.Mode != RightsLog {
		return verdicts, err
	}
	for i, v := range verdicts {
		if v == acl.Denied && kind != acl.Cluster {
			u.srv.denialLog.logMissing(u.clientName(a.clientID), permission{kind, op, names[i]})
		}
		verdicts[i] = acl.Allowed
	}
	return verdicts, err
}

// verdicts returns Kafka's verdict on an operation for each name. It waits for verdicts that are not cached.
func (u *upstream) verdicts(kind acl.Kind, op acl.Operation, names []string) ([]acl.Verdict, error) {
	cache := u.srv.cfg.Rights.Cache
	grants := make([]*grant, len(names))
	var open []*grant
	now := u.srv.clock()
	for i, name := range names {
		g := u.grant(permission{kind, op, name})
		grants[i] = g
		if g.verdict(now, cache) == acl.Unknown {
			open = append(open, g)
		}
	}
	if open != nil {
		if err := u.probeAndWait(open); err != nil {
			return nil, err
		}
	}
	if open = slices.DeleteFunc(open, func(g *grant) bool { return !g.awaitsFetch() }); len(open) > 0 {
		if err := u.probeAndWait(open); err != nil {
			return nil, err
		}
	}
	verdicts := make([]acl.Verdict, len(names))
	for i, g := range grants {
		verdicts[i] = g.last(now)
	}
	return verdicts, nil
}

// TopicName implements acl.Authorizer.
func (a clientAuthorizer) TopicName(id [16]byte) (string, acl.Verdict) {
	u := a.u
	name, _, ok := u.srv.dir.metadata.LookupID(id)
	if !ok {
		ctx, done := u.dialContext()
		defer done()
		if err := u.srv.dir.metadata.RefreshTopics(ctx, nil, [][16]byte{id}); err != nil {
			return "", acl.Unknown
		}
		if name, _, ok = u.srv.dir.metadata.LookupID(id); !ok {
			return "", acl.Denied
		}
	}
	if u.topicNames == nil || len(u.topicNames) >= maxGrants {
		u.topicNames = make(map[[16]byte]string)
	}
	u.topicNames[id] = name
	return name, acl.Allowed
}
