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

// deletions points to entries of a DeleteGroups response, by group.
type deletions map[string]*kmsg.DeleteGroupsResponseGroup

// mergeDeleteGroups has Kafka delete the share and streams groups among the groups that the daemon has not found.
func (cn *Conn) mergeDeleteGroups(r *wire.Request, msg kmsg.Response) error {
	resp := msg.(*kmsg.DeleteGroupsResponse)
	missing := deletions{}
	for i := range resp.Groups {
		if g := &resp.Groups[i]; g.ErrorCode == kerr.GroupIDNotFound.Code {
			missing[g.Group] = g
		}
	}
	if len(missing) == 0 {
		return nil
	}
	listed, code, err := cn.listKafkaGroups(r.ClientID, kafkaGroupTypes, nil)
	if code != errcode.None {
		return err
	}
	here := deletions{}
	for i := range listed {
		if g := missing[listed[i].Group]; g != nil && isKafkaGroupType(listed[i].GroupType) {
			here[g.Group] = g
			delete(missing, g.Group)
		}
	}
	if err := cn.redirectDeletions(r.ClientID, missing); err != nil || len(here) == 0 {
		return err
	}
	return cn.deleteOnKafka(r.ClientID, resp.Version, here)
}

// redirectDeletions sets NOT_COORDINATOR for the groups that another broker coordinates, so that the client retries there.
func (cn *Conn) redirectDeletions(clientID string, groups deletions) error {
	if !cn.client.Library().RetriesAdmin {
		return nil
	}
	redirected, err := cn.redirectElsewhere(clientID, slices.Sorted(maps.Keys(groups)))
	for _, name := range redirected {
		groups[name].ErrorCode = kerr.NotCoordinator.Code
	}
	return err
}

func (cn *Conn) deleteOnKafka(clientID string, version int16, groups deletions) error {
	for _, g := range groups {
		g.ErrorCode = errcode.CoordinatorNotAvailable // unless the broker responds
	}
	version = min(version, cn.cfg.Metadata.MaxVersion(int16(kmsg.DeleteGroups), cn.brokerID))
	msg, err := cn.upstream.TryRoundTrip(clientID, &kmsg.DeleteGroupsRequest{Version: version, Groups: slices.Sorted(maps.Keys(groups))}, messages.BrokerWriteTimeout)
	if msg == nil {
		return err
	}
	for _, result := range msg.(*kmsg.DeleteGroupsResponse).Groups {
		if g := groups[result.Group]; g != nil {
			*g = result
		}
	}
	return nil
}
