package main

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/scan"
	"github.com/coordinatord/coordinatord/internal/lane/deadletter"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/keyrange"
)

const (
	scanBytes     = 1 << 20
	parallelReads = 8
	// keySearchOffsets bounds the search for a record that tells the key of a slot.
	keySearchOffsets = 10_000
)

// namedKey is the key that a command line names.
type namedKey struct {
	topic     string
	partition int32 // a real one; -1: whichever has the slot parked
	slot      uint32
	key       []byte // nil: the null key, unless slotOnly
	slotOnly  bool
	label     string // what the operator calls a key that is slotOnly
}

func (t *namedKey) String() string {
	name := "the key " + quotedKey(t.key)
	if t.slotOnly {
		name = t.label
	}
	if t.partition < 0 {
		return name + " of " + t.topic
	}
	return fmt.Sprintf("%s of %s/%d", name, t.topic, t.partition)
}

// orderedBy returns what the commands call a record's key: under a rule by a header, that header's value.
func orderedBy(rule order.Rule, r *kgo.Record) []byte {
	if rule.By != order.Header {
		return r.Key
	}
	return deadletter.Value(rule, r)
}

func slotOf(rule order.Rule, r *kgo.Record) uint32 { return rule.Slot(orderedBy(rule, r), r.Offset) }

// topic returns --topic, or the only topic of the group.
func (c *keyClient) topic() (string, error) {
	topics := slices.Clone(c.state.Topics)
	for i := range c.state.Keys {
		topics = append(topics, c.state.Keys[i].Topic)
	}
	slices.Sort(topics)
	topics = slices.Compact(topics)
	switch {
	case len(topics) == 0 && c.asked.topic == "":
		return "", usagef("--topic is required: the group has neither members nor offsets")
	case len(topics) == 0, slices.Contains(topics, c.asked.topic):
		return c.asked.topic, nil
	case c.asked.topic != "":
		return "", fmt.Errorf("the group does not read %s, but %s", printable(c.asked.topic), printable(strings.Join(topics, ", ")))
	case len(topics) > 1:
		return "", usagef("--topic is required: the group reads %s", printable(strings.Join(topics, ", ")))
	}
	return topics[0], nil
}

// locate resolves the flags. It reads the log only where it has to, so that a user without READ can park and retry.
func (c *keyClient) locate(ctx context.Context) (*namedKey, error) {
	topic, err := c.topic()
	if err != nil {
		return nil, err
	}
	f, rule := c.asked, c.state.Order
	if f.key != nil && rule.By == order.None {
		return nil, usagef("the group has --order-by none, so a key has no lane of its own; name one record, with --partition and --offset")
	}
	place, err := c.place(ctx, topic)
	if err != nil {
		return nil, err
	}
	t := &namedKey{topic: topic, partition: place.Partition, key: f.key}
	listed := slices.IndexFunc(c.state.Keys, func(k laneconfig.ParkedKey) bool {
		return k.Topic == topic && k.Partition == t.partition && (k.Offset == f.offset || k.BadOffset == f.offset)
	})
	switch {
	case f.key != nil:
		t.slot = rule.Slot(f.key, 0)
	case f.offset < 0:
		t.slot, t.slotOnly, t.label = f.slot, true, fmt.Sprintf("the slot %08x", f.slot)
	case listed >= 0 && f.op == laneconfig.Retry:
		t.slot, t.slotOnly, t.label = c.state.Keys[listed].Slot, true, fmt.Sprint("the key at offset ", f.offset)
	default:
		r, err := c.log(topic, t.partition).recordAt(ctx, f.offset)
		if err != nil {
			return nil, err
		}
		t.slot, t.key = slotOf(rule, r), orderedBy(rule, r)
		t.slotOnly, t.label = rule.By == order.None, fmt.Sprint("the key at offset ", f.offset)
	}
	if t.slot < place.Lo || t.slot > place.Hi {
		return nil, fmt.Errorf("%s does not belong to lane %d, so its consumer got no such record", t, f.partition)
	}
	return t, nil
}

func (c *keyClient) place(ctx context.Context, topic string) (laneconfig.PartitionSlots, error) {
	switch f := c.asked; {
	case f.partition >= 0:
		return c.find(ctx, laneconfig.KeyQuery{Topic: topic, Number: &f.partition})
	case f.op != laneconfig.Park:
		return laneconfig.PartitionSlots{Partition: -1, Hi: keyrange.Whole().Hi}, nil
	}
	q := laneconfig.KeyQuery{Topic: topic, Key: c.asked.key}
	if c.state.Order.By == order.Header {
		q.Order = c.state.Order
	}
	place, err := c.find(ctx, q)
	if err != nil {
		return place, fmt.Errorf("%w; with --partition the key is parked without a search", err)
	}
	return place, nil
}

// parked returns the park of a key, and sets the key's partition.
func (c *keyClient) parked(t *namedKey) (*laneconfig.ParkedKey, error) {
	var found *laneconfig.ParkedKey
	for i := range c.state.Keys {
		switch k := &c.state.Keys[i]; {
		case k.Topic != t.topic || k.Slot != t.slot || t.partition >= 0 && k.Partition != t.partition:
		case found != nil:
			return nil, fmt.Errorf("%s is parked in several partitions: add --partition", t)
		default:
			found = k
		}
	}
	if found == nil {
		return nil, fmt.Errorf("%s is not parked, so nothing was changed; keys list shows the parked keys", t)
	}
	t.partition = found.Partition
	if !t.slotOnly {
		setKey(found, t.key)
	}
	return found, nil
}

// readKeys sets the key of each slot, or the reason why it cannot be read.
func (c *keyClient) readKeys(ctx context.Context, keys []laneconfig.ParkedKey) {
	var reads errgroup.Group
	reads.SetLimit(parallelReads)
	for i := range keys {
		reads.Go(func() error {
			if err := c.readKey(ctx, &keys[i]); err != nil {
				keys[i].KeyError = err.Error()
			}
			return nil
		})
	}
	_ = reads.Wait() // errors are in the keys
}

// readKey tries the named record, and then those that wait: compaction may have removed any but the last.
func (c *keyClient) readKey(ctx context.Context, k *laneconfig.ParkedKey) error {
	log, first := c.log(k.Topic, k.Partition), max(k.Committed, k.Offset)
	for _, span := range [][2]int64{{k.BadOffset, k.BadOffset + 1}, {first, first + keySearchOffsets}} {
		for r, err := range log.records(ctx, span[0], span[1]) {
			if err != nil {
				return err
			}
			if slotOf(c.state.Order, r) == k.Slot {
				setKey(k, orderedBy(c.state.Order, r))
				return nil
			}
		}
	}
	return errors.New("no waiting record was found")
}

// keyLog reads a real partition with the user's own login.
type keyLog struct {
	scan.Topic
	partition int32
	isolation scan.Isolation
}

func (c *keyClient) log(topic string, partition int32) *keyLog {
	return &keyLog{Client: c.client, Name: topic, partition: partition}
}

func (l *keyLog) explain(err error) error {
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return fmt.Errorf("not authorized: the user needs the operation READ on the topic %s", l.Name)
	}
	return err
}

// bound returns one offset of the partition. Other partitions may be offline.
func (l *keyLog) bound(ctx context.Context, list func(*kadm.Client, context.Context, ...string) (kadm.ListedOffsets, error)) (offset int64, err error) {
	err = scan.Retry(ctx, func() error {
		listed, err := list(kadm.NewClient(l.Client), ctx, l.Name)
		o, ok := listed.Lookup(l.Name, l.partition)
		switch {
		case ok:
			offset = o.Offset
			return o.Err
		case err != nil:
			return firstShardError(err)
		}
		return kerr.UnknownTopicOrPartition
	})
	return offset, l.explain(err)
}

// records yields the records from one offset up to another, as far as the log has them, without transaction markers.
func (l *keyLog) records(ctx context.Context, from, to int64) iter.Seq2[*kgo.Record, error] {
	return func(yield func(*kgo.Record, error) bool) {
		if err := l.each(ctx, from, to, func(r *kgo.Record) bool { return r.Attrs.IsControl() || yield(r, nil) }); err != nil {
			yield(nil, l.explain(err))
		}
	}
}

func (l *keyLog) each(ctx context.Context, from, to int64, visit func(*kgo.Record) bool) error {
	start, err := l.bound(ctx, (*kadm.Client).ListStartOffsets)
	if err != nil {
		return err
	}
	listEnds := (*kadm.Client).ListEndOffsets
	if l.isolation == scan.ReadCommitted {
		listEnds = (*kadm.Client).ListCommittedOffsets
	}
	end, err := l.bound(ctx, listEnds)
	if err != nil {
		return err
	}
	read := l.Fetch(func() int32 { return scanBytes })
	for page, err := range read.Scan(ctx, fetch.Log{Topic: l.Name, Partition: l.partition}, max(from, start), min(to, end), l.isolation) {
		if err != nil {
			return err
		}
		records, err := page.Records()
		if err != nil {
			return err
		}
		for _, r := range records {
			if !visit(r) {
				return nil
			}
		}
	}
	return nil
}

func (l *keyLog) recordAt(ctx context.Context, offset int64) (*kgo.Record, error) {
	for r, err := range l.records(ctx, offset, offset+1) {
		return r, err
	}
	return nil, fmt.Errorf("%s/%d has no record at offset %d", l.Name, l.partition, offset)
}
