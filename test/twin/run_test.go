package twin

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

// run applies operations to the topic and to its twin.
type run struct {
	t testing.TB
	form
	kafka   cluster
	daemons daemons
	tally   *tally

	layout      *layout
	logs        []*history // by real partition
	readers     []*reader
	workers     []*worker
	laneReaders []*laneReader
	reads       map[int32][]read // by virtual partition
	gaps        map[gap]bool
	lastID      uint64
	disturbed   time.Time // the end of the last election, growth or restart
	trace       []string
}

// mostPartitions bounds the growth of the topic.
const mostPartitions = 5

// newLayout draws the size of the topic and the factor of its views.
func newLayout(seed uint64) *layout {
	rng := rand.New(rand.NewPCG(seed, 1))
	l := &layout{factor: pick[int32](rng, 2, 3, 4, 8)}
	l.grow(pick[int32](rng, 1, 1, 2, 3))
	return l
}

func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

// play applies the operations to empty topics, and fails the test at the first difference.
func (r *run) play(ops []op) {
	r.reads, r.gaps = map[int32][]read{}, map[gap]bool{}
	r.readers, r.workers = newReaders(), newWorkers()
	r.laneReaders = newLaneReaders(r.daemons.split(len(r.layout.reals)), r.exact)
	r.noteLeaders()
	for _, o := range ops {
		r.apply(o)
	}
}

func (r *run) apply(o op) {
	r.tally.operations[o.kind]++
	time.Sleep(time.Microsecond) // in virtual time, this orders the operation after all that is due
	if !r.exact && slices.Contains(disruptions, o.kind) {
		r.t.Logf("%s operation %d: %s", time.Now().Format(time.TimeOnly), r.tally.total(), o.kind)
	}
	rng := rand.New(rand.NewPCG(o.seed, 2))
	rd, partition := r.readers[o.reader], rng.Int32N(int32(len(r.logs)))
	switch o.kind {
	case opProduce:
		r.produceAny(rng, partition)
	case opProduceHot:
		for p := range r.logs {
			r.write(int32(p), batch{producer: -1}, r.records(rng, 1+rng.IntN(20), 8, func() []byte { return []byte("hot") }))
		}
	case opProduceRun:
		r.produceRun(rng, partition)
	case opProduceHuge:
		r.produceHuge(rng, partition)
	case opFilter:
		r.filter(rng, r.workers[o.reader%len(r.workers)], o.during)
	case opLanes:
		r.readLanes(rng, r.laneReaders[o.reader%len(r.laneReaders)], o.during)
	case opAuditLanes:
		r.auditLanes(r.laneReaders[o.reader%len(r.laneReaders)])
	case opCrowd:
		r.crowd(rng, partition)
	case opFlood:
		for range r.cache/r.largeBatch + 4 {
			r.write(partition, batch{producer: -1}, r.records(rng, 16, r.largeBatch/16, func() []byte { return someKey(rng, 100) }))
		}
	case opEndTxn:
		if open := slices.Sorted(maps.Keys(r.logs[partition].open)); len(open) > 0 {
			r.endTxn(partition, pick(rng, open...), rng.IntN(2) == 0)
		}
	case opFetch:
		r.fetch(rd, r.drawRequest(rng, rd, len(o.during) > 0), o.during)
	case opDrain:
		r.drain(rng, rd)
	case opSeek:
		r.seek(rng, rd)
	case opCommit:
		r.commit(rd)
	case opAudit:
		r.audit(rd)
	case opPause:
		r.pause(pick(rng, r.pauses...))
	case opIdle:
		r.pause(r.idle)
	case opDelete:
		h := r.logs[partition]
		r.deleteRecords(partition, h.start+rng.Int64N(h.end-h.start+1))
	case opDeleteAll:
		for p, h := range r.logs {
			r.deleteRecords(int32(p), h.end)
		}
	case opCompact:
		r.compact(rng)
	case opElect, opLag, opUnclean, opGrow:
		r.changeLeaders(rng, o.kind, partition)
	case opRestart, opKill, opKillAll, opReplace:
		r.forgetUnreplicated(rd.daemon, o.kind)
		r.daemons.restart(rd.daemon, o.kind)
		r.disturbed = time.Now()
		r.note("%s (%d)", o.kind, rd.daemon)
	}
}

func (r *run) pause(d time.Duration) {
	r.note("pause %v", d)
	time.Sleep(d)
}

func someKey(rng *rand.Rand, keys int) []byte { return fmt.Appendf(nil, "key-%d", rng.IntN(keys)) }

// produceAny writes a batch of any codec and size, in a transaction or not.
func (r *run) produceAny(rng *rand.Rand, partition int32) {
	b := batch{producer: -1, attributes: int16(rng.IntN(len(codecs)))}
	if rng.IntN(4) == 0 {
		b.producer, b.attributes = 1+rng.Int64N(2), b.attributes|attrTransactional
	}
	count, size := pick(rng, 1, 1, 2, 5, 12, 40), pick(rng, 0, 8, 8, 100)
	if rng.IntN(16) == 0 {
		size = r.largeBatch / count
	}
	keys := pick(rng, 1, 3, 20, 1000)
	r.write(partition, b, r.records(rng, count, size, func() []byte {
		return pick(rng, nil, []byte{}, someKey(rng, keys), someKey(rng, keys), someKey(rng, keys), someKey(rng, keys))
	}))
}

// records returns new records with values of a size, which are all compressible or all random; size 0 makes tombstones.
func (r *run) records(rng *rand.Rand, count, size int, key func() []byte) []record {
	records, compressible := make([]record, count), rng.IntN(2) == 0
	for i := range records {
		r.lastID++
		var value []byte
		if compressible && size > 0 {
			value = bytes.Repeat([]byte{byte(r.lastID)}, size)
		}
		for len(value) < size {
			value = binary.BigEndian.AppendUint64(value, rng.Uint64())
		}
		records[i] = record{timestamp: time.Now().UnixMilli() - int64(count-i), key: key(), value: value, id: r.lastID}
	}
	return records
}

// write appends records to a real partition as one batch, and to each of its partitions of the twin the share that the rule gives it.
func (r *run) write(partition int32, b batch, records []record) {
	h := r.logs[partition]
	send := func(topic string, to, virtual int32, records []record) int64 {
		b.records, b.last, b.sequence = slices.Clone(records), int64(len(records)-1), -1
		for i := range b.records {
			b.records[i].offset = int64(i)
		}
		if k := (sequenceKey{b.producer, virtual}); b.producer >= 0 {
			b.sequence = h.sequences[k]
			h.sequences[k] += int32(len(records))
		}
		return r.kafka.produce(topic, to, b)
	}
	base := send(topicName, partition, -1, records)
	if base != h.end {
		r.broken("real partition %d ended at %d, not at %d", partition, base, h.end)
	}
	if _, open := h.open[b.producer]; b.producer >= 0 && !open {
		h.open[b.producer] = base
	}
	shares := map[int32][]record{}
	for i, rec := range records {
		rec.offset = base + int64(i)
		virtual := r.layout.place(partition, rec.key, rec.offset)
		shares[virtual] = append(shares[virtual], rec)
	}
	for _, virtual := range slices.Sorted(maps.Keys(shares)) {
		twinBase := send(twinName, virtual, virtual, shares[virtual])
		for i, rec := range shares[virtual] {
			e := entry{offset: rec.offset, twinOffset: twinBase + int64(i), digest: rec.digest(), producer: b.producer, codec: b.attributes & attrCodec}
			if rec.key != nil {
				e.key = new(string(rec.key))
			}
			h.entries[virtual] = append(h.entries[virtual], e)
		}
	}
	h.extend(len(records))
	r.note("real partition %d: write [%d, %d) with producer %d to %v", partition, base, h.end, b.producer, slices.Sorted(maps.Keys(shares)))
}

func (r *run) endTxn(partition int32, producer int64, commit bool) {
	h := r.logs[partition]
	r.kafka.endTxn(topicName, partition, producer, commit)
	for _, virtual := range r.layout.reals[partition].virtual {
		entries, included := h.between(virtual, h.open[producer], h.end), false
		for i := range entries {
			if entries[i].producer == producer {
				entries[i].aborted, included = !commit, true
			}
		}
		if included {
			r.kafka.endTxn(twinName, virtual, producer, commit)
		}
	}
	r.note("real partition %d: marker of producer %d at %d, commit=%t", partition, producer, h.end, commit)
	delete(h.open, producer)
	h.extend(1)
}

func (r *run) deleteRecords(partition int32, offset int64) {
	h := r.logs[partition]
	// A stopped follower brings deleted records back. Real replicas then differ in their log starts, which the ledger does not model.
	if offset == h.start || h.follower != nil && !r.exact {
		return
	}
	// Kafka's ListOffsets may name the first offset of an open transaction even after its deletion, and a reset to there never succeeds.
	for _, producer := range slices.Sorted(maps.Keys(h.open)) {
		if !r.exact && h.open[producer] < offset {
			r.endTxn(partition, producer, offset%2 == 0)
		}
	}
	r.kafka.deleteRecords(topicName, partition, offset)
	h.retire(time.Now())
	for _, virtual := range r.layout.reals[partition].virtual {
		if to := h.twinOffset(virtual, offset); to > h.twinOffset(virtual, h.start) {
			r.kafka.deleteRecords(twinName, virtual, to)
		}
	}
	h.start, h.deleted = offset, max(h.deleted, offset)
	r.forgetUnchecked(partition)
	r.note("real partition %d: delete up to %d", partition, offset)
}

func (r *run) compact(rng *rand.Rand) {
	for p, h := range r.logs {
		for _, producer := range slices.Sorted(maps.Keys(h.open)) {
			r.endTxn(int32(p), producer, rng.IntN(2) == 0)
		}
	}
	r.kafka.compact(func() {
		for p, rp := range r.layout.reals {
			left, attempt := rp.virtual, 0
			r.write(int32(p), batch{producer: -1}, r.records(rng, len(left), 8, func() []byte {
				for ; ; attempt++ {
					if key := fmt.Appendf(nil, "roll-%d-%d", r.lastID, attempt); r.layout.place(int32(p), key, 0) == left[0] {
						left = left[1:]
						return key
					}
				}
			}))
		}
	})
	for _, h := range r.logs {
		h.compact(time.Now())
	}
	r.note("compact")
}

func (r *run) changeLeaders(rng *rand.Rand, k kind, partition int32) {
	switch {
	case k == opElect:
		r.kafka.elect(partition)
	case k == opLag:
		r.kafka.stopFollower()
		for _, h := range r.logs {
			h.follower = h.clone()
		}
	case k == opUnclean:
		r.kafka.electFollower(rng.Uint64())
		for p, h := range r.logs {
			h.truncate(time.Now())
			h.broker, h.epoch = r.kafka.leader(int32(p))
			r.forgetTruncated(int32(p))
			r.noteElection(h)
			r.note("real partition %d: truncated to %d, epoch %d", p, h.end, h.epoch)
		}
	case len(r.logs) < mostPartitions:
		r.layout.grow(min(int32(len(r.logs))+1+rng.Int32N(2), mostPartitions))
		r.kafka.grow(r.layout)
	}
	r.disturbed = time.Now()
	r.noteLeaders()
	r.note("%s", k)
}

// noteLeaders brings the ledgers up to Kafka's partitions and epochs.
func (r *run) noteLeaders() {
	for p := range int32(len(r.layout.reals)) {
		broker, epoch := r.kafka.leader(p)
		if int(p) == len(r.logs) {
			empty := &ledger{epoch: epoch, entries: map[int32][]entry{}, open: map[int64]int64{}, sequences: map[sequenceKey]int32{}}
			r.logs, r.disturbed = append(r.logs, &history{ledger: empty}), time.Now()
		}
		h := r.logs[p]
		if h.epoch != epoch {
			r.disturbed = time.Now()
			h.retire(r.disturbed)
			r.noteElection(h)
			r.note("real partition %d: epoch %d", p, epoch)
		}
		h.broker, h.epoch = broker, epoch
	}
}

// logOf returns the real partition of a virtual one.
func (r *run) logOf(virtual int32) *history { return r.logs[r.layout.virtual[virtual]] }

func (r *run) note(format string, args ...any) {
	r.trace = append(r.trace, time.Now().Format("15:04:05.000 ")+fmt.Sprintf(format, args...))
}

// differs fails the test because the view differs from its twin. `make selftest KIND=twin` looks for the first word.
func (r *run) differs(format string, args ...any) {
	r.t.Helper()
	r.fail("DIFFERENCE: " + fmt.Sprintf(format, args...))
}

// broken fails the test because Kafka did not do what the ledger says: a fault of the test.
func (r *run) broken(format string, args ...any) {
	r.t.Helper()
	r.fail("the ledger is wrong: " + fmt.Sprintf(format, args...))
}

func (r *run) fail(message string) {
	r.t.Helper()
	steps := r.trace[max(0, len(r.trace)-*traceFlag):]
	r.t.Fatalf("the last %d steps, with the real partitions %v:\n%s\n%s", len(steps), r.layout.reals, strings.Join(steps, "\n"), message)
}
