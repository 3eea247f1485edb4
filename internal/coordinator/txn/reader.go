package txn

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/await"
)

const (
	readerIdle = 2 * time.Minute // a partition is read for this long after its last transaction
	// markerRetention is the minimum time for which a marker is kept. It exceeds the time from a commit's floor lookup to the loop.
	markerRetention = 10 * time.Second
)

// reader follows one partition of OffsetsTopic. The tracker's lock guards its fields.
type reader struct {
	from, next int64                    // markers has every marker in [from, next)
	markers    map[int64][]image.Marker // by producer id, ascending
	err        error                    // the error of the last read
	tried      chan struct{}            // closed after the first read
	stop       context.CancelFunc

	usedAt     time.Time
	prunedAt   time.Time
	prunedNext int64 // next, at that time
}

// follow returns a reader that covers a partition from floor on. The lock is held.
func (t *Tracker) follow(partition int32, floor int64, now time.Time) *reader {
	old := t.readers[partition]
	if old != nil && old.from <= floor {
		old.usedAt = now
		return old
	}
	if old != nil {
		old.stop()
	}
	ctx, stop := context.WithCancel(t.ctx)
	r := &reader{
		from: floor, next: floor, markers: map[int64][]image.Marker{}, tried: make(chan struct{}), stop: stop,
		usedAt: now, prunedAt: now, prunedNext: floor,
	}
	t.readers[partition] = r
	if ctx.Err() == nil { // otherwise Run may be waiting already
		t.running.Go(func() { t.read(ctx, partition, r) })
	}
	return r
}

// position returns how far a partition has been read; 0 if it is not being read.
func (t *Tracker) position(partition int32) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.readers[partition]; r != nil {
		return r.next
	}
	return 0
}

// awaitReader returns an error unless the transaction's marker can be read: offsets without a verdict would block their partitions.
func (t *Tracker) awaitReader(ctx context.Context, txn *image.Txn) error {
	t.mu.Lock()
	r := t.follow(txn.Partition, txn.Floor, t.cfg.Clock.Now())
	t.mu.Unlock()
	select {
	case <-r.tried:
	case <-ctx.Done():
		return ctx.Err()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return r.err
}

func (t *Tracker) read(ctx context.Context, partition int32, r *reader) {
	tried := sync.OnceFunc(func() { close(r.tried) })
	for wait := false; ; {
		markers, next, err := t.cfg.Kafka.Read(ctx, partition, r.next, wait) // only this goroutine writes next
		t.noteRead(partition, r, markers, next, err)
		tried()
		if ctx.Err() != nil {
			return
		}
		if wait = err == nil; wait {
			continue
		}
		t.failed("cannot read transaction markers; verdicts on staged offsets may be late", err)
		pause := retryPause
		if Denied(err) {
			pause = tickEvery
		}
		if !await.Sleep(ctx, pause) {
			return
		}
	}
}

func (t *Tracker) noteRead(partition int32, r *reader, markers []image.Marker, next int64, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r.err = err
	switch {
	case t.readers[partition] != r:
	case errors.Is(err, kerr.OffsetOutOfRange):
		t.truncated(partition)
	case err == nil:
		r.next = next
		for _, m := range markers {
			r.markers[m.ProducerID] = append(r.markers[m.ProducerID], m)
		}
		if len(markers) > 0 && len(t.staged) > 0 {
			t.cfg.Wake()
		}
	}
}

// truncated leaves a partition's transactions to the watch: their floors are offsets of a log that no longer exists.
func (t *Tracker) truncated(partition int32) {
	t.cfg.Logger.Warn(OffsetsTopic + " was truncated or recreated; only the transaction coordinators can decide its staged offsets")
	t.readers[partition].stop()
	delete(t.readers, partition)
	for txn, s := range t.staged {
		if txn.Partition == partition {
			s.floorLost, s.pollAt = true, time.Time{}
		}
	}
}

// tidyReaders stops idle readers and drops the markers that no transaction needs. The lock is held.
func (t *Tracker) tidyReaders(now time.Time) {
	floors := t.lowestFloors()
	for partition, r := range t.readers {
		floor, needed := floors[partition]
		switch {
		case !needed && now.Sub(r.usedAt) >= readerIdle:
			r.stop()
			delete(t.readers, partition)
		case now.Sub(r.prunedAt) < markerRetention:
		case needed:
			r.prune(min(floor, r.prunedNext), now)
		default:
			r.prune(r.prunedNext, now)
		}
	}
}

func (r *reader) prune(from int64, now time.Time) {
	r.from, r.prunedAt, r.prunedNext = max(r.from, from), now, r.next
	for producer, markers := range r.markers {
		if n := below(markers, from); n == len(markers) {
			delete(r.markers, producer)
		} else if n > 0 {
			r.markers[producer] = slices.Clone(markers[n:])
		}
	}
}
