package partitions

import (
	"cmp"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/clients"
	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/streams/fence"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/view"
)

var errFactorUnknown = errors.New("the client's application is being scaled, and the leader has not confirmed its factor")

// confirmedScope returns the treatment of a client for a response with partition counts. A classic leader dies of counts from two
// factors, so a daemon that may have missed the switch closes the connection, and the client asks again.
func (cn *Conn) confirmedScope(clientID string) (fence.Client, error) {
	scope := cn.cfg.Catalog.ScopeOf(clientID)
	if !scope.Held || !scope.App.Paused() || scope.Role == scale.Restorer {
		return scope, nil
	}
	ctx, cancel := cn.upstream.UntilClosed()
	defer cancel()
	if !cn.cfg.Catalog.Scaling.Current(ctx, scope.App) {
		return scope, errFactorUnknown
	}
	return scope, nil
}

// Show gives the topics of a Metadata response the partitions that a client is shown.
func (cn *Conn) Show(clientID string, q *clients.Requester, resp *kmsg.MetadataResponse) error {
	scope, err := cn.confirmedScope(clientID)
	if err != nil {
		return err
	}
	if scope.App == nil {
		cn.showLanes(q, resp)
		return nil
	}
	for i := range resp.Topics {
		t := &resp.Topics[i]
		// Only streams groups warm up. They have no leader to protect, and may list the end offsets of their future tasks.
		if t.Topic == nil || scope.App.Phase == scale.Warming && scope.App.Changelog(*t.Topic) != nil {
			continue
		}
		t.Partitions = scopedPartitions(cn.cfg, scope, *t.Topic, t.TopicID, t.Partitions, func(p *kmsg.MetadataResponseTopicPartition) partitionFields {
			return partitionFields{&p.Partition, &p.Leader, &p.LeaderEpoch, &p.ErrorCode}
		})
	}
	return nil
}

// partitionFields points into a partition of a Metadata or DescribeTopicPartitions response.
type partitionFields struct {
	number, leader, epoch *int32
	code                  *int16
}

// scopedPartitions returns the partitions of a topic that a client in a scope is shown. id is zero if the response has none.
func scopedPartitions[P any](cfg *Config, scope fence.Client, topic string, id [16]byte, inKafka []P, fields func(*P) partitionFields) []P {
	is := func(recorded [16]byte) bool { return id == recorded || id == [16]byte{} }
	if v := scope.View(topic, id); v != nil && len(inKafka) > 0 {
		in, marking := scope.App.Input(topic), scope.App.Marking(topic)
		size := int32(len(inKafka))
		stopped := !in.Fits(cmp.Or(id, in.ID), size) || cfg.Metadata.InputState(cfg.Context, v) != nil
		if !is(in.ID) {
			marking = scale.Marking{Factor: 1} // the new topic may get a lower mark, whose epochs a consumer would ignore
			if in.ReplacedWhole(id, size) {
				v = view.Whole(topic, size)
			}
		}
		return markedPartitions(v, marking, stopped, inKafka, fields)
	}
	// A classic leader checks that each changelog has one partition for each task, also while it has grown ahead of the switch.
	app := scope.App
	if log := app.Changelog(topic); log != nil && is(log.ID) && scope.Role == scale.Admin && log.Explains(int32(len(inKafka)), app.Target) {
		return slices.DeleteFunc(inKafka, func(p P) bool { return *fields(&p).number >= log.Tasks(app.Factor) })
	}
	return inKafka
}

// markedPartitions returns the virtual partitions of an input. Those of a stopped one have no leader, so that its tasks wait.
func markedPartitions[P any](v *view.View, marking scale.Marking, stopped bool, inKafka []P, fields func(*P) partitionFields) []P {
	byNumber := make(map[int32]P, len(inKafka))
	for i := range inKafka {
		byNumber[*fields(&inKafka[i]).number] = inKafka[i]
	}
	shown := make([]P, v.Size())
	for number := range v.Size() {
		from, listed := byNumber[v.Real(number)]
		shown[number] = from
		p := fields(&shown[number])
		if stopped || !listed || *p.epoch > marking.MaxEpoch() {
			*p.leader = -1
			*p.code = errcode.LeaderNotAvailable
		}
		*p.number = number
		*p.epoch = marking.Shown(min(*p.epoch, marking.MaxEpoch()))
	}
	return shown
}
