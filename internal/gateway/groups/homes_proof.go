package groups

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
	"github.com/coordinatord/coordinatord/internal/codec/reasontag"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/home/proof"
	"github.com/coordinatord/coordinatord/wire"
)

// Workers and readers of views cannot work at Kafka. If a missing ACL of the daemon keeps their group there, they fail at once: they
// would otherwise wait for ever, or find no offsets.

// refuseUnproved returns the response to such a client, or nil. The request names a group that the daemon does not run.
func (cn *Conn) refuseUnproved(clientID, group string, msg kmsg.Request) (kmsg.Response, error) {
	topics := proof.TopicsOf(msg, group)
	if !cn.service.needsDaemon(msg) && !asksForDaemon(msg) && !slices.ContainsFunc(topics, cn.service.isView) {
		return nil, nil
	}
	missing, err := cn.missingACL(clientID, group, topics)
	if missing == "" {
		return nil, err
	}
	cn.cfg.Log.Warn("refused a client that needs the daemon, because its group stays on Kafka", zap.String("group", group), zap.Error(missing))
	resp, err := cn.cfg.Homes.Refuse(msg, kerr.GroupAuthorizationFailed.Code)
	missing.Explain(resp)
	return resp, err
}

// missingACL asks the leader. A client that may not describe the group learns nothing about it.
func (cn *Conn) missingACL(clientID, group string, topics []string) (proof.MissingACL, error) {
	if cn.cfg.GroupACLs {
		verdicts, err := cn.acls.Authorizer(clientID).Authorize(acl.Group, acl.Describe, []string{group})
		if err != nil || verdicts[0] != acl.Allowed {
			return "", err
		}
	}
	ctx, done := cn.upstream.DialContext()
	defer done()
	return cn.cfg.Homes.MissingACL(ctx, strings.Clone(group), topics...), nil
}

// proveUnknownIDs has the leader prove a new group whose request has a topic id that the daemon does not know. If its user may not
// describe that topic, the request cannot be authorized here, and would never reach the leader.
func (cn *Conn) proveUnknownIDs(clientID, group string, msg kmsg.Request) error {
	isUnknown := func(topic string) bool {
		id, byID := proof.IDOfName(topic)
		_, _, known := cn.cfg.Metadata.LookupID(id)
		return byID && !known && !cn.service.isView(topic)
	}
	topics := proof.TopicsOf(msg, group)
	if !slices.ContainsFunc(topics, isUnknown) {
		return nil
	}
	_, err := cn.missingACL(clientID, group, topics)
	return err
}

// refuseUnprovedFetch is refuseUnproved for an OffsetFetch of one group. It also covers a group that has no home yet, so that a command
// can ask before it changes anything.
func (cn *Conn) refuseUnprovedFetch(req *wire.Request) (kmsg.Response, error) {
	fetch, ok := req.Msg.(*kmsg.OffsetFetchRequest)
	if !ok || fetch.Version >= messages.FetchBatched && len(fetch.Groups) != 1 {
		return nil, nil
	}
	group := fetch.Group
	if fetch.Version >= messages.FetchBatched {
		group = fetch.Groups[0].Group
	}
	switch route := cn.service.Route(group); {
	case route.New:
		if err := cn.proveUnknownIDs(req.ClientID, group, fetch); err != nil {
			return nil, err
		}
	case !route.Kafka:
		return nil, nil
	}
	return cn.refuseUnproved(req.ClientID, group, fetch)
}

// asksForDaemon reports whether a request is the question of such a command.
func asksForDaemon(msg kmsg.Request) (asks bool) {
	if fetch, ok := msg.(*kmsg.OffsetFetchRequest); ok {
		_, asks = reasontag.Get(&fetch.UnknownTags)
	}
	return asks
}

// isView takes a name of [proof.TopicsOf].
func (s *Service) isView(topic string) bool {
	if id, ok := proof.IDOfName(topic); ok {
		return s.cfg.Metadata.Views().WithID(id) != nil
	}
	return s.cfg.Metadata.Views().Named(topic) != nil
}
