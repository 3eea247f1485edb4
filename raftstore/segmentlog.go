package raftstore

import (
	"errors"
	"fmt"
	"os"
	"sync"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/raftstore/internal/seglog"
)

// maxKeptBuffer is the largest encoding buffer that is kept for the next append.
const maxKeptBuffer = 1 << 20

// segmentLog is raft.LogStore on segment files: one record per entry, and one sync per append.
type segmentLog struct {
	*seglog.Log

	mu      sync.Mutex // guards the buffers
	buf     []byte
	records [][]byte
}

func openSegmentLog(dir string, readOnly bool, log *zap.Logger) (*segmentLog, error) {
	l, err := seglog.Open(dir, seglog.Options{ReadOnly: readOnly, Sync: syncSegment})
	switch {
	case errors.Is(err, seglog.ErrDamaged):
		return nil, fmt.Errorf("%w: %w", ErrDamaged, err)
	case err != nil:
		return nil, fmt.Errorf("raftstore: cannot open the log in %s: %w", dir, err)
	case l.Torn() > 0:
		log.Warn("an unfinished write at the end of the log was dropped, as is usual after a power loss", zap.String("directory", dir), zap.Int("bytes", l.Torn()))
	}
	return &segmentLog{Log: l}, nil
}

func syncSegment(f *os.File) error {
	if plant.NoSync {
		return nil
	}
	crashpoint("segment-syncing")
	return seglog.Sync(f)
}

// IsMonotonic tells Raft to empty the log after it installed a snapshot, instead of leaving a gap.
func (l *segmentLog) IsMonotonic() bool { return true }

// FirstIndex returns the first index kept, 0 when the log is empty.
func (l *segmentLog) FirstIndex() (uint64, error) {
	first, _ := l.Bounds()
	return first, nil
}

// LastIndex returns the last index kept, 0 when the log is empty.
func (l *segmentLog) LastIndex() (uint64, error) {
	_, last := l.Bounds()
	return last, nil
}

// GetLog reads one entry, or returns raft.ErrLogNotFound.
func (l *segmentLog) GetLog(index uint64, entry *raft.Log) error {
	b, err := l.Read(index)
	if errors.Is(err, seglog.ErrNotFound) {
		return raft.ErrLogNotFound
	}
	if err != nil {
		return err
	}
	return decodeEntry(index, b, entry)
}

// StoreLog appends one entry.
func (l *segmentLog) StoreLog(entry *raft.Log) error { return l.StoreLogs([]*raft.Log{entry}) }

// StoreLogs appends entries, all or none. They must follow the last one without a gap.
func (l *segmentLog) StoreLogs(entries []*raft.Log) error {
	if len(entries) == 0 {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	buf, records := l.buf[:0], l.records[:0]
	for i, e := range entries {
		if i > 0 && e.Index != entries[i-1].Index+1 {
			return fmt.Errorf("raftstore: index %d does not follow %d", e.Index, entries[i-1].Index)
		}
		start := len(buf)
		buf = appendEntry(buf, e)
		records = append(records, buf[start:])
	}
	defer clear(records)
	if cap(buf) <= maxKeptBuffer {
		l.buf, l.records = buf, records
	}
	return l.Append(entries[0].Index, records)
}

// DeleteRange removes the entries lo..hi, which lie at one end of the log.
func (l *segmentLog) DeleteRange(lo, hi uint64) error { return l.Delete(lo, hi) }
