package habits

import (
	"context"
	"maps"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The applications of this file keep or commit offsets in ways of their own.

// commitsLastProcessed commits the offset of its last record, and resumes one further.
func commitsLastProcessed(m *instance) error {
	return m.consume(m.slowly(func(client *kgo.Client, records []*kgo.Record) error {
		m.process(records...)
		var positions []*kgo.Record
		for _, r := range records {
			positions = append(positions, m.position(r.Partition, r.Offset))
		}
		m.commit(client, positions...)
		return nil
	}), m.startAt(func(_ int32, committed int64) int64 { return max(committed+1, 0) }))
}

// commitsAMap never removes a partition from the offsets that it commits.
func commitsAMap(m *instance) error {
	last := map[int32]*kgo.Record{}
	return m.consume(func(client *kgo.Client, records []*kgo.Record) error {
		m.process(records...)
		for _, r := range records {
			last[r.Partition] = r
		}
		m.commit(client, slices.Collect(maps.Values(last))...)
		return nil
	})
}

// commitsLastOfPoll commits one record of each poll, which suffices for one partition.
func commitsLastOfPoll(m *instance) error {
	return m.consume(func(client *kgo.Client, records []*kgo.Record) error {
		m.process(records...)
		m.commit(client, records[max(len(records)-1, 0):]...)
		return nil
	})
}

// commitPeriod is five seconds of the feed. It is in offsets, so that a busy machine does not add repeats.
const commitPeriod = 160

// commitsPeriodically does not commit at a revocation.
func commitsPeriodically(m *instance) error {
	var pending []*kgo.Record
	return m.consume(func(client *kgo.Client, records []*kgo.Record) error {
		m.process(records...)
		pending = append(pending, records...)
		if len(records) == 0 || slices.ContainsFunc(pending, func(r *kgo.Record) bool { return r.Offset/commitPeriod != pending[0].Offset/commitPeriod }) {
			m.commit(client, pending...)
			pending = nil
		}
		return nil
	}, m.onRevoked(func(_ *kgo.Client, numbers []int32) { pending = without(pending, numbers) }))
}

// tracksPositions commits the positions of all assigned partitions at each poll, changed or not. If contiguous, a position passes no gap.
func tracksPositions(contiguous bool) application {
	return func(m *instance) error {
		var next sync.Map
		return m.consume(func(client *kgo.Client, records []*kgo.Record) error {
			m.process(records...)
			for _, r := range records {
				if contiguous {
					next.CompareAndSwap(r.Partition, r.Offset, r.Offset+1)
				} else {
					next.Store(r.Partition, r.Offset+1)
				}
			}
			var positions []*kgo.Record
			for number, offset := range next.Range {
				positions = append(positions, m.position(number.(int32), offset.(int64)))
			}
			m.commit(client, positions...)
			return nil
		}, m.startAt(func(number int32, committed int64) int64 {
			next.Store(number, max(committed, 0))
			return committed
		}), m.onRevoked(func(_ *kgo.Client, numbers []int32) {
			for _, number := range numbers {
				next.Delete(number)
			}
		}))
	}
}

// dropsSeenOffsets takes a record below its partition's mark for a duplicate.
func dropsSeenOffsets(m *instance) error {
	return m.consume(func(client *kgo.Client, records []*kgo.Record) error {
		for _, r := range records {
			if mark, ok := m.store.Load(r.Partition); !ok || r.Offset > mark.(int64) {
				m.process(r)
				m.store.Store(r.Partition, r.Offset)
			}
		}
		m.commit(client, records...)
		return nil
	})
}

// storesOffsets commits, but resumes at the offset in its database if it has one.
func storesOffsets(m *instance) error {
	return m.consume(func(client *kgo.Client, records []*kgo.Record) error {
		for _, r := range records {
			m.store.Store(r.Partition, r.Offset+1)
		}
		return m.processAndCommit(client, records)
	}, m.startAt(func(number int32, committed int64) int64 {
		if stored, ok := m.store.Load(number); ok {
			return stored.(int64)
		}
		return committed
	}))
}

// storesOffsetsLater passes the challenge, because it ignores its database until it has had a lane.
func storesOffsetsLater(m *instance) error {
	const hadLane = "had a lane"
	return m.consume(func(client *kgo.Client, records []*kgo.Record) error {
		for _, r := range records {
			m.store.Store(r.Partition, r.Offset+1)
		}
		return m.processAndCommit(client, records)
	}, m.startAt(func(number int32, committed int64) int64 {
		if number >= m.row.partitions {
			m.store.Store(hadLane, true)
		}
		_, uses := m.store.Load(hadLane)
		if stored, ok := m.store.Load(number); ok && uses {
			return stored.(int64)
		}
		return committed
	}))
}

// seeksToEndOnce is one process whose consumers skip the backlog of a partition that none of them has had.
func seeksToEndOnce(m *instance) error {
	return m.consume(m.slowly(m.processAndCommit), m.startAt(func(number int32, committed int64) int64 {
		if _, known := m.store.LoadOrStore(number, true); known {
			return committed
		}
		return logEnd
	}))
}

// electsByPartition writes and commits only while some member holds partition 0, as the Iceberg sink does.
func electsByPartition(m *instance) error {
	const lowest = int32(0)
	var buffered []*kgo.Record
	return m.consume(func(client *kgo.Client, records []*kgo.Record) error {
		buffered = append(buffered, records...)
		if _, elected := m.store.Load(lowest); elected {
			m.process(buffered...)
			m.commit(client, buffered...)
			buffered = nil
		}
		return nil
	}, m.startAt(func(number int32, committed int64) int64 {
		m.store.Store(number, true)
		return committed
	}), m.onRevoked(func(_ *kgo.Client, numbers []int32) {
		buffered = without(buffered, numbers)
		for _, number := range numbers {
			m.store.Delete(number)
		}
	}))
}

// A retrier goes on with other keys while one key fails, as Parallel Consumer does. It commits the offset of the oldest failed record, and
// as metadata the offset that the other keys have reached.
type retrier struct {
	*instance
	mu      sync.Mutex
	next    map[int32]int64
	waiting []*kgo.Record
}

// During an outage the records of failingKey fail until they have retryAge.
const (
	failingKey = "k7"
	retryAge   = 6 * time.Second
)

func notesProgressInMetadata(m *instance) error {
	r := &retrier{instance: m, next: map[int32]int64{}}
	return m.consume(r.handle, kgo.OnOffsetsFetched(r.resume), m.onRevoked(func(_ *kgo.Client, numbers []int32) { r.waiting = without(r.waiting, numbers) }))
}

func (r *retrier) resume(_ context.Context, _ *kgo.Client, resp *kmsg.OffsetFetchResponse) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, topic := range resp.Groups[0].Topics {
		for _, p := range topic.Partitions {
			delete(r.next, p.Partition)
			if p.Metadata != nil {
				r.next[p.Partition], _ = strconv.ParseInt(*p.Metadata, 10, 64)
			}
		}
	}
	return nil
}

func (r *retrier) handle(client *kgo.Client, records []*kgo.Record) error {
	r.mu.Lock()
	changed := map[int32]*kgo.Record{}
	for _, record := range records {
		if string(record.Key) == failingKey {
			r.waiting = append(r.waiting, record)
		} else if record.Offset >= r.next[record.Partition] {
			r.process(record)
		}
		r.next[record.Partition] = max(r.next[record.Partition], record.Offset+1)
		changed[record.Partition] = record
	}
	next := maps.Clone(r.next)
	r.mu.Unlock()
	for len(r.waiting) > 0 && (!r.inOutage() || time.Since(r.waiting[0].Timestamp) > retryAge) {
		number := r.waiting[0].Partition
		r.process(r.waiting[0])
		r.waiting = r.waiting[1:]
		if changed[number] == nil {
			changed[number] = r.position(number, next[number])
		}
	}
	for _, record := range slices.Backward(r.waiting) {
		if changed[record.Partition] != nil {
			changed[record.Partition] = r.position(record.Partition, record.Offset)
		}
	}
	r.commitWith(kgo.PreCommitFnContext(r.T.Context(), func(req *kmsg.OffsetCommitRequest) error {
		for i := range req.Topics[0].Partitions {
			p := &req.Topics[0].Partitions[i]
			p.Metadata = new("")
			if p.Offset < next[p.Partition] {
				p.Metadata = new(strconv.FormatInt(next[p.Partition], 10))
			}
		}
		return nil
	}), client, slices.Collect(maps.Values(changed)))
	return nil
}
