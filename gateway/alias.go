package gateway

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/wire"
)

// needsAliases tells by a client's software name whether it may keep a coordinator's old address while the id stays the same, as
// franz-go and librdkafka do (ADR 22). Applications can rename those two, so unknown names count.
func needsAliases(software string) bool {
	switch software {
	case "", "apache-kafka-java", "sarama", "kafka-python", "aiokafka", kafka.SoftwareName:
		return false
	}
	return true
}

// needsSpares tells whether a client may go on dialling the only broker that it knows, instead of its bootstrap servers.
func needsSpares(software string) bool { return software == "apache-kafka-java" }

// addSpares lists the spares. Java's admin client learns the brokers from responses without topics, and so never sees any.
func addSpares(table *kafka.Table, resp *kmsg.MetadataResponse) {
	if len(resp.Topics) == 0 {
		return
	}
	for _, spare := range table.Spares() {
		resp.Brokers = append(resp.Brokers, kmsg.MetadataResponseBroker{NodeID: spare.ID, Host: spare.Host, Port: spare.Port})
	}
}

// addAliases lists the aliases in a Metadata response, and names coordinators by their aliases in a FindCoordinator response.
func (u *upstream) addAliases(resp kmsg.Response) {
	table := u.srv.dir.known.Table()
	if metadata, ok := resp.(*kmsg.MetadataResponse); ok && u.spares.Load() {
		addSpares(table, metadata)
	}
	if !u.aliases.Load() {
		return
	}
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
	table := u.srv.dir.known.Table()
	if changes := u.aliases.Load() && table.AnyAlias() || u.spares.Load() && table.Spares() != nil; !changes {
		return body, nil
	}
	resp := kmsg.ResponseForKey(s.Key)
	if err := decode(resp, s.Version, body); err != nil {
		return nil, err
	}
	u.addAliases(resp)
	return resp.AppendTo(nil), nil
}
