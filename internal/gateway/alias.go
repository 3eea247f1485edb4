package gateway

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/wire"
)

// addStandbyAliases adds the aliases of Kafka's only broker at the other daemons, unless they are listed already. The admin clients of
// Java and franz-go learn the brokers from responses without topics, and so see none.
func addStandbyAliases(table *kafka.Table, resp *kmsg.MetadataResponse) {
	if len(resp.Topics) == 0 || len(resp.Brokers) == 0 {
		return
	}
	rack := resp.Brokers[0].Rack // as an alias has it: franz-go drops its connections to a broker whose rack changes
	for _, standby := range table.StandbyAliases() {
		if !slices.ContainsFunc(resp.Brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == standby.ID }) {
			resp.Brokers = append(resp.Brokers, kmsg.MetadataResponseBroker{NodeID: standby.ID, Host: standby.Host, Port: standby.Port, Rack: rack})
		}
	}
}

// addAliases puts the aliases that the client needs into a Metadata or FindCoordinator response. An alias is a second broker id for a
// broker's port at another daemon (ADR 22).
func (u *upstream) addAliases(resp kmsg.Response) {
	table := u.srv.dir.metadata.Table()
	if u.client.Library().Aliases {
		nameAliases(table, resp)
	}
	if metadata, ok := resp.(*kmsg.MetadataResponse); ok {
		if u.client.Library().StandbyAliases {
			addStandbyAliases(table, metadata)
		}
		addDetours(table, metadata)
	}
}

// nameAliases lists the aliases in a Metadata response, and names coordinators by their aliases in a FindCoordinator response.
func nameAliases(table *kafka.Table, resp kmsg.Response) {
	rename := func(id *int32, host *string, port *int32) bool {
		alias, ok := table.Alias(*id)
		if ok {
			*id, *host, *port = alias.ID, alias.Host, alias.Port
		}
		return ok
	}
	switch resp := resp.(type) {
	case *kmsg.MetadataResponse:
		for i, b := range resp.Brokers {
			if rename(&b.NodeID, &b.Host, &b.Port) {
				// resp may stem from an earlier table, in which the broker had the address that its alias has now.
				broker := &resp.Brokers[i]
				broker.Host, broker.Port, _ = table.Advertised(broker.NodeID)
				resp.Brokers = append(resp.Brokers, b)
			}
		}
	case *kmsg.FindCoordinatorResponse:
		if resp.Version < 4 {
			rename(&resp.NodeID, &resp.Host, &resp.Port)
		}
		for i := range resp.Coordinators {
			c := &resp.Coordinators[i]
			rename(&c.NodeID, &c.Host, &c.Port)
		}
	}
}

// editAliases is addAliases for a broker's encoded response.
func (u *upstream) editAliases(s wire.Slot, body []byte) ([]byte, error) {
	table := u.srv.dir.metadata.Table()
	if changes := u.client.Library().Aliases && table.AnyAlias() || u.client.Library().StandbyAliases && table.StandbyAliases() != nil || table.Isolated(); !changes {
		return body, nil
	}
	resp := kmsg.ResponseForKey(s.Key)
	if err := messages.Decode(resp, s.Version, body); err != nil {
		return nil, err
	}
	if found, ok := resp.(*kmsg.FindCoordinatorResponse); ok && s.Note != nil {
		detourProducer(table, s.Note.(string), found)
	}
	u.addAliases(resp)
	return resp.AppendTo(nil), nil
}

// Review implements wire.Upstream.
func (u *upstream) Review(resp kmsg.Response) {
	switch resp.(type) {
	case *kmsg.MetadataResponse, *kmsg.FindCoordinatorResponse:
		u.addAliases(resp)
	}
}
