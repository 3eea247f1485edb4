package gateway

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka"
)

// errAddress is returned instead of a response that could leak a broker's address.
var errAddress = errors.New("cannot rewrite the addresses in this response")

// Rewrite replaces the brokers' addresses in a response body with the advertised ones. A broker without a port is left out, and its
// partitions get LEADER_NOT_AVAILABLE. The result may be body itself if nothing changed; body is never modified. After an error the
// response is malformed, and must not reach the client.
func (d *Directory) Rewrite(key, version int16, body []byte) (newBody []byte, err error) {
	a := apiOf(key)
	if a.rewrite == nil || version < 0 || version > a.maxVersion {
		return nil, fmt.Errorf("%s version %d: %w", kmsg.NameForKey(key), version, errAddress)
	}
	newBody, err = a.rewrite(d, version, body)
	if err != nil {
		return nil, fmt.Errorf("%s version %d: %w", kmsg.NameForKey(key), version, err)
	}
	return newBody, nil
}

// reachableController returns the controller id for clients: the one that Kafka names, or other if that has no port. Brokers name any
// live broker there, and forward the controller's requests (KIP-500).
func reachableController(table *kafka.Table, id, other int32) int32 {
	if id < 0 {
		return id
	}
	if _, _, ok := table.Advertised(id); ok {
		return id
	}
	return other
}

// advertised sets the brokers' advertised addresses in place, and removes the brokers that have no port.
func advertised[B any](d *Directory, table *kafka.Table, brokers []B, fields func(*B) (id int32, host *string, port *int32)) []B {
	kept := brokers[:0]
	for i := range brokers {
		id, host, port := fields(&brokers[i])
		newHost, newPort, ok := table.Advertised(id)
		if !ok {
			d.metadata.WarnNoPort(id)
			continue
		}
		*host, *port = newHost, newPort
		kept = append(kept, brokers[i])
	}
	return kept
}
