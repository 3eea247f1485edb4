package krframe

import (
	"cmp"
	"encoding/binary"

	"github.com/coordinatord/coordinatord/keyrange"
)

// Bounds that the width of a length or a number sets.
const (
	maxTopics     = 1<<16 - 1
	maxPartitions = 1<<16 - 1 // for each topic
	maxTopic      = 1<<16 - 1 // bytes of a topic's name; Kafka takes 249
)

// Sizes of the smallest encodings, by which counts are checked.
const (
	workerSize    = 2 + 1 + 4
	topicSize     = 2 + 1 + 2
	partitionSize = 4 + 2
	heldSize      = 4 + 4 + 8
)

// AppendSubscription appends the frame of f to dst. Topics and partitions are written in ascending order, whatever their order in f.
// It panics if f exceeds the bounds of this package, and does not otherwise validate f.
func AppendSubscription(dst []byte, f *Subscription) []byte {
	b := appendHeader(dst, KindSubscription)
	b = binary.BigEndian.AppendUint64(b, f.Applied)
	b = append(b, byte(f.Reset))
	b = binary.BigEndian.AppendUint64(b, uint64(f.ResetMillis))
	b = appendCount(b, len(f.Workers), MaxWorkers, "workers")
	for i := range f.Workers {
		b = appendString(b, f.Workers[i].ID, MaxWorkerID, "a worker-id")
		b = binary.BigEndian.AppendUint32(b, f.Workers[i].Weight)
	}
	b = appendCount(b, len(f.Held), maxTopics, "topics")
	for _, t := range ascending(f.Held, func(x, y HeldTopic) int { return cmp.Compare(x.Topic, y.Topic) }) {
		b = appendString(b, t.Topic, maxTopic, "a topic")
		b = appendCount(b, len(t.Partitions), maxPartitions, "partitions")
		for _, p := range ascending(t.Partitions, func(x, y HeldPartition) int { return cmp.Compare(x.Partition, y.Partition) }) {
			b = binary.BigEndian.AppendUint32(b, uint32(p.Partition))
			b = appendCount(b, len(p.Ranges), MaxRanges, "ranges")
			for _, g := range p.Ranges {
				b = appendLease(appendRange(b, g.Range), g.Lease)
			}
		}
	}
	return appendNoTags(b)
}

// ParseSubscription parses b as exactly one frame. The result shares no memory with b. The error wraps [ErrFrame] and, if the frame
// names another hash, [ErrHashID].
func ParseSubscription(b []byte) (*Subscription, error) {
	r := open(b, KindSubscription)
	f := &Subscription{Applied: r.epoch("the applied epoch")}
	at := r.at
	f.Reset = keyrange.Reset(r.u8("the reset policy"))
	if f.Reset > keyrange.ResetDuration {
		r.fail(at, "the reset policy %d is not known", f.Reset)
	}
	at = r.at
	f.ResetMillis = int64(r.u64("the age of the reset policy"))
	switch {
	case f.Reset == keyrange.ResetDuration && f.ResetMillis < 0:
		r.fail(at, "the age of the reset policy is negative: %d", f.ResetMillis)
	case f.Reset != keyrange.ResetDuration && f.ResetMillis != 0:
		r.fail(at, "the reset policy %d has no age", f.Reset)
	}
	at = r.at
	n := r.count(MaxWorkers, workerSize, "workers")
	if n == 0 {
		r.fail(at, "there is no worker")
	}
	f.Workers = make([]keyrange.DeclaredWorker, 0, n)
	ids := make(map[string]struct{}, n)
	for ; n > 0 && r.err == nil; n-- {
		f.Workers = append(f.Workers, r.worker(ids))
	}
	topics := r.count(maxTopics, topicSize, "topics")
	f.Held = make([]HeldTopic, 0, topics)
	for prev := ""; topics > 0 && r.err == nil; topics-- {
		t := HeldTopic{Topic: r.topic(&prev)}
		partitions := r.count(maxPartitions, partitionSize, "partitions")
		t.Partitions = make([]HeldPartition, 0, partitions)
		for prev := int64(-1); partitions > 0 && r.err == nil; partitions-- {
			p := HeldPartition{Partition: r.partition(&prev)}
			ranges := r.count(MaxRanges, heldSize, "ranges")
			p.Ranges = make([]HeldRange, 0, ranges)
			for prev := int64(-1); ranges > 0 && r.err == nil; ranges-- {
				p.Ranges = append(p.Ranges, HeldRange{Range: r.span(&prev), Lease: r.lease()})
			}
			t.Partitions = append(t.Partitions, p)
		}
		f.Held = append(f.Held, t)
	}
	if err := r.close(nil); err != nil {
		return nil, err
	}
	return f, nil
}

// worker reads a worker whose id is none of ids, and adds it there.
func (r *reader) worker(ids map[string]struct{}) keyrange.DeclaredWorker {
	w := keyrange.DeclaredWorker{ID: r.workerID(ids)}
	at := r.at
	w.Weight = r.u32("a weight")
	if r.err == nil && (w.Weight == 0 || w.Weight > MaxWeight) {
		r.fail(at, "the weight %d is not from 1 to %d", w.Weight, MaxWeight)
	}
	return w
}

func (r *reader) workerID(ids map[string]struct{}) string {
	at := r.at
	id := r.string(1, MaxWorkerID, "a worker-id")
	if _, again := ids[id]; again {
		r.fail(at, "the worker-id %q is there twice", id)
	}
	ids[id] = struct{}{}
	return id
}

// topic reads a topic name, which must sort after prev, and updates prev.
func (r *reader) topic(prev *string) string {
	at := r.at
	t := r.string(1, maxTopic, "a topic")
	if r.err == nil && t <= *prev {
		r.fail(at, "the topic %q is not above the one before it", t)
	}
	*prev = t
	return t
}

// partition reads a partition number, which must be above prev, and updates prev.
func (r *reader) partition(prev *int64) int32 {
	at := r.at
	p := int32(r.u32("a partition"))
	switch {
	case r.err != nil:
	case p < 0:
		r.fail(at, "the partition %d is negative", p)
	case int64(p) <= *prev:
		r.fail(at, "the partition %d is not above the one before it", p)
	}
	*prev = int64(p)
	return p
}
