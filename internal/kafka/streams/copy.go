package streams

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// mark is the metadata of the only offset that the new id has while its state is copied. Whoever finds it may replace the copy.
const mark = "coordinatord: this state is not complete"

// Copy makes the topics that the application has under its new id, with its state, and with what it has written for itself and not
// read yet; then it commits the offsets of its input, so that it can be started. topics come from [Plan], and Copy counts the
// records in them. The application must not run. After an error, what was made is deleted again, or by the next Copy to that id.
func Copy(ctx context.Context, client *kgo.Client, m Move, topics []Topic, input kadm.Offsets) (err error) {
	admin := kadm.NewClient(client)
	// A topic that the new id never reads: the mark takes no place that an input's offset needs.
	marked := kadm.Offset{Topic: topics[0].Name, LeaderEpoch: -1, Metadata: mark}
	if err := commit(ctx, admin, m.To, kadm.Offsets{}, marked); err != nil {
		return fmt.Errorf("%s cannot be begun: %w", m.To, err)
	}
	var made []string
	defer func() {
		if err == nil {
			return
		}
		if discard(admin, m.To, made) != nil {
			err = fmt.Errorf("%w; what was copied is left over, and the same command replaces it", err)
		}
	}()
	for i := range topics {
		if t := &topics[i]; t.leftOver {
			made = append(made, t.Copy)
		}
	}
	if err := remove(ctx, admin, made); err != nil {
		return fmt.Errorf("what an earlier copy has left cannot be deleted: %w", err)
	}
	made = nil
	for i := range topics {
		t := &topics[i]
		_, err := admin.CreateTopic(ctx, t.Partitions, t.replicas, t.configs, t.Copy)
		if !errors.Is(err, kerr.TopicAlreadyExists) { // else it is somebody else's
			made = append(made, t.Copy)
		}
		if err != nil {
			return fmt.Errorf("the topic %s cannot be made: %w", t.Copy, plain(err))
		}
	}
	for i := range topics {
		if err := topics[i].copy(ctx, client); err != nil {
			return fmt.Errorf("the topic %s cannot be copied: %w", topics[i].Name, err)
		}
	}
	marked.Metadata = ""
	if err := commit(ctx, admin, m.To, noted(input), marked); err != nil {
		return fmt.Errorf("the offsets of %s cannot be committed: %w", m.To, err)
	}
	// Without its text the mark means nothing any more, so that it may stay if it must.
	_, _ = admin.DeleteOffsets(ctx, m.To, kadm.TopicsSet{marked.Topic: {marked.Partition: {}}})
	return nil
}

// noted gives each offset what Kafka Streams notes with its own, so that the new id is known for an application's before it has run:
// at an offset that was reset, for instance, no time.
func noted(offsets kadm.Offsets) kadm.Offsets {
	all := kadm.Offsets{}
	for _, o := range offsets.Sorted() {
		if o.Metadata == "" {
			o.Metadata = unknownTime
		}
		all.Add(o)
	}
	return all
}

// commit stores offsets in one request, which is one change.
func commit(ctx context.Context, admin *kadm.Client, group string, offsets kadm.Offsets, marked kadm.Offset) error {
	offsets.Add(marked)
	resps, err := admin.CommitOffsets(ctx, group, offsets)
	if err == nil {
		err = resps.Error()
	}
	return plain(err)
}

// patience bounds how long nothing goes on before a copy gives up, and how long it then takes to tidy up.
const patience = 30 * time.Second

// discard deletes what a copy has made. Its own context may be over.
func discard(admin *kadm.Client, id string, made []string) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := remove(ctx, admin, made); err != nil {
		return err
	}
	_, err := admin.DeleteGroup(ctx, id) // the mark goes last
	return plain(err)
}

func remove(ctx context.Context, admin *kadm.Client, topics []string) error {
	if len(topics) == 0 {
		return nil
	}
	gone, err := admin.DeleteTopics(ctx, topics...)
	if err != nil {
		return plain(err)
	}
	for _, t := range gone.Sorted() {
		if t.Err != nil && !errors.Is(t.Err, kerr.UnknownTopicOrPartition) {
			return fmt.Errorf("%s: %w", t.Topic, t.Err)
		}
	}
	return nil
}
