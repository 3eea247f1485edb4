package cache

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

const (
	// refusedFor is how long fetches get the error of a refused batch before it is read again. Compaction may have replaced it.
	refusedFor = 5 * time.Second
	// refusalKept is how long a refusal is remembered after the last fetch that met it.
	refusalKept = time.Hour
)

// Refusal is a batch that cannot be divided. No reader of a bucket or a lane of its log gets past it.
type Refusal struct {
	fetch.Log
	Offset int64 // the batch's base offset
	Reason string
}

// refusals remembers refused batches, so that each is decompressed and logged once. It outlives the logs of the cache.
type refusals struct {
	mu  sync.Mutex // its holder takes no other lock
	all map[refusalKey]refusal
}

type refusalKey struct {
	log      fetch.Log
	filtered bool // such logs have a lower limit
	base     int64
}

type refusal struct {
	err *split.Error
	met time.Time
}

// Refusals returns the batches that have stopped readers of buckets or lanes at this daemon within the last hour, in order.
func (c *Cache) Refusals() (all []Refusal) {
	r := &c.refusals
	r.mu.Lock()
	defer r.mu.Unlock()
	for k, refused := range r.all {
		if !k.filtered && time.Since(refused.met) < refusalKept {
			all = append(all, Refusal{k.log, k.base, refused.err.Err.Error()})
		}
	}
	slices.SortFunc(all, func(a, b Refusal) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
	})
	return all
}

// refuse notes a batch that cannot be divided.
func (c *Cache) refuse(k *key, err *split.Error) {
	r, at := &c.refusals, refusalKey{k.Log, k.filtered(), err.Base}
	r.mu.Lock()
	maps.DeleteFunc(r.all, func(_ refusalKey, old refusal) bool { return time.Since(old.met) >= refusalKept })
	before, known := r.all[at]
	r.all[at] = refusal{err, time.Now()}
	r.mu.Unlock()
	if k.filtered() {
		return // no reader stops
	}
	c.broken.Add(1)
	if k.lanes && errors.Is(err, split.ErrOldFormat) {
		return // the coordinator keeps the partition whole, and says so once
	}
	if !known || before.err.CRC != err.CRC {
		c.cfg.Log.Error("cannot divide a record batch among the partitions of a view or among lanes; their consumers stop at this offset",
			zap.String("topic", k.Topic), zap.Int32("partition", k.Partition), zap.Int64("offset", err.Base), zap.Error(err))
	}
}

func (r *refusals) tooLarge(k *key, base int64, crc uint32) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	known, ok := r.all[refusalKey{k.Log, k.filtered(), base}]
	return ok && known.err.CRC == crc && errors.Is(known.err, split.ErrTooLarge)
}

// forget ends the refusals from first up to next: these offsets were divided after all, or are deleted.
func (r *refusals) forget(k *key, first, next int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.all, func(at refusalKey, _ refusal) bool {
		return at.log == k.Log && at.filtered == k.filtered() && first <= at.base && at.base < next
	})
}
