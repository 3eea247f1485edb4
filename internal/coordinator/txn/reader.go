package txn

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/await"
)

// readerIdle is how long a partition is read after its last transaction.
const readerIdle = 2 * time.Minute

// reader follows one partition of OffsetsTopic, and has the watch poll at once for a producer whose marker it reads. A marker is never
// a verdict: it does not say which of the producer's transactions it ends.
//
// The reader matters when a commit passes no gate, as when the producer sends EndTxn to Kafka directly. Kafka then reports the outcome
// only until the producer's next transaction, which may begin long before the next timed poll. The offsets would be dropped.
type reader struct {
	stop   context.CancelFunc
	usedAt time.Time // guarded by the tracker's lock
}

// follow reads a partition from an offset on, unless it is being read. The lock is held.
func (t *Tracker) follow(partition int32, from int64) {
	if t.readers[partition] != nil || t.ctx.Err() != nil { // in the second case Run may be waiting already
		return
	}
	ctx, stop := context.WithCancel(t.ctx)
	r := &reader{stop: stop, usedAt: t.cfg.Clock.Now()}
	t.readers[partition] = r
	t.running.Go(func() {
		t.read(ctx, partition, from)
		stop()
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.readers[partition] == r {
			delete(t.readers, partition)
		}
	})
}

// read returns when ctx ends, or when the log was truncated. The watch then starts another reader at the new end.
func (t *Tracker) read(ctx context.Context, partition int32, offset int64) {
	for wait := false; ; {
		producers, next, err := t.cfg.Kafka.Read(ctx, partition, offset, wait)
		if ctx.Err() != nil || errors.Is(err, kerr.OffsetOutOfRange) {
			return
		}
		if wait = err == nil; wait {
			offset = next
			t.prompt(partition, producers)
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

// prompt makes a poll due for the staged transactions of these producers.
func (t *Tracker) prompt(partition int32, producers []int64) {
	if len(producers) == 0 {
		return
	}
	slices.Sort(producers)
	t.mu.Lock()
	defer t.mu.Unlock()
	for txn, s := range t.staged {
		if _, marked := slices.BinarySearch(producers, txn.ProducerID); marked && txn.Partition == partition {
			s.pollAt = time.Time{}
		}
	}
	t.watch(t.cfg.Clock.Now())
}

// stopIdleReaders is called with the lock held.
func (t *Tracker) stopIdleReaders(now time.Time) {
	for partition, r := range t.readers {
		if now.Sub(r.usedAt) >= readerIdle {
			r.stop()
			delete(t.readers, partition)
		}
	}
}
