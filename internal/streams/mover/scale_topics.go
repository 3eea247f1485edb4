package mover

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/streams/mover/journal"
)

type mode bool

const execute, onlyValidate mode = false, true

// explained adds Kafka's message, such as that of a policy, to an error that may be nil.
func explained(err error, message string) error {
	if err == nil || message == "" {
		return err
	}
	return fmt.Errorf("%w (%s)", err, message)
}

// create creates a compacted topic of one partition, unless it exists. It has as many replicas as the application's state or input.
func (s *Scaling) create(ctx context.Context, name string, m mode) error {
	if s.details.Has(name) {
		return nil
	}
	create, model := s.admin.CreateTopics, s.wanted.Inputs[0].Topic
	if m == onlyValidate {
		create = s.admin.ValidateCreateTopics
	}
	if len(s.wanted.Changelogs) > 0 {
		model = s.wanted.Changelogs[0].Topic
	}
	err := retry(ctx, func() error {
		resps, err := create(ctx, 1, int16(s.details[model].Partitions.NumReplicas()), map[string]*string{"cleanup.policy": new("compact")}, name)
		return errors.Join(err, explained(resps[name].Err, resps[name].ErrMessage))
	})
	if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
		return fmt.Errorf("cannot create the topic %s: %w", name, err)
	}
	return nil
}

// createJournal leaves no topic that the user cannot write to. Kafka tells the rights only on a topic that exists.
func (s *Scaling) createJournal(ctx context.Context) error {
	name := journal.Topic(s.name)
	if s.details.Has(name) || len(s.stores()) == 0 {
		return nil
	}
	if err := s.create(ctx, name, execute); err != nil {
		return err
	}
	if err := s.awaitPartitions(ctx, name, 1); err != nil {
		return err
	}
	details, err := s.listTopics(ctx)
	if err != nil {
		return err
	}
	if err := needs(details[name], kadm.OpRead, kadm.OpWrite); err != nil {
		return errors.Join(err, remove(ctx, s.admin, []string{name}))
	}
	return nil
}

// grow gives a topic this many partitions, unless it has them.
func (a Application) grow(ctx context.Context, d kadm.TopicDetail, partitions int32, m mode) error {
	if len(d.Partitions) == int(partitions) {
		return nil
	}
	update := a.admin.UpdatePartitions
	if m == onlyValidate {
		update = a.admin.ValidateUpdatePartitions
	}
	err := retry(ctx, func() error {
		resps, err := update(ctx, int(partitions), d.Topic)
		return errors.Join(err, explained(resps[d.Topic].Err, resps[d.Topic].ErrMessage))
	})
	if m == execute && (err == nil || errors.Is(err, kerr.InvalidPartitions)) { // the response to a first request may have been lost
		err = a.awaitPartitions(ctx, d.Topic, partitions)
	}
	if err != nil {
		return fmt.Errorf("cannot grow %s to %d partitions: %w", d.Topic, partitions, err)
	}
	return nil
}

// awaitPartitions waits until each broker that responds knows a topic's size. A producer fails on a partition that it was not shown.
func (a Application) awaitPartitions(ctx context.Context, topic string, partitions int32) error {
	return a.awaitTopic(ctx, topic, [16]byte{}, partitions)
}

// awaitTopic is awaitPartitions for a topic that may have had a predecessor. A zero id stands for any.
func (a Application) awaitTopic(ctx context.Context, topic string, id [16]byte, partitions int32) error {
	return retry(ctx, func() error {
		for _, broker := range a.client.DiscoveredBrokers() {
			resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).RequestWith(ctx, broker)
			if err == nil && (len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != int(partitions) || id != [16]byte{} && resp.Topics[0].TopicID != id) {
				return fmt.Errorf("a broker does not show %d partitions of %s", partitions, topic)
			}
		}
		return ctx.Err()
	})
}

// raisesRetention reports whether Kafka could delete a record of the changelog within half of [RestoreTime].
func (t *Topic) raisesRetention() bool {
	return t.CopyRetention-t.settings.retention > RestoreTime.Milliseconds()/2
}

// hold makes Kafka keep the tombstones of a changelog for a resumed copy and for old disks, and its windows until they are restored.
func (s *Scaling) hold(ctx context.Context, t *Topic, m mode) error {
	held := t.settings
	var changes []kadm.AlterConfig
	if held.deleteRetention < s.tombstoneRetention(t) {
		held.deleteRetention = s.tombstoneRetention(t)
		changes = append(changes, kadm.AlterConfig{Name: deleteRetentionConfig, Value: new(strconv.FormatInt(held.deleteRetention, 10))})
	}
	if t.raisesRetention() {
		held.retention = t.CopyRetention
		changes = append(changes, kadm.AlterConfig{Name: "retention.ms", Value: new(strconv.FormatInt(held.retention, 10))})
	}
	if changes == nil {
		return nil
	}
	if err := s.alter(ctx, t.Name, changes, m); err != nil {
		return fmt.Errorf("cannot raise the retention of %s (--tombstone-retention sets that of tombstones): %w", t.Name, err)
	}
	if m == execute {
		t.settings = held
	}
	return nil
}

func (a Application) alter(ctx context.Context, topic string, changes []kadm.AlterConfig, m mode) error {
	alter := a.admin.AlterTopicConfigs
	if m == onlyValidate {
		alter = a.admin.ValidateAlterTopicConfigs
	}
	return retry(ctx, func() error {
		resps, err := alter(ctx, changes, topic)
		for _, resp := range resps {
			err = errors.Join(err, explained(resp.Err, resp.ErrMessage))
		}
		return err
	})
}
