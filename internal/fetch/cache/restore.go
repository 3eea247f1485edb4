package cache

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"
)

// maxRestoreBytes bounds the segments that one task reads from the spill file, but for the first.
const maxRestoreBytes = 1 << 20

// restore returns the task that reads a spilled segment of a bucket back into memory, with some that follow it.
func (l *logCache) restore(b *bucket, first *segment, now time.Time) *task {
	if first.restoring != nil {
		return first.restoring
	}
	var segments []*segment
	budget := min(maxRestoreBytes, l.cache.share()/int64(len(l.buckets)))
	for _, s := range b.segments[b.search(first.first):] {
		if budget -= int64(s.size); s != first && (s.memory != nil || s.restoring != nil || budget < 0) {
			break
		}
		segments = append(segments, s)
	}
	t := new(task)
	l.start(t, now, func(context.Context) {
		var buffer []byte
		for _, s := range segments {
			buffer = slices.Grow(buffer[:0], s.size)[:s.size]
			l.restored(b, s, l.cache.readSpilled(s.spilled, buffer))
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, s := range segments { // only now, or in a full cache the later ones would evict the one that is awaited
			s.restoring = nil
			l.cache.unpin(s)
		}
		t.wake()
	})
	if t.code == 0 {
		for _, s := range segments {
			s.restoring, s.pins = t, s.pins+1
		}
	}
	return t
}

// restored gives a segment its memory. Without any it is dropped, and its records are read from Kafka again.
func (l *logCache) restored(b *bucket, s *segment, memory *region) {
	l.mu.Lock()
	defer l.mu.Unlock()
	s.memory = memory
	if memory == nil {
		b.drop(l.cache, func(other *segment) bool { return other == s })
	}
}

// readSpilled returns nil after an error.
func (c *Cache) readSpilled(from *spilled, buffer []byte) *region {
	if err := c.cfg.Spill.read(from, buffer); err != nil {
		c.spillFailed("cannot read the spill file; reading the records from Kafka again", err)
		return nil
	}
	return c.store([][]byte{buffer}, len(buffer), 0)
}

func (c *Cache) spillFailed(message string, err error) {
	c.spillErrors.Add(1)
	if c.warningDue(message) {
		c.cfg.Log.Warn(message, zap.Error(err))
	}
}
