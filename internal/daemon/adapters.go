package daemon

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/gateway"
	"github.com/coordinatord/coordinatord/group"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/wire"
)

// The types of this file translate between packages that do not know one another.

// local hands the requests of the connections to the loop.
type local struct{ loop *coordinator.Loop }

func (l local) Serve(r *wire.Request) {
	l.loop.Serve(coordinator.Call{Msg: r.Msg, ClientID: r.ClientID, Host: r.Host, Broker: r.Broker, To: r})
}

// handler is the loop, and also tells the relay and the daemon when leadership begins and ends.
type handler struct {
	*coordinator.Loop
	relay   *relays // nil: a single node
	leading func(bool)
}

func (h handler) Lead(term uint64) {
	h.Loop.Lead(term)
	h.relay.lead(term)
	h.leading(true)
}

func (h handler) Resign(leader uint64) {
	h.leading(false)
	h.relay.resign()
	h.Loop.Resign(leader)
}

// topics is the directory as the loop sees it.
type topics struct{ directory *gateway.Directory }

func (t topics) ByName(name string) (coordinator.Topic, bool) {
	id, partitions, ok := t.directory.LookupName(name)
	return coordinator.Topic{Name: name, ID: id, Partitions: partitions}, ok
}

func (t topics) ByID(id group.TopicID) (coordinator.Topic, bool) {
	name, partitions, ok := t.directory.LookupID(id)
	return coordinator.Topic{Name: name, ID: id, Partitions: partitions}, ok
}

func (t topics) Fresh(name string, within time.Duration) bool {
	return t.directory.FreshName(name, within)
}

func (t topics) Ask(ctx context.Context, names []string, ids []group.TopicID) error {
	plain := make([][16]byte, len(ids))
	for i, id := range ids {
		plain[i] = id
	}
	return t.directory.AskTopics(ctx, names, plain)
}

func (t topics) Gone(ctx context.Context, id group.TopicID) (bool, error) {
	return t.directory.TopicGone(ctx, id)
}

// offsets is the directory as the loop asks it for offsets.
type offsets struct{ directory *gateway.Directory }

func (o offsets) List(ctx context.Context, asks []group.Ask) []group.ListedOffset {
	plain := make([]gateway.OffsetAsk, len(asks))
	for i, a := range asks {
		plain[i] = gateway.OffsetAsk{Topic: a.Topic, ID: a.ID, Partition: a.Partition, At: a.At} // both write "latest" and "earliest" as Kafka does
	}
	out := make([]group.ListedOffset, len(asks))
	for i, a := range o.directory.ListOffsets(ctx, plain) {
		out[i] = group.ListedOffset{Ask: asks[i], Offset: a.Offset, LeaderEpoch: a.LeaderEpoch, Code: listCode(a.Err)}
	}
	return out
}

// listCode is the code for an offset that could not be had: Kafka's own, where it gave one.
func listCode(err error) group.Code {
	if err == nil {
		return group.None
	}
	if known, ok := errors.AsType[*kerr.Error](err); ok {
		return group.Code(known.Code)
	}
	return group.CoordinatorNotAvailable
}
