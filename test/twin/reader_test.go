package twin

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"
)

// readerCount covers all combinations of end markers, leader epochs, isolation level and view.
const readerCount = 16

// unlimited is a limit in bytes that no response reaches.
const unlimited = 1 << 30

// patience is how long a reader may go without progress while the twin has more.
const patience = time.Minute

// reader is a consumer of all partitions of a view. It follows the rules of Kafka's Java consumer.
type reader struct {
	client
	name     string // also of its group
	epochs   bool   // it names leader epochs and looks for truncation (KIP-320)
	toLatest bool   // auto.offset.reset
	stale    bool   // it must refresh its metadata
	cursors  []*cursor
}

// cursor is a reader's state in one virtual partition.
type cursor struct {
	position
	partition  int32
	leader     int32 // the leader epoch from Metadata
	unverified bool  // the leader has changed since the position was obtained
	reset      bool  // the position is out of range

	// For the oracle:
	basis  int32 // the epoch of the log in which the position was obtained
	passed int64 // a reader of the twin would have skipped invisible records up to here
	atEnd  bool  // the last response said so
	commit *commit
}

func newReaders() []*reader {
	readers := make([]*reader, readerCount)
	for i := range readers {
		rd := &reader{id: uint64(i), daemon: i % daemonCount, view: lenientView, committed: i&1 != 0, epochs: i&2 != 0, toLatest: i%3 == 0}
		if i&4 != 0 {
			rd.software = []string{"apache-kafka-java", "librdkafka"}[i/2%2]
		}
		if i&8 != 0 {
			rd.view = strictView
		}
		rd.name, readers[i] = fmt.Sprintf("reader-%d", i), rd
	}
	return readers
}

func (rd *reader) String() string {
	return fmt.Sprintf("%s (%s at daemon %d, software %q, epochs=%t, read_committed=%t)", rd.name, rd.view, rd.daemon, rd.software, rd.epochs, rd.committed)
}

// move sets the position.
func (c *cursor) move(to position, basis int32) {
	c.position, c.basis, c.atEnd = to, basis, false
}

// ready refreshes the reader's metadata and positions where needed, and returns the cursors that can fetch.
func (r *run) ready(rd *reader) (cursors []*cursor) {
	if rd.stale || len(rd.cursors) < len(r.layout.virtual) {
		r.refresh(rd)
	}
	for _, c := range rd.cursors {
		if c.unverified {
			r.verify(rd, c)
		}
		if c.reset {
			r.reset(rd, c, rd.toLatest)
		}
		if !c.unverified && !c.reset {
			cursors = append(cursors, c)
		}
	}
	return cursors
}

func (r *run) refresh(rd *reader) {
	epochs := r.daemons.metadata(rd.client)
	if len(epochs) > len(r.layout.virtual) {
		r.differs("%v: the view has %d partitions, the twin %d", rd, len(epochs), len(r.layout.virtual))
	}
	if len(epochs) < len(r.layout.virtual) {
		r.retry(rd, "Metadata", codeUnknownTopic)
	} else {
		rd.stale = false
	}
	for p, epoch := range epochs {
		if p == len(rd.cursors) {
			rd.cursors = append(rd.cursors, &cursor{partition: int32(p), position: position{0, -1}, leader: -1})
		}
		if c := rd.cursors[p]; rd.epochs && epoch > c.leader {
			c.leader, c.unverified = epoch, c.epoch >= 0
		}
	}
}

// verify asks where the epoch of the position ends, and goes back to there. That must be where the log was truncated.
func (r *run) verify(rd *reader, c *cursor) {
	h := r.logOf(c.partition)
	end, code := r.daemons.epochEnd(rd.client, h.broker, c.partition, c.leader, c.epoch)
	if code != 0 {
		r.retry(rd, "OffsetForLeaderEpoch", code)
		return
	}
	c.unverified = false
	got, want := min(c.offset, end), h.surviving(c.offset, c.basis)
	r.note("%s: partition %d at %v is valid up to %d", rd.name, c.partition, c.position, end)
	switch {
	case end < 0 && want <= h.start: // Kafka has forgotten the epoch with its records
		c.move(position{want, -1}, h.epoch)
		return
	case got < want && got == h.surviving(c.offset, c.epoch): // an earlier truncation, of deleted offsets that have come back
	case max(got, h.start) != max(want, h.start):
		r.differs("%v: partition %d at %v goes on at %d after an election, and the logs diverge at %d", rd, c.partition, c.position, got, want)
	case got < c.offset:
		r.tally.seen[eventTruncation]++
	}
	c.move(position{got, c.epoch}, h.epoch)
}

// reset moves a cursor to the start or the end of the log.
func (r *run) reset(rd *reader, c *cursor, latest bool) {
	h := r.logOf(c.partition)
	got, code := r.daemons.listOffset(rd.client, h.broker, c.partition, latest)
	if code != 0 {
		r.retry(rd, "ListOffsets", code)
		return
	}
	want := h.start
	if latest {
		want = h.limit(rd.committed)
	}
	if got != want {
		r.differs("%v: ListOffsets of partition %d (latest=%t) gives %d, not %d", rd, c.partition, latest, got, want)
	}
	r.jump(rd, c, got)
}

func (r *run) jump(rd *reader, c *cursor, offset int64) {
	c.move(position{offset, -1}, r.logOf(c.partition).epoch)
	c.reset, c.unverified, c.passed = false, false, 0
	r.note("%s: partition %d seeks to %d", rd.name, c.partition, offset)
}

// seek moves a reader to any offset of a partition, valid or not, and sometimes to another daemon.
func (r *run) seek(rng *rand.Rand, rd *reader) {
	if rng.IntN(3) == 0 {
		rd.daemon, rd.stale = rng.IntN(daemonCount), true
	}
	cursors := r.ready(rd)
	if len(cursors) == 0 {
		return
	}
	c := pick(rng, cursors...)
	h := r.logOf(c.partition)
	inside := h.start + rng.Int64N(h.end-h.start+1)
	if rng.IntN(4) == 0 {
		r.reset(rd, c, rng.IntN(2) == 0)
	} else {
		r.jump(rd, c, pick(rng, inside, inside, inside, max(0, h.start-1), rng.Int64N(h.start+1), max(0, h.end-1), h.end+1))
	}
	r.fetch(rd, r.requestFor(rd, []*cursor{c}, pick(rng, r.waits...)), nil)
}

// requestFor returns a request without limits for the first cursor and the others that have its leader.
func (r *run) requestFor(rd *reader, cursors []*cursor, wait time.Duration) *request {
	req := &request{client: rd.client, wait: wait, minBytes: 1, maxBytes: unlimited}
	for _, c := range cursors {
		if r.logOf(c.partition).broker == r.logOf(cursors[0].partition).broker {
			req.partitions = append(req.partitions, requestPartition{c.partition, c.offset, c.leader, unlimited})
		}
	}
	return req
}

// drawRequest returns a request with any limits, for some of the reader's partitions.
func (r *run) drawRequest(rng *rand.Rand, rd *reader, long bool) *request {
	rd.stale = rd.stale || rng.IntN(4) == 0
	cursors := r.ready(rd)
	rng.Shuffle(len(cursors), func(i, j int) { cursors[i], cursors[j] = cursors[j], cursors[i] })
	req := r.requestFor(rd, cursors[:min(len(cursors), pick(rng, 1, 3, unlimited))], pick(rng, r.waits...))
	if long {
		req.wait = slices.Max(r.waits)
	}
	large := int32(r.largeBatch)
	req.minBytes = pick(rng, 0, 1, 1, 1, 1, 500, large)
	req.optional = r.exact && req.minBytes > 0 && req.wait >= 100*time.Millisecond && rng.IntN(3) == 0
	if rng.IntN(2) == 0 {
		req.maxBytes = pick(rng, 0, 1, 100, 1000, large, unlimited)
		for i := range req.partitions {
			req.partitions[i].maxBytes = pick(rng, 0, 1, 100, 1000, large, unlimited)
		}
	}
	return req
}

// drain fetches until the reader has all that the twin has. A reader that takes end markers must also be told the end.
func (r *run) drain(rng *rand.Rand, rd *reader) {
	for _, c := range rd.cursors {
		c.atEnd = false
	}
	limit, wait := pick[int32](rng, unlimited, unlimited, 4*int32(r.largeBatch)), pick(rng, r.waits...)
	for progress := time.Now(); ; {
		cursors := r.ready(rd)
		complete := len(cursors) == len(r.layout.virtual)
		cursors = slices.DeleteFunc(cursors, func(c *cursor) bool { return c.atEnd })
		if complete && len(cursors) == 0 {
			return
		}
		req := r.requestFor(rd, cursors, wait)
		req.maxBytes = limit
		if r.fetch(rd, req, nil) {
			progress = time.Now()
			continue
		}
		if time.Since(progress) > patience {
			r.differs("%v stands still before the end: %+v", rd, req.partitions)
		}
		wait = min(2*wait+10*time.Millisecond, slices.Max(r.waits))
		time.Sleep(wait / 4) // retry.backoff.ms
	}
}

// fetch sends a request, applies operations while it waits, has the response judged, and moves the cursors. It tells whether any moved
// or reached the end.
func (r *run) fetch(rd *reader, req *request, during []op) (progress bool) {
	if len(req.partitions) == 0 {
		for _, o := range during {
			r.apply(o)
		}
		return false
	}
	x := r.begin(rd, req, len(during) > 0)
	r.send(x, r.logOf(req.partitions[0].partition).broker)
	r.applyDuring(x, during)
	return r.receive(x)
}

// send sends the request of an exchange in the background.
func (r *run) send(x *exchange, broker int32) {
	x.sent, x.done = time.Now(), make(chan struct{})
	go func() {
		defer close(x.done)
		x.responses = r.daemons.fetch(broker, x.request)
		x.took = time.Since(x.sent) - x.writing
	}()
}

func (r *run) applyDuring(x *exchange, during []op) {
	if len(during) == 0 {
		return
	}
	r.note("a fetch begins to wait")
	time.Sleep(x.wait / 10)
	for _, o := range during {
		r.apply(o)
	}
	x.changed = time.Now()
}

// receive is the part of fetch from the response on.
func (r *run) receive(x *exchange) (progress bool) {
	<-x.done
	rd, req := x.reader, x.request
	for i, v := range r.judge(x) {
		c, code := rd.cursors[req.partitions[i].partition], x.responses[i].code
		switch {
		case code == codeOutOfRange:
			c.reset = true
		case code != 0:
			rd.stale = true
		case v.batches > 0:
			c.move(position{v.next, v.epoch}, v.basis)
		}
		c.atEnd = v.atEnd
		progress = progress || v.atEnd || v.batches > 0
	}
	return progress
}
