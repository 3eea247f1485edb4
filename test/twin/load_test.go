package twin

import (
	"math/rand/v2"
	"time"
)

// produceRun writes successive batches that the daemon can merge and compress again, and now and then one that ends a merged batch.
func (r *run) produceRun(rng *rand.Rand, partition int32) {
	b, keys := batch{producer: -1, attributes: int16(rng.IntN(len(codecs)))}, pick(rng, 1, 20, 1000)
	appendTime, size := rng.IntN(4) == 0, pick(rng, 100, 400, 1500)
	for range 2 + rng.IntN(10) {
		switch rng.IntN(12) {
		case 0:
			b.attributes = b.attributes&^attrCodec | int16(rng.IntN(len(codecs)))
		case 1:
			b.producer, b.attributes = 1+rng.Int64N(2), b.attributes|attrTransactional
		case 2:
			b.producer, b.attributes = -1, b.attributes&^attrTransactional
		case 3:
			appendTime = !appendTime
		case 4, 5:
			time.Sleep(time.Millisecond)
		}
		if b.attributes &^= attrLogAppendTime; appendTime {
			b.attributes |= attrLogAppendTime
		}
		records, now := r.records(rng, 1+rng.IntN(12), size, func() []byte { return someKey(rng, keys) }), time.Now().UnixMilli()
		for i := range records {
			rec := &records[i]
			clear(rec.value[8:])
			if rec.appendTime = appendTime; appendTime {
				rec.timestamp = now
			} else if rng.IntN(16) == 0 {
				rec.timestamp = pick(rng, -1, 0, now-1<<31, now+1<<31, now+1<<40, now-60_000)
			}
		}
		r.write(partition, b, records)
	}
}

// produceHuge writes a batch that the daemon divides in several steps, or one with records that it does not merge.
func (r *run) produceHuge(rng *rand.Rand, partition int32) {
	count, size := 33_000, 8
	if rng.IntN(2) == 0 {
		count, size = 3, 300<<10
	}
	b := batch{producer: -1, attributes: int16(rng.IntN(len(codecs)))}
	r.write(partition, b, r.records(rng, count, size, func() []byte { return someKey(rng, 100) }))
}

// crowd has all readers and workers fetch at once, some from the start of the log. Their reads overlap, and evict segments that slow
// responses still use.
func (r *run) crowd(rng *rand.Rand, partition int32) {
	var all []*exchange
	for _, rd := range r.readers {
		if cursors := r.ready(rd); len(cursors) > 0 && rng.IntN(2) == 0 {
			c := pick(rng, cursors...)
			h := r.logOf(c.partition)
			r.jump(rd, c, h.start+rng.Int64N(h.end-h.start+1)/pick[int64](rng, 1, 8))
		}
		if req := r.drawRequest(rng, rd, false); len(req.partitions) > 0 {
			all = append(all, &exchange{request: req, reader: rd})
		}
	}
	producing := rng.IntN(2) == 0
	for i, x := range all {
		x.writing = pick(rng, 0, 5*time.Millisecond, 50*time.Millisecond)
		all[i] = r.begin(x.reader, x.request, producing)
		r.send(all[i], 0)
	}
	filtered := make([]*exchange, len(r.workers))
	for i, w := range r.workers {
		req := r.drawFiltered(rng, w)
		req.writing = pick(rng, 0, 5*time.Millisecond, 50*time.Millisecond)
		filtered[i] = r.sendFiltered(req)
	}
	if producing {
		time.Sleep(pick(rng, time.Millisecond, 5*time.Millisecond, 40*time.Millisecond))
		r.produceRun(rng, partition)
	}
	for _, x := range all {
		if producing {
			x.changed = time.Now()
		}
		r.receive(x)
	}
	for i, x := range filtered {
		if producing {
			x.changed = time.Now()
		}
		r.receiveFiltered(r.workers[i], x)
	}
}
