package gateway

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka"
)

// errAddress is returned rather than an answer that could leak an address.
var errAddress = errors.New("the answer cannot be searched for addresses")

// NeedsRewrite reports whether the answers of an API and version can carry addresses of brokers, so that they have to go
// through Rewrite as a whole. ApiVersions is not among them; see EditAPIVersions.
func NeedsRewrite(key, version int16) bool { return apiOf(key).hasAddresses(version) }

// Rewrite replaces the addresses of real brokers in an answer, given as its body after the header, by the advertised ones.
// A broker without a port is left out, its partitions have no leader and error 5 (LEADER_NOT_AVAILABLE). What is returned
// may be body itself when nothing had to change; body is never written to. An error means that the answer is not of its
// version's form: it must not reach the client.
func (d *Directory) Rewrite(key, version int16, body []byte) (newBody []byte, err error) {
	a := apiOf(key)
	if a.rewrite == nil || version < 0 || version > a.newest {
		return nil, fmt.Errorf("%s version %d: %w", kmsg.NameForKey(key), version, errAddress)
	}
	newBody, err = a.rewrite(d, version, body)
	if err != nil {
		return nil, fmt.Errorf("%s version %d: %w", kmsg.NameForKey(key), version, err)
	}
	return newBody, nil
}

// decode reads an answer into resp. What it holds may point into body.
func decode(resp kmsg.Response, version int16, body []byte) error {
	resp.SetVersion(version)
	return resp.ReadFrom(body)
}

// reachableController returns the id that clients send requests for the controller to: the one Kafka names, or another
// one when that has no port. Brokers name any live broker there and pass such requests on (KIP-500).
func reachableController(table *kafka.Table, id, other int32) int32 {
	if id < 0 {
		return id
	}
	if _, _, ok := table.Advertised(id); ok {
		return id
	}
	return other
}

// advertised gives brokers the addresses that clients are told, in place, and leaves out those that have no port.
func advertised[B any](d *Directory, table *kafka.Table, brokers []B, fields func(*B) (id int32, host *string, port *int32)) []B {
	kept := brokers[:0]
	for i := range brokers {
		id, host, port := fields(&brokers[i])
		newHost, newPort, ok := table.Advertised(id)
		if !ok {
			d.known.WarnNoPort(id)
			continue
		}
		*host, *port = newHost, newPort
		kept = append(kept, brokers[i])
	}
	return kept
}
