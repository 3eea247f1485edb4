package mover

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/fetch/scan"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logread"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logwrite"
	"github.com/coordinatord/coordinatord/internal/streams/mover/taskmeta"
)

// mark is the metadata of the only offset that the new id has while its state is copied. A later move that finds it may replace the copy.
const mark = "coordinatord: this state is not complete"

// Copy creates the topics of the new id, fills them with the state and the unread repartition records, and reads them back. Only then does
// it commit the offsets, so that the application can be started. It counts the records in p.Topics. After an error, the new topics are
// deleted, at the latest by the next Copy to that id.
func (p *Plan) Copy(ctx context.Context, client *kgo.Client) (err error) {
	topics := p.Topics
	admin := kadm.NewClient(client)
	// The mark is on a topic that the new id never reads, so it cannot collide with an input's offset.
	marked := kadm.Offset{Topic: topics[0].Name, LeaderEpoch: -1, Metadata: mark}
	if err := commit(ctx, admin, p.to, kadm.Offsets{}, marked); err != nil {
		return fmt.Errorf("cannot start the copy to %s: %w", p.to, err)
	}
	var createdTopics []string
	defer func() {
		if err == nil {
			return
		}
		if discard(admin, p.to, createdTopics) != nil {
			err = fmt.Errorf("%w; the partial copy remains, and the same command replaces it", err)
		}
	}()
	for i := range topics {
		if t := &topics[i]; t.leftOver {
			createdTopics = append(createdTopics, t.Copy)
		}
	}
	if err := remove(ctx, admin, createdTopics); err != nil {
		return fmt.Errorf("cannot delete the topics of an earlier copy: %w", err)
	}
	createdTopics = nil
	for i := range topics {
		t := &topics[i]
		_, err := admin.CreateTopic(ctx, t.Partitions, t.replicas, t.settings.own, t.Copy)
		if !errors.Is(err, kerr.TopicAlreadyExists) { // an existing topic is not ours to delete
			createdTopics = append(createdTopics, t.Copy)
		}
		if err != nil {
			return fmt.Errorf("cannot create the topic %s: %w", t.Copy, unwrapShards(err))
		}
	}
	c, err := newCopier(client, "", logwrite.StepBytes)
	if err != nil {
		return err
	}
	defer c.close()
	for i := range topics {
		if err := c.copy(ctx, &topics[i]); err != nil {
			return err
		}
	}
	if err := p.unchanged(ctx, client); err != nil {
		return err
	}
	marked.Metadata = ""
	if err := commit(ctx, admin, p.to, withStreamsMetadata(p.Offsets), marked); err != nil {
		return fmt.Errorf("cannot commit the offsets of %s: %w", p.to, err)
	}
	// Without its metadata the mark has no meaning, so it does no harm if the deletion fails.
	_, _ = admin.DeleteOffsets(ctx, p.to, kadm.TopicsSet{marked.Topic: {marked.Partition: {}}})
	return nil
}

// unchanged fails if the application has run since the plan was made: the copy would not fit the offsets.
func (p *Plan) unchanged(ctx context.Context, client *kgo.Client) error {
	admin := kadm.NewClient(client)
	if _, _, err := idle(ctx, client, p.from, p.to); err != nil {
		return err
	}
	for i := range p.Topics {
		t := &p.Topics[i]
		ends, err := scan.Offsets(ctx, admin.ListEndOffsets, t.Name, t.before())
		if err != nil {
			return fmt.Errorf("cannot read the end of %s: %w", t.Name, err)
		}
		if !slices.EqualFunc(ends, t.extents, func(end int64, e logread.Extent) bool { return end == e.End }) {
			return fmt.Errorf("the topic %s was written to during the move: stop all instances of %s", t.Name, p.from)
		}
	}
	return nil
}

// withStreamsMetadata gives Kafka Streams' metadata, with an unknown stream time, to the offsets that lack it, such as reset ones. The new
// id is then recognised as an application before it has run.
func withStreamsMetadata(offsets kadm.Offsets) kadm.Offsets {
	all := kadm.Offsets{}
	for _, o := range offsets.Sorted() {
		if o.Metadata == "" {
			o.Metadata = taskmeta.UnknownTime
		}
		all.Add(o)
	}
	return all
}

// commit stores offsets atomically, in one request.
func commit(ctx context.Context, admin *kadm.Client, group string, offsets kadm.Offsets, marked kadm.Offset) error {
	offsets.Add(marked)
	resps, err := admin.CommitOffsets(ctx, group, offsets)
	if err == nil {
		err = resps.Error()
	}
	return unwrapShards(err)
}

// discard deletes the topics and the group of a failed copy. It has its own context, since the copy's may have ended.
func discard(admin *kadm.Client, id string, createdTopics []string) error {
	ctx, cancel := context.WithTimeout(context.Background(), logwrite.StallTimeout)
	defer cancel()
	if err := remove(ctx, admin, createdTopics); err != nil {
		return err
	}
	_, err := admin.DeleteGroup(ctx, id) // the mark is deleted last
	return unwrapShards(err)
}

func remove(ctx context.Context, admin *kadm.Client, topics []string) error {
	if len(topics) == 0 {
		return nil
	}
	gone, err := admin.DeleteTopics(ctx, topics...)
	if err != nil {
		return unwrapShards(err)
	}
	for _, t := range gone.Sorted() {
		if t.Err != nil && !errors.Is(t.Err, kerr.UnknownTopicOrPartition) {
			return fmt.Errorf("%s: %w", t.Topic, t.Err)
		}
	}
	return nil
}
