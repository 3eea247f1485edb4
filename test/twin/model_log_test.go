package twin

import (
	"encoding/binary"
	"maps"
	"slices"
	"sort"
	"sync"
	"time"
)

// modelLog is one replica of a partition, with the rules of a Kafka broker.
type modelLog struct {
	epoch      int32
	start, end int64
	batches    []storedBatch
	epochs     []position      // the first offset of each leader epoch
	open       map[int64]int64 // the first offset of each open transaction, by producer
	aborted    []abortedSpan
	changed    chan struct{} // closed at the next change that ends a waiting fetch
}

type storedBatch struct {
	last int64
	raw  []byte
}

type abortedSpan struct {
	abortedTxn
	marker int64
}

func newModelLog() *modelLog {
	return &modelLog{epochs: []position{{0, 0}}, open: map[int64]int64{}, changed: make(chan struct{})}
}

func (l *modelLog) notify() {
	close(l.changed)
	l.changed = make(chan struct{})
}

func (l *modelLog) clone() *modelLog {
	c := newModelLog()
	c.epoch, c.start, c.end = l.epoch, l.start, l.end
	c.batches, c.epochs, c.aborted = slices.Clone(l.batches), slices.Clone(l.epochs), slices.Clone(l.aborted)
	maps.Copy(c.open, l.open)
	return c
}

func (l *modelLog) append(b batch) (base int64) {
	base, b.epoch = l.end, l.epoch
	raw := b.encode()
	binary.BigEndian.PutUint64(raw, uint64(base))
	l.end += b.last + 1
	l.batches = append(l.batches, storedBatch{l.end - 1, raw})
	first, open := l.open[b.producer]
	switch {
	case b.control():
		if delete(l.open, b.producer); b.aborts() {
			l.aborted = append(l.aborted, abortedSpan{abortedTxn{b.producer, first}, base})
		}
	case b.producer >= 0 && !open:
		l.open[b.producer] = base
	}
	l.notify()
	return base
}

func (l *modelLog) stable() int64 {
	stable := l.end
	for _, first := range l.open {
		stable = min(stable, max(first, l.start))
	}
	return stable
}

// from returns the batches that end at or after an offset.
func (l *modelLog) from(offset int64) []storedBatch {
	return l.batches[sort.Search(len(l.batches), func(i int) bool { return l.batches[i].last >= offset }):]
}

// fetch returns the first batch whole, and cuts the last one off at the limit.
func (l *modelLog) fetch(offset int64, committed bool, maxBytes int32) response {
	if offset < l.start || offset > l.end {
		return response{code: codeOutOfRange, high: -1, stable: -1, start: -1}
	}
	r, limit, last := response{high: l.end, stable: l.stable(), start: l.start}, l.end, int64(-1)
	if committed {
		limit = r.stable
	}
	for i, b := range l.from(offset) {
		if room := int(maxBytes) - len(r.records); b.last >= limit || i > 0 && room <= 0 {
			break
		} else if i > 0 && room < len(b.raw) {
			b.raw = b.raw[:room]
		}
		r.records, last = append(r.records, b.raw...), b.last
	}
	for _, a := range l.aborted {
		if committed && a.marker >= offset && a.first <= last {
			r.aborted = append(r.aborted, a.abortedTxn)
		}
	}
	return r
}

func (l *modelLog) deleteRecords(offset int64) {
	l.start, l.batches = offset, l.from(offset)
	for len(l.epochs) > 1 && l.epochs[1].offset <= offset {
		l.epochs = l.epochs[1:]
	}
	l.epochs[0].offset = offset
	l.notify()
}

// lead begins a leader epoch. An earlier one without records is forgotten.
func (l *modelLog) lead(epoch int32) {
	l.epochs = slices.DeleteFunc(l.epochs, func(e position) bool { return e.offset >= l.end })
	l.epoch, l.epochs = epoch, append(l.epochs, position{l.end, epoch})
	l.notify()
}

// epochEnd is OffsetForLeaderEpoch: the newest epoch up to the given one, and its end.
func (l *modelLog) epochEnd(epoch int32) position {
	switch later := slices.IndexFunc(l.epochs, func(e position) bool { return e.epoch > epoch }); {
	case epoch == l.epoch:
		return position{l.end, epoch}
	case later < 0:
		return position{-1, -1}
	case later == 0:
		return position{l.epochs[0].offset, epoch}
	default:
		return position{l.epochs[later].offset, l.epochs[later-1].epoch}
	}
}

// compact cleans the whole log. Batches keep their offsets, and the last one of each producer stays even without records.
func (l *modelLog) compact() {
	later, producers := map[string]bool{}, map[int64]bool{-1: true}
	var kept []storedBatch
	for _, stored := range slices.Backward(l.batches) {
		b, err := decodeBatch(stored.raw)
		if err != nil {
			panic(err)
		}
		if b.control() {
			kept = append(kept, stored)
			continue
		}
		aborted := slices.ContainsFunc(l.aborted, func(a abortedSpan) bool { return a.producer == b.producer && a.first <= b.base && b.base < a.marker })
		var records []record
		for _, r := range slices.Backward(b.records) {
			if !aborted && r.key != nil && !later[string(r.key)] {
				later[string(r.key)], records = true, append(records, r)
			}
		}
		if len(records) < len(b.records) {
			slices.Reverse(records)
			if b.records = records; records == nil {
				b.attributes &^= attrCodec
			}
			stored.raw = b.encode()
		}
		if records != nil || !producers[b.producer] {
			kept = append(kept, stored)
		}
		producers[b.producer] = true
	}
	slices.Reverse(kept)
	l.batches = kept
}

// modelCluster is the logs of the topic and of the twin.
type modelCluster struct {
	mu        sync.Mutex
	layout    *layout
	logs      map[string][]*modelLog // the leaders'
	followers map[string][]*modelLog // while they are stopped
}

func newModelCluster(l *layout) *modelCluster {
	c := &modelCluster{layout: l, logs: map[string][]*modelLog{}}
	c.grow(l)
	return c
}

func (c *modelCluster) grow(l *layout) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for topic, size := range map[string]int{topicName: len(l.reals), twinName: len(l.virtual)} {
		for len(c.logs[topic]) < size {
			c.logs[topic] = append(c.logs[topic], newModelLog())
		}
	}
}

// with calls f with the leader's log of a partition, under the lock.
func (c *modelCluster) with(topic string, partition int32, f func(*modelLog)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(c.logs[topic][partition])
}

func (c *modelCluster) produce(topic string, partition int32, b batch) (base int64) {
	c.with(topic, partition, func(l *modelLog) { base = l.append(b) })
	return base
}

func (c *modelCluster) endTxn(topic string, partition int32, producer int64, commit bool) {
	marker := record{timestamp: time.Now().UnixMilli(), key: []byte{0, 0, 0, byte(isolation(commit))}, value: make([]byte, 6)}
	c.produce(topic, partition, batch{attributes: attrControl | attrTransactional, producer: producer, sequence: -1, records: []record{marker}})
}

func (c *modelCluster) deleteRecords(topic string, partition int32, offset int64) {
	c.with(topic, partition, func(l *modelLog) { l.deleteRecords(offset) })
}

func (c *modelCluster) compact(roll func()) {
	roll()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, logs := range c.logs {
		for _, l := range logs {
			l.compact()
		}
	}
}

func (c *modelCluster) elect(partition int32) {
	c.with(topicName, partition, func(l *modelLog) { l.lead(l.epoch + 1) })
}

func (c *modelCluster) stopFollower() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.followers = map[string][]*modelLog{}
	for topic, logs := range c.logs {
		for _, l := range logs {
			c.followers[topic] = append(c.followers[topic], l.clone())
		}
	}
}

// electFollower ends the fetches that wait at the old leader, or lets them wait on: a leader that is cut off from the controller answers
// them under its old epoch.
func (c *modelCluster) electFollower(seed uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for topic, logs := range c.logs {
		for p, old := range logs {
			c.followers[topic][p].lead(old.epoch + 1)
			if seed%2 == 1 {
				old.lead(old.epoch + 1)
			}
		}
	}
	c.logs, c.followers = c.followers, nil
}

func (c *modelCluster) leader(partition int32) (broker, epoch int32) {
	c.with(topicName, partition, func(l *modelLog) { epoch = l.epoch })
	return 0, epoch
}

func (c *modelCluster) fetchTwin(partition int32, offset int64, committed bool, maxBytes int32) (r response) {
	c.with(twinName, partition, func(l *modelLog) { r = l.fetch(offset, committed, maxBytes) })
	return r
}
