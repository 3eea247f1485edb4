package groups

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/wire"
)

// Clients are offered the daemon's versions of the group APIs before they name a group. So a request for one of Kafka's groups may have
// to be translated for an older broker. Most versions only add fields; this file handles the exceptions.

const (
	// passTimeout exceeds the request timeouts of clients.
	passTimeout = 2 * time.Minute
	// rebalanceTimeout bounds JoinGroup and SyncGroup, which wait for the group's slowest member. The client then sends them again.
	rebalanceTimeout = time.Hour
)

// askKafka returns the broker's response to a group request, or NOT_COORDINATOR if there is none within timeout.
func (cn *Conn) askKafka(clientID string, req kmsg.Request, timeout time.Duration) (kmsg.Response, error) {
	switch req.(type) {
	case *wire.OffsetCommit, *wire.FineCommit: // Kafka would take the offset of a key range for that of its partition
		return cn.cfg.Homes.Refuse(req, kerr.UnknownMemberID.Code)
	}
	version, code := cn.brokerVersion(req)
	if code != errcode.None {
		return cn.cfg.Homes.Refuse(req, code)
	}
	offered := req.GetVersion()
	ids, ok := cn.nameTopics(clientID, req, version)
	if !ok {
		return cn.cfg.Homes.Refuse(req, errcode.CoordinatorLoading)
	}
	req.SetVersion(version)
	resp, err := cn.passGroupRequest(clientID, req, timeout)
	req.SetVersion(offered)
	if err != nil {
		return nil, err
	}
	if resp == nil {
		return cn.cfg.Homes.Refuse(req, errcode.NotCoordinator)
	}
	resp.SetVersion(offered)
	if ids != nil {
		cn.identifyTopics(resp, ids)
	}
	return resp, nil
}

// brokerVersion returns the version in which the broker gets a request, or the error code for a request that it cannot serve.
func (cn *Conn) brokerVersion(req kmsg.Request) (version, code int16) {
	versions := cn.cfg.Metadata.Versions(cn.brokerID)
	if versions == nil {
		return 0, errcode.NotCoordinator
	}
	i := slices.IndexFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == req.Key() })
	switch {
	case i >= 0 && req.GetVersion() >= versions.ApiKeys[i].MinVersion:
		return min(req.GetVersion(), versions.ApiKeys[i].MaxVersion), errcode.None
	case req.Key() == int16(kmsg.ConsumerGroupDescribe), req.Key() == int16(kmsg.StreamsGroupDescribe):
		return 0, kerr.GroupIDNotFound.Code // tools go on with DescribeGroups
	}
	return 0, errcode.UnsupportedVersion
}

// passGroupRequest is TryRoundTrip for a request whose fields may be those of a newer version.
func (cn *Conn) passGroupRequest(clientID string, msg kmsg.Request, timeout time.Duration) (kmsg.Response, error) {
	switch req := msg.(type) {
	case *kmsg.JoinGroupRequest, *kmsg.SyncGroupRequest:
		defer context.AfterFunc(cn.upstream.Accepting(), cn.upstream.Close)() // a daemon that stops does not wait for Kafka's rebalance
		return cn.upstream.TryRoundTrip(clientID, req, rebalanceTimeout)
	case *kmsg.OffsetFetchRequest:
		if req.Version < messages.FetchBatched && len(req.Groups) > 0 {
			return cn.fetchOffsetsSingly(clientID, req)
		}
	case *kmsg.LeaveGroupRequest:
		if req.Version < messages.LeaveBatched && len(req.Members) == 1 {
			req.MemberID = req.Members[0].MemberID
		}
	}
	return cn.upstream.TryRoundTrip(clientID, msg, timeout)
}

func (cn *Conn) fetchOffsetsSingly(clientID string, req *kmsg.OffsetFetchRequest) (kmsg.Response, error) {
	all := kmsg.NewPtrOffsetFetchResponse()
	for _, g := range req.Groups {
		one := &kmsg.OffsetFetchRequest{Version: req.Version, Group: g.Group, RequireStable: req.RequireStable}
		if g.Topics != nil { // nil asks for all topics
			one.Topics = make([]kmsg.OffsetFetchRequestTopic, len(g.Topics))
		}
		for i, t := range g.Topics {
			one.Topics[i] = kmsg.OffsetFetchRequestTopic{Topic: t.Topic, Partitions: t.Partitions}
		}
		msg, err := cn.upstream.TryRoundTrip(clientID, one, passTimeout)
		if msg == nil {
			return nil, err
		}
		resp := msg.(*kmsg.OffsetFetchResponse)
		result := kmsg.OffsetFetchResponseGroup{Group: g.Group, ErrorCode: resp.ErrorCode}
		for _, t := range resp.Topics {
			topic := kmsg.OffsetFetchResponseGroupTopic{Topic: t.Topic}
			for _, p := range t.Partitions {
				topic.Partitions = append(topic.Partitions, kmsg.OffsetFetchResponseGroupTopicPartition(p))
			}
			result.Topics = append(result.Topics, topic)
		}
		all.Groups = append(all.Groups, result)
		all.ThrottleMillis = resp.ThrottleMillis
	}
	return all, nil
}

// nameTopics adds the names of a request's topics if the broker's version has no topic ids, and then returns the ids by name. It fails
// if Kafka cannot be asked. An unknown id gets a name that no topic can have.
func (cn *Conn) nameTopics(clientID string, msg kmsg.Request, version int16) (ids map[string][16]byte, ok bool) {
	ok = true
	loses := func(first int16) bool {
		if version < first && first <= msg.GetVersion() {
			ids = map[string][16]byte{}
		}
		return ids != nil
	}
	nameOf := func(id [16]byte) string {
		name, verdict := cn.acls.Authorizer(clientID).TopicName(id)
		ok = ok && verdict != acl.Unknown
		if name == "" {
			name = fmt.Sprintf("(unknown) %x", id)
		}
		ids[name] = id
		return name
	}
	switch req := msg.(type) {
	case *kmsg.OffsetCommitRequest:
		if loses(messages.CommitTopicIDs) {
			for i := range req.Topics {
				req.Topics[i].Topic = nameOf(req.Topics[i].TopicID)
			}
		}
	case *kmsg.TxnOffsetCommitRequest:
		if loses(messages.TxnCommitTopicIDs) {
			for i := range req.Topics {
				req.Topics[i].Topic = nameOf(req.Topics[i].TopicID)
			}
		}
	case *kmsg.OffsetFetchRequest:
		if loses(messages.FetchTopicIDs) {
			for _, g := range req.Groups {
				for i := range g.Topics {
					g.Topics[i].Topic = nameOf(g.Topics[i].TopicID)
				}
			}
		}
	}
	return ids, ok
}

// identifyTopics adds the ids to the topics of a response that has only their names.
func (cn *Conn) identifyTopics(msg kmsg.Response, ids map[string][16]byte) {
	switch resp := msg.(type) {
	case *kmsg.OffsetCommitResponse:
		for i := range resp.Topics {
			resp.Topics[i].TopicID = ids[resp.Topics[i].Topic]
		}
	case *kmsg.TxnOffsetCommitResponse:
		for i := range resp.Topics {
			resp.Topics[i].TopicID = ids[resp.Topics[i].Topic]
		}
	case *kmsg.OffsetFetchResponse:
		for i := range resp.Groups {
			cn.identifyFetched(&resp.Groups[i], ids)
		}
	}
}

// identifyFetched also looks up the topics that the request has not named. Like Kafka, it leaves out those that no longer exist.
func (cn *Conn) identifyFetched(g *kmsg.OffsetFetchResponseGroup, ids map[string][16]byte) {
	var unnamed []string
	for _, t := range g.Topics {
		if _, named := ids[t.Topic]; !named {
			unnamed = append(unnamed, t.Topic)
		}
	}
	ctx, done := cn.upstream.DialContext()
	defer done()
	if unnamed != nil && cn.cfg.Metadata.RefreshTopics(ctx, unnamed, nil) != nil {
		*g = kmsg.OffsetFetchResponseGroup{Group: g.Group, ErrorCode: errcode.CoordinatorLoading}
		return
	}
	kept := g.Topics[:0]
	for _, t := range g.Topics {
		id, ok := ids[t.Topic]
		if !ok {
			id, _, ok = cn.cfg.Metadata.LookupName(t.Topic)
		}
		if ok {
			t.TopicID = id
			kept = append(kept, t)
		}
	}
	g.Topics = kept
}
