package report

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/ops/attention"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/internal/ops/lag"
)

// describeTimeout bounds all waits for Kafka in a group's description, so that a request of 10 s still gets the rest of it.
const describeTimeout = 9 * time.Second

// EachGroup implements httpapi.Source.
func (rep *Reporter) EachGroup(ctx context.Context, visit func(httpapi.GroupSummary)) error {
	loop := rep.node.Loop()
	if loop == nil {
		return fmt.Errorf("the groups are %w: the daemon is starting", httpapi.ErrUnavailable)
	}
	round := rep.lastLag()
	starting := make(map[string]bool) // not stored yet
	err := loop.EachGroup(ctx, func(g event.ListedGroup) {
		switch route := rep.parts.Homes.StoredRoute(g.Group); {
		case route.Kafka:
			return
		case route.New:
			starting[g.Group] = true
		}
		summary := httpapi.GroupSummary{
			Group: g.Group, State: g.State, Type: g.Type, ProtocolType: g.ProtocolType, Shared: g.IsRange,
			GroupHome: rep.parts.Homes.Describe(g.Group, false),
			Scaling:   rep.parts.Streams.Describe(g.Group),
			Pause:     coordinator.PauseJSON(g.Pause),
		}
		if measured := round.Group(g.Group); measured != nil {
			summary.RecordLag = lagJSON(&measured.Amount, measured.Time)
		}
		visit(summary)
	})
	if err != nil {
		return unavailable(err)
	}
	if rep.cfg.Adopts() {
		rep.eachKafkaGroup(starting, visit)
	}
	return nil
}

// Group implements httpapi.Source.
func (rep *Reporter) Group(ctx context.Context, name string) (httpapi.Group, bool, error) {
	d, onKafka, ok, err := rep.describeAtHome(ctx, name)
	if err != nil {
		return httpapi.Group{}, false, err
	}
	missing := rep.missingACL(ctx, name, onKafka)
	switch {
	case !ok && missing == "":
		return httpapi.Group{}, false, nil
	case !ok: // Kafka may have it
		d.Group, d.State = name, httpapi.StateUnknown
		d.Generation = -1
	}
	ctx, cancel := context.WithTimeout(ctx, describeTimeout)
	defer cancel()
	topics := topicsOf(&d)
	var measured lag.GroupLag
	if onKafka {
		measured = rep.measureKafka(ctx, &d)
	} else {
		measured = rep.measure(ctx, &d, topics)
	}
	g := groupJSON(&d, logEndsOf(&measured))
	if word := attention.ShellWord(name); word != name {
		g.ShellName = word
	}
	g.Scaling = rep.parts.Streams.Describe(name)
	g.GroupHome = rep.parts.Homes.Describe(name, onKafka)
	if missing != "" {
		g.Reason = missing.Error()
	}
	addUncommitted(&g, &measured, topics)
	g.Views = slices.DeleteFunc(slices.Clone(topics), func(topic string) bool { return rep.cfg.Directory().Views().Named(topic) == nil })
	g.Parked = rep.parkedJSON(g.Group, d.Parked, &measured)
	excludeParked(&g, &measured)
	addRecordLag(&g, &measured, rep.lastLag().History(name))
	g.Stalls = stallsJSON(rep.lastLag().Stalls(&measured))
	g.Queued = stallsJSON(rep.lastLag().Queued(&measured))
	return g, true, nil
}

// describe returns the state machine's description of a group; ok is false if there is no such group.
func (rep *Reporter) describe(ctx context.Context, name string) (d coordinator.Description, ok bool, err error) {
	loop := rep.node.Loop()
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
		Shared: rangeGroupJSON(d.Shared, ends), Staged: StagedJSON(d.Staged), Lanes: lanesJSON(d.Lanes), Pause: coordinator.PauseJSON(d.Pause),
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
		Silent: m.Silent, Reason: m.Idle,
	}
	if m.Heard != 0 {
		out.LastHeard = time.UnixMilli(m.Heard).UTC()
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
type logEnds map[fetch.Log]int64

// endOf names a real or virtual partition. It has the topic id, because the topic may have been recreated; zero: the present one.
func endOf(topic string, id image.TopicID, partition int32) fetch.Log {
	return fetch.Log{Topic: topic, TopicID: id, Partition: partition}
}

// logEndsOf returns the log ends of a measurement, so that the lag in offsets and that in records are of the same moment.
func logEndsOf(measured *lag.GroupLag) logEnds {
	ends := make(logEnds)
	for _, t := range measured.Topics {
		for i := range t.Partitions {
			if p := &t.Partitions[i]; p.End >= 0 {
				ends[endOf(t.Name, t.ID, p.Partition)] = p.End
				ends[endOf(t.Name, image.TopicID{}, p.Partition)] = p.End
			}
		}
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
