package gateway

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
	"github.com/coordinatord/coordinatord/wire"
)

// Rights says how it is decided what clients may do to groups. Kafka decides on everything else by itself.
type Rights struct {
	Mode RightsMode
	// Cache is how long it is believed that a client has a right. 0: Kafka is asked each time.
	Cache time.Duration
}

// RightsMode says whether Kafka's ACLs are enforced for groups; empty is [RightsOff].
type RightsMode string

// The modes.
const (
	RightsOff   RightsMode = "off"   // Kafka is not asked: everybody may do everything
	RightsLog   RightsMode = "log"   // everybody may do everything, and the log has what Kafka would refuse
	RightsKafka RightsMode = "kafka" // Kafka's ACLs are enforced
)

// authorize checks a client's rights. Requests for which everything is known cost no allocation and no lock that connections share.
func (u *upstream) authorize(req *wire.Request) (wire.Permission, error) {
	if u.srv.cfg.Rights.Mode == RightsOff {
		return wire.Permission{}, nil
	}
	if u.loggedOut() {
		return wire.Permission{}, errLostLogin
	}
	if u.covered(req.Msg) {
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
	if d.Rest != nil {
		// Whoever serves the request may take it from its bytes, on another node too.
		req.Body = d.Rest.AppendTo(nil)
		if req.Msg, err = wire.Decode(msg.Key(), msg.GetVersion(), req.Body); err != nil {
			return wire.Permission{}, err
		}
	}
	return wire.Permission{Resp: d.Resp, Finish: d.Finish}, nil
}

// covered says whether a commit or a heartbeat takes only rights that the client is known to have.
func (u *upstream) covered(msg kmsg.Request) bool {
	if u.owed.Load() > 0 {
		u.collectProbes()
	}
	now := u.srv.clock()
	if u.login == nil && u.srv.anonymous.unguarded(now) {
		return true
	}
	switch r := msg.(type) {
	case *kmsg.HeartbeatRequest:
		return u.mayRead(acl.Group, r.Group, now)
	case *kmsg.ConsumerGroupHeartbeatRequest:
		return len(r.SubscribedTopicNames) == 0 && u.mayRead(acl.Group, r.Group, now)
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

// mayRead reports whether the client has a cached right to read a resource, and renews the right before it expires.
func (u *upstream) mayRead(kind acl.Kind, name string, now int64) bool {
	g := u.grants[right{kind, acl.Read, name}]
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
	if u.covered(req) {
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
		// Whoever looks for the coordinator of one group joins it next: by then Kafka has answered.
		name := req.CoordinatorKey
		if req.Version >= 4 {
			name = req.CoordinatorKeys[0]
		}
		now := u.srv.clock()
		if g := u.grant(right{acl.Group, acl.Read, name}); g.verdict(now, u.srv.cfg.Rights.Cache) == acl.Unknown {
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
			u.srv.complaints.logMissing(u.who(a.clientID), right{kind, op, names[i]})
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
		g := u.grant(right{kind, op, name})
		grants[i] = g
		if g.verdict(now, cache) == acl.Unknown {
			open = append(open, g)
		}
	}
	if open != nil {
		if err := u.askRights(open); err != nil {
			return nil, err
		}
	}
	if open = slices.DeleteFunc(open, func(g *grant) bool { return !g.awaitsFetch() }); len(open) > 0 {
		if err := u.askRights(open); err != nil {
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
	name, _, ok := u.srv.dir.known.LookupID(id)
	if !ok {
		ctx, done := u.dialling()
		defer done()
		if err := u.srv.dir.known.AskTopics(ctx, nil, [][16]byte{id}); err != nil {
			return "", acl.Unknown
		}
		if name, _, ok = u.srv.dir.known.LookupID(id); !ok {
			return "", acl.Denied
		}
	}
	if u.topicNames == nil || len(u.topicNames) >= maxGrants {
		u.topicNames = make(map[[16]byte]string)
	}
	u.topicNames[id] = name
	return name, acl.Allowed
}
