package krframe

import (
	"cmp"
	"encoding/binary"
)

// The flags of a range that is assigned or shown. A range that is committed has its own.
const (
	flagDraining = 1
	flagUntil    = 2
)

// assignedSize is the size of the smallest assigned range: lo, hi, worker, lease, flags, one step.
const assignedSize = 4 + 4 + 2 + 8 + 1 + 2 + stepSize

// AppendAssignment appends the frame of f to dst. Topics and partitions are written in ascending order, whatever their order in f. It
// panics if f exceeds the bounds of this package, and does not otherwise validate f.
func AppendAssignment(dst []byte, f *Assignment) []byte {
	b := appendHeader(dst, KindAssignment)
	b = binary.BigEndian.AppendUint64(b, f.Epoch)
	b = append(b, flag(f.ReadCommitted, 1))
	b = binary.BigEndian.AppendUint16(b, f.MaxSteps)
	b = appendCount(b, len(f.Workers), MaxWorkers, "workers")
	for _, id := range f.Workers {
		b = appendString(b, id, MaxWorkerID, "a worker-id")
	}
	b = appendCount(b, len(f.Topics), maxTopics, "topics")
	for _, t := range ascending(f.Topics, func(x, y AssignedTopic) int { return cmp.Compare(x.Topic, y.Topic) }) {
		b = appendString(b, t.Topic, maxTopic, "a topic")
		b = appendCount(b, len(t.Partitions), maxPartitions, "partitions")
		for _, p := range ascending(t.Partitions, func(x, y AssignedPartition) int { return cmp.Compare(x.Partition, y.Partition) }) {
			b = binary.BigEndian.AppendUint32(b, uint32(p.Partition))
			b = appendCount(b, len(p.Ranges), MaxRanges, "ranges")
			for i := range p.Ranges {
				b = appendAssigned(b, &p.Ranges[i])
			}
		}
	}
	return appendNoTags(b)
}

func appendAssigned(b []byte, g *AssignedRange) []byte {
	b = appendRange(b, g.Range)
	b = binary.BigEndian.AppendUint16(b, g.Worker)
	b = appendLease(b, g.Lease)
	until := g.Draining && g.Until >= 0
	b = append(b, flag(g.Draining, flagDraining)|flag(until, flagUntil))
	if until {
		b = binary.BigEndian.AppendUint64(b, uint64(g.Until))
	}
	return appendSteps(b, g.Steps)
}

// ParseAssignment parses b as exactly one frame. The result shares no memory with b; a range without an offset to drain up to has
// Until -1. The error wraps [ErrFrame] and, if the frame names another hash, [ErrHashID].
func ParseAssignment(b []byte) (*Assignment, error) {
	r := open(b, KindAssignment)
	f := &Assignment{Epoch: r.epoch("the epoch")}
	at := r.at
	isolation := r.u8("the isolation level")
	if isolation > 1 {
		r.fail(at, "the isolation level %d is not known", isolation)
	}
	f.ReadCommitted = isolation == 1
	at = r.at
	f.MaxSteps = r.u16("the number of steps that may be committed")
	if f.MaxSteps == 0 {
		r.fail(at, "no step may be committed")
	}
	n := r.count(MaxWorkers, 2+1, "workers")
	f.Workers = make([]string, 0, n)
	ids := make(map[string]struct{}, n)
	for ; n > 0 && r.err == nil; n-- {
		f.Workers = append(f.Workers, r.workerID(ids))
	}
	topics := r.count(maxTopics, topicSize, "topics")
	f.Topics = make([]AssignedTopic, 0, topics)
	for prev := ""; topics > 0 && r.err == nil; topics-- {
		t := AssignedTopic{Topic: r.topic(&prev)}
		partitions := r.count(maxPartitions, partitionSize, "partitions")
		t.Partitions = make([]AssignedPartition, 0, partitions)
		for prev := int64(-1); partitions > 0 && r.err == nil; partitions-- {
			p := AssignedPartition{Partition: r.partition(&prev)}
			ranges := r.count(MaxRanges, assignedSize, "ranges")
			p.Ranges = make([]AssignedRange, 0, ranges)
			for prev := int64(-1); ranges > 0 && r.err == nil; ranges-- {
				p.Ranges = append(p.Ranges, r.assigned(&prev, len(f.Workers)))
			}
			t.Partitions = append(t.Partitions, p)
		}
		f.Topics = append(f.Topics, t)
	}
	if err := r.close(nil); err != nil {
		return nil, err
	}
	return f, nil
}

func (r *reader) assigned(prev *int64, workers int) AssignedRange {
	g := AssignedRange{Range: r.span(prev), Worker: r.workerIndex(workers), Lease: r.lease(), Until: -1}
	at := r.at
	flags := r.flags(flagDraining | flagUntil)
	g.Draining = flags&flagDraining != 0
	if flags&flagUntil != 0 {
		if !g.Draining {
			r.fail(at, "a range that is not draining goes on up to an offset")
		}
		at = r.at
		g.Until = int64(r.u64("the offset up to which a range goes on"))
		if g.Until < 0 {
			r.fail(at, "the offset up to which a range goes on is negative: %d", g.Until)
		}
	}
	g.Steps = r.steps(g.Range)
	return g
}

func (r *reader) workerIndex(workers int) uint16 {
	at := r.at
	w := r.u16("the worker of a range")
	if r.err == nil && int(w) >= workers {
		r.fail(at, "the worker of a range is number %d of %d", w, workers)
	}
	return w
}
