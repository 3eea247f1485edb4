package daemon

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/httpapi"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/lag"
)

// logEndTimeout bounds how long a group's description waits for log end offsets. Without them it shows no lag.
const logEndTimeout = 3 * time.Second

// EachGroup implements httpapi.Source.
func (p *process) EachGroup(ctx context.Context, visit func(httpapi.GroupSummary)) error {
	loop := p.loop.Load()
	if loop == nil {
		return fmt.Errorf("the groups are %w: the daemon is starting", httpapi.ErrUnavailable)
	}
	round := p.lastLag()
	err := loop.EachGroup(ctx, func(g event.ListedGroup) {
		summary := httpapi.GroupSummary{Group: g.Group, State: g.State, Type: g.Type, ProtocolType: g.ProtocolType, Shared: g.IsRange}
		if measured := round.Group(g.Group); measured != nil {
			summary.RecordLag = lagJSON(&measured.Amount, measured.Time)
		}
		visit(summary)
	})
	if err != nil {
		return unavailable(err)
	}
	return nil
}

// Group implements httpapi.Source.
func (p *process) Group(ctx context.Context, name string) (httpapi.Group, bool, error) {
	d, ok, err := p.describe(ctx, name)
	if err != nil || !ok {
		return httpapi.Group{}, false, err
	}
	ctx, cancel := context.WithTimeout(ctx, logEndTimeout)
	defer cancel()
	var measured lag.GroupLag
	var measuring sync.WaitGroup
	measuring.Go(func() { measured = p.measure(ctx, &d) })
	g := groupJSON(&d, p.logEnds(ctx, &d))
	p.addUncommitted(ctx, &g)
	measuring.Wait()
	addRecordLag(&g, &measured, p.lastLag().History(name))
	return g, true, nil
}

// describe returns the state machine's description of a group; ok is false if there is no such group.
func (p *process) describe(ctx context.Context, name string) (d coordinator.Description, ok bool, err error) {
	loop := p.loop.Load()
	if loop == nil {
		return d, false, fmt.Errorf("the group is %w: the daemon is starting", httpapi.ErrUnavailable)
	}
	d, ok, err = loop.Group(ctx, name)
	for i := range d.Offsets { // a group with lanes stores -1 for a partition without a commit
		t := &d.Offsets[i]
		t.Partitions = slices.DeleteFunc(t.Partitions, func(o event.FetchedPartition) bool { return o.Offset < 0 })
	}
	return d, ok, unavailable(err)
}

// groupJSON is the only translation from the state machine's description to the HTTP API's.
func groupJSON(d *coordinator.Description, ends logEnds) httpapi.Group {
	g := httpapi.Group{
		Group: d.Group, State: d.State, ProtocolType: d.ProtocolType, Protocol: d.Protocol, Generation: d.Generation, Leader: d.Leader,
		Shared: rangeGroupJSON(d.Shared, ends), Staged: StagedJSON(d.Staged), Lanes: lanesJSON(d.Lanes),
	}
	for i := range d.Members {
		g.Members = append(g.Members, memberJSON(d, i))
	}
	addStreams(&g, d.Streams)
	if d.Consumer != nil {
		g.Consumer = &httpapi.ConsumerGroup{AssignmentEpoch: d.Consumer.AssignmentEpoch}
	}
	for _, t := range d.Offsets {
		for _, p := range t.Partitions {
			o := httpapi.Offset{Topic: t.Topic, Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata}
			if end, ok := ends[endOf(t.Topic, t.ID, p.Partition)]; ok {
				o.LogEnd, o.Lag = &end, new(max(0, end-p.Offset)) // classic members may commit beyond the end
				g.Lag += *o.Lag
			} else {
				g.LagPartial = true
			}
			g.Offsets = append(g.Offsets, o)
		}
	}
	return g
}

func memberJSON(d *coordinator.Description, i int) httpapi.Member {
	m := &d.Members[i]
	out := httpapi.Member{
		MemberID: m.MemberID, ClientID: m.Client.ID, Host: m.Client.Host, Assignment: assignmentJSON(d, i),
		LastHeard: time.UnixMilli(m.Heard).UTC(), Silent: m.Silent, Reason: m.Idle,
	}
	if m.InstanceID != nil {
		out.InstanceID = *m.InstanceID
	}
	if d.Consumer != nil {
		c := &d.Consumer.Members[i]
		out.Consumer = &httpapi.ConsumerMember{
			Protocol: "consumer", Epoch: c.Epoch, Rack: c.Rack, Topics: append([]string{}, c.Topics...), Regex: c.Regex, Target: partitionsJSON(c.Target),
		}
		if c.Classic {
			out.Consumer.Protocol = "classic"
		}
	}
	return out
}

func partitionsJSON(topics []event.TopicPartitions) []httpapi.TopicPartition {
	out := make([]httpapi.TopicPartition, len(topics))
	for i, t := range topics {
		out[i] = httpapi.TopicPartition{Topic: t.Topic, Partitions: t.Partitions}
	}
	return out
}

// assignmentJSON lists the partitions that a member holds, whole or in part. It is empty for protocols other than the consumer's.
func assignmentJSON(d *coordinator.Description, member int) (out []httpapi.TopicPartition) {
	if d.Consumer != nil {
		return partitionsJSON(d.Consumer.Members[member].Assignment)
	}
	m := &d.Members[member]
	if m.Shared != nil {
		for _, t := range m.Shared.Topics {
			held := httpapi.TopicPartition{Topic: t.Topic}
			for _, p := range t.Partitions {
				held.Partitions = append(held.Partitions, p.Partition)
			}
			out = append(out, held)
		}
		return out
	}
	held, _ := consumerproto.ReadAssignment(m.Assignment)
	for _, t := range held {
		out = append(out, httpapi.TopicPartition{Topic: t.Topic, Partitions: t.Partitions})
	}
	return out
}

// logEnds are high watermarks by partition, keyed by [endOf]. Those that Kafka did not return are missing.
type logEnds map[kafka.OffsetRequest]int64

// endOf is the request for the log end offset of a partition. It has the topic id, because the topic may have been recreated.
func endOf(topic string, id image.TopicID, partition int32) kafka.OffsetRequest {
	return kafka.OffsetRequest{Topic: topic, ID: id, Partition: partition, At: kafka.AtLatest}
}

// logEnds fetches the log end offsets of the partitions in which the group has offsets. Those that take longer than logEndTimeout are
// missing.
func (p *process) logEnds(ctx context.Context, d *coordinator.Description) logEnds {
	ends := make(logEnds)
	for _, t := range d.Offsets {
		for _, o := range t.Partitions {
			ends[endOf(t.Topic, t.ID, o.Partition)] = 0
		}
	}
	if d.Shared != nil {
		for i := range d.Shared.Partitions {
			o := &d.Shared.Partitions[i]
			ends[endOf(o.Topic, o.ID, o.Partition)] = 0
		}
	}
	requests := slices.Collect(maps.Keys(ends))
	ctx, cancel := context.WithTimeout(ctx, logEndTimeout)
	defer cancel()
	for i, end := range p.directory.ListOffsets(ctx, requests) {
		if end.Err != nil || end.Offset < 0 {
			delete(ends, requests[i])
			continue
		}
		ends[requests[i]] = end.Offset
	}
	return ends
}

func unavailable(err error) error {
	if errors.Is(err, coordinator.ErrNotLeading) || errors.Is(err, coordinator.ErrClosed) {
		return fmt.Errorf("%w: %w", httpapi.ErrUnavailable, err)
	}
	return err
}

// StagedJSON lists a group's staged offsets for operators, oldest first.
func StagedJSON(staged []image.Staged) (out []httpapi.StagedOffset) {
	for i := range staged {
		s := staged[i].Clone()
		for j := range s.Partitions {
			p := &s.Partitions[j]
			out = append(out, httpapi.StagedOffset{
				Topic: p.Topic, Partition: p.Partition, Offset: p.Offset, Ranges: len(p.Ranges), Since: time.UnixMilli(s.Time).UTC(),
				TransactionalID: s.Txn.TransactionalID, ProducerID: s.Txn.ProducerID, ProducerEpoch: s.Txn.ProducerEpoch,
			})
		}
	}
	return out
}
