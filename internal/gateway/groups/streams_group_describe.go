package groups

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/wire"
)

// mergeStreamsDescribe has Kafka describe the groups that the daemon does not have. The daemon's response stands unless Kafka describes a
// group, or another broker is its coordinator.
func (cn *Conn) mergeStreamsDescribe(r *wire.Request, msg kmsg.Response) error {
	resp := msg.(*kmsg.StreamsGroupDescribeResponse)
	missing := map[string]*kmsg.StreamsGroupDescribeResponseGroup{}
	for i := range resp.Groups {
		if g := &resp.Groups[i]; g.ErrorCode == kerr.GroupIDNotFound.Code {
			missing[g.Group] = g
		}
	}
	for name := range cn.movedGroups(slices.Collect(maps.Keys(missing))) {
		delete(missing, name) // it has another type now
	}
	versions := cn.cfg.Metadata.Versions(cn.brokerID)
	served := versions != nil && slices.ContainsFunc(versions.ApiKeys, func(k kmsg.ApiVersionsResponseApiKey) bool { return k.ApiKey == int16(kmsg.StreamsGroupDescribe) })
	if len(missing) == 0 || !served {
		return nil
	}
	req := *r.Msg.(*kmsg.StreamsGroupDescribeRequest)
	req.Version, req.Groups = min(req.Version, cn.cfg.Metadata.MaxVersion(int16(kmsg.StreamsGroupDescribe), cn.brokerID)), slices.Sorted(maps.Keys(missing))
	brokerResp, err := cn.upstream.TryRoundTrip(r.ClientID, &req, messages.BrokerReadTimeout)
	if brokerResp == nil {
		return err
	}
	var elsewhere []string
	for _, described := range brokerResp.(*kmsg.StreamsGroupDescribeResponse).Groups {
		switch g := missing[described.Group]; {
		case g == nil:
		case described.ErrorCode == errcode.None, described.ErrorCode == kerr.TopicAuthorizationFailed.Code:
			*g = described
		case described.ErrorCode == kerr.NotCoordinator.Code:
			elsewhere = append(elsewhere, described.Group)
		}
	}
	redirected, err := cn.redirectElsewhere(r.ClientID, elsewhere)
	for _, name := range redirected {
		missing[name].ErrorCode, missing[name].ErrorMessage = kerr.NotCoordinator.Code, nil
	}
	return err
}
