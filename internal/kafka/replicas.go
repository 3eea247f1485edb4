package kafka

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/fetch"
)

// Replicas is the state of a partition, all from one Metadata response.
type Replicas struct {
	Leader int32   // -1: none
	Epoch  int32   // the leader epoch; -1: Kafka reports none
	InSync []int32 // read-only; includes the leader
}

// Replicas returns the cached state of a partition, and false if it is unknown. It never blocks.
func (d *Directory) Replicas(log fetch.Log) (Replicas, bool) {
	t, ok := d.topics.named(log.Topic)
	if !ok || t.id != log.TopicID || log.Partition < 0 || int(log.Partition) >= len(t.leaders) {
		return Replicas{Leader: -1, Epoch: -1}, false
	}
	return Replicas{Leader: t.leaders[log.Partition], Epoch: t.epochs[log.Partition], InSync: t.inSync[log.Partition]}, true
}

// InRack returns a live in-sync replica in a rack: the leader if it is there, otherwise the follower with the lowest id. It returns no
// follower without a leader epoch, because only the epoch tells a follower that is in sync from one that was so under an earlier leader.
func (r Replicas) InRack(brokers *Table, rack string) (broker int32, ok bool) {
	if rack == "" || r.Leader < 0 {
		return 0, false
	}
	if brokers.Broker(r.Leader).Rack == rack {
		return r.Leader, true
	}
	for _, id := range r.InSync {
		if r.Epoch >= 0 && brokers.Broker(id).Rack == rack && (!ok || id < broker) {
			broker, ok = id, true
		}
	}
	return broker, ok
}

// RefreshTopicSoon requests a topic's metadata and does not wait for the response.
func (d *Directory) RefreshTopicSoon(name string) {
	_, _ = d.topics.join([]string{name}, nil) // fails only after Close
}

// NewClient returns another client with the daemon's own login, whose only seed is addr. The caller closes it.
func (d *Directory) NewClient(addr string, opts ...kgo.Opt) (*kgo.Client, error) {
	return d.NewWatchedClient(addr, nil, opts...)
}

// NewWatchedClient is like NewClient, and sets each of heard whenever bytes arrive, also in the middle of a response.
func (d *Directory) NewWatchedClient(addr string, heard []*LastTime, opts ...kgo.Opt) (*kgo.Client, error) {
	return newClient([]string{addr}, d.cfg.Security, d.clientLog, slices.Concat(d.shortHandshake(), opts, d.times.clientOptions(heard...))...)
}

// User describes the daemon's own user for a log line.
func (d *Directory) User() string {
	switch s := d.cfg.Security; {
	case s.Username != "":
		return s.Username
	case s.SASL():
		return "the subject of the OAUTHBEARER token"
	case s.TLSConfig() != nil:
		return "the subject of the client certificate, or ANONYMOUS"
	}
	return "ANONYMOUS"
}
