package gateway

import (
	"slices"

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

// showsAliases tells whether the client needs aliases and a broker has one.
func (u *upstream) showsAliases(table *kafka.Table) bool {
	return u.aliases.Load() && slices.ContainsFunc(table.IDs(), func(id int32) bool {
		_, ok := table.Alias(id)
		return ok
	})
}

// addAliases lists the aliases in a Metadata response, and names coordinators by their aliases in a FindCoordinator response.
func (u *upstream) addAliases(resp kmsg.Response) {
	table := u.srv.dir.known.Table()
	if !u.showsAliases(table) {
		return
	}
	rename := func(id *int32, host *string, port *int32) bool {
		alias, ok := table.Alias(*id)
		if ok {
			*host, *port, _ = table.Advertised(*id) // resp may stem from an earlier table
			*id = alias
		}
		return ok
	}
	switch resp := resp.(type) {
	case *kmsg.MetadataResponse:
		for _, b := range resp.Brokers {
			if rename(&b.NodeID, &b.Host, &b.Port) {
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
	if !u.showsAliases(u.srv.dir.known.Table()) {
		return body, nil
	}
	resp := kmsg.ResponseForKey(s.Key)
	if err := decode(resp, s.Version, body); err != nil {
		return nil, err
	}
	u.addAliases(resp)
	return resp.AppendTo(nil), nil
}
