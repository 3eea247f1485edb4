package raftstore

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
	"golang.org/x/sys/unix"
)

// walLog is raft.LogStore on raft-wal's segments.
type walLog struct{ *wal.WAL }

func openWALLog(dir string, log hclog.Logger) (*walLog, error) {
	if err := mkdirSynced(dir); err != nil {
		return nil, fmt.Errorf("raftstore: cannot create %s: %w", dir, err)
	}
	// A WAL that cannot be opened leaves the meta store open, which is locked then.
	meta, segments := &metadb.BoltMetaDB{}, segment.NewFiler(dir, fs.New())
	open := func() (*wal.WAL, error) {
		return wal.Open(dir, wal.WithMetaStore(meta), wal.WithLogger(log), wal.WithSegmentFiler(walSegments{segments}))
	}
	w, err := open()
	if errors.Is(err, errHalfSealed) {
		if err = sealSegments(dir, meta, segments); err == nil {
			w, err = open()
		}
	}
	if err == nil {
		return &walLog{w}, nil
	}
	_ = meta.Close()
	if errors.Is(err, unix.ENOSPC) || errors.Is(err, unix.EDQUOT) {
		return nil, fmt.Errorf("%w: a file of the log takes %d MiB, and %s", ErrNoRoom, wal.DefaultSegmentSize>>20, freeSpace(dir))
	}
	// An error of the system says nothing about the files, unless one is missing.
	if errno, ok := errors.AsType[unix.Errno](err); ok && errno != unix.ENOENT {
		return nil, fmt.Errorf("raftstore: cannot open the log in %s: %w", dir, err)
	}
	return nil, fmt.Errorf("%w: cannot open the log in %s: %w", ErrDamaged, dir, err)
}

// StoreLogs appends entries. raft-wal logs why it could not create the next segment, and refuses the next append with another reason.
func (w *walLog) StoreLogs(logs []*raft.Log) error {
	err := w.WAL.StoreLogs(logs)
	if errors.Is(err, wal.ErrSealed) {
		return fmt.Errorf("the next file of the log, which takes %d MiB, could not be created: %w", wal.DefaultSegmentSize>>20, err)
	}
	return err
}

// GetLog reads one entry, or returns raft.ErrLogNotFound, also for one that was truncated but still lies in a segment.
func (w *walLog) GetLog(index uint64, l *raft.Log) error {
	first, err := w.FirstIndex()
	if err != nil {
		return err
	}
	if index < first {
		return raft.ErrLogNotFound
	}
	return w.WAL.GetLog(index, l)
}

// errHalfSealed is the error of a segment that is sealed by its file or by the meta store, but not by both.
var errHalfSealed = errors.New("a segment was not sealed to the end")

// walSegments opens segments, and finds the half-sealed ones.
//
// A crash leaves one when it comes after the index was written to a full segment and before the meta store has it: raft-wal
// would append to that segment, and fail. Up to v0.4.0 it also sealed a segment without any index when the end of the log was
// removed, as after a conflict with a leader's: the entries are there, and cannot be found.
type walSegments struct{ *segment.Filer }

// Open implements types.SegmentFiler.
func (s walSegments) Open(info types.SegmentInfo) (types.SegmentReader, error) {
	if info.IndexStart == 0 {
		return nil, errHalfSealed
	}
	return s.Filer.Open(info)
}

// RecoverTail implements types.SegmentFiler.
func (s walSegments) RecoverTail(info types.SegmentInfo) (types.SegmentWriter, error) {
	w, err := s.Filer.RecoverTail(info)
	if err != nil {
		return nil, err
	}
	if sealed, _, err := w.Sealed(); err != nil || sealed {
		return nil, errors.Join(errHalfSealed, err, w.Close())
	}
	return w, nil
}

// sealSegments seals the half-sealed segments, in the file first, and has a new one follow the last.
func sealSegments(dir string, meta types.MetaStore, segments types.SegmentFiler) error {
	state, err := meta.Load(dir)
	if err != nil {
		return err
	}
	for i := range state.Segments {
		if info := &state.Segments[i]; info.IndexStart == 0 {
			if err := sealSegment(info, segments); err != nil {
				return err
			}
		}
	}
	if last := state.Segments[len(state.Segments)-1]; !last.SealTime.IsZero() {
		state.Segments = append(state.Segments, types.SegmentInfo{
			ID: state.NextSegmentID, BaseIndex: last.MaxIndex + 1, MinIndex: last.MaxIndex + 1,
			Codec: last.Codec, SizeLimit: last.SizeLimit, CreateTime: time.Now(),
		})
		state.NextSegmentID++
	}
	return meta.CommitState(state)
}

// sealSegment leaves a segment alone that is open for more entries.
func sealSegment(info *types.SegmentInfo, segments types.SegmentFiler) error {
	w, err := segments.RecoverTail(*info)
	if info.SealTime.IsZero() && errors.Is(err, os.ErrNotExist) {
		return nil // raft-wal creates it
	}
	if err != nil {
		return err
	}
	defer w.Close()
	if info.SealTime.IsZero() {
		if sealed, _, err := w.Sealed(); err != nil || !sealed {
			return err
		}
		info.SealTime, info.MaxIndex = time.Now(), w.LastIndex()
	}
	if w.LastIndex() < info.MaxIndex {
		return fmt.Errorf("the segment from entry %d ends at %d instead of %d", info.BaseIndex, w.LastIndex(), info.MaxIndex)
	}
	info.IndexStart, err = w.ForceSeal()
	return err
}
