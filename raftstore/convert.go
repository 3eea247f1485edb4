package raftstore

// This file converts a log in the store bbolt or wal to segments.
//
// The field log_store of the file "meta" says which log is the node's. Any other log in the shard's directory is a leftover. The
// conversion runs under the directory's lock, after boot has found that the log continues the state, and before Raft starts:
//
//  1. Read every entry of the old log. That verifies it, and gives the size of the copy.
//  2. Remove the leftovers of earlier conversions.
//  3. Check that the disk has room for the copy, and for a start beside it.
//  4. Copy the entries to segments, and read the copy back.
//  5. Replace "meta" by one that names segments. This rename is the only step that changes what the directory means.
//  6. Remove the old log, which is now a leftover.
//
// Invariants:
//
//   - The log that "meta" names is whole and synced at every moment, and the old one is never written. So this release and v0.5.0 can
//     both open the directory after a crash at any point.
//   - A leftover is never resumed, however complete it looks: v0.5.0 may have run on the other log since.
//   - A leftover is removed only once the node's own log has proved sound. Otherwise it may be the only sound log that an operator has.
//   - A conversion that fails gives its space back.
//
// For example, log.db has the entries 900 to 5000, and the process is killed in step 4, at entry 3000. "meta" still names bbolt. The
// operator goes back to v0.5.0, which ignores segments/ and appends up to 5200. At the next upgrade, step 2 removes segments/, and step 4
// copies 900 to 5200. If the process is then killed in step 6, the next start opens segments/, and only removes log.db.
//
// The command convert-log of v0.2.0 to v0.5.0 followed the same rules, in any direction, so the same steps finish what it has left.

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"
)

const (
	// copyBytes bounds one append to the copy, unless a single entry is larger.
	copyBytes = 512 << 10
	// copySlack is the space that segments take beside their entries: the small first ones, the rest of the last one, and a spare.
	copySlack = 20 << 20
)

// unconverted reports whether the shard has a log in an old store, as its own or as a leftover.
func (d *directory) unconverted(shard uint32) bool {
	dir := shardDir(d.path, shard)
	return d.id.LogStore != storeSegments || exists(logPath(dir, storeBolt)) || exists(logPath(dir, storeWAL))
}

// convert leaves segments as the shard's only log, and f with that log open. boot must have succeeded.
func (f *files) convert(cfg *Config, d *directory) error {
	if !d.unconverted(cfg.Shard) {
		return nil
	}
	if f.old == nil {
		if err := f.removeLeftovers(d); err != nil {
			return err
		}
		return checkFreeSpace(d.path, "a start", minFreeBytes) // openDirectory has left it to us
	}
	// One start by hand, as root, must not lock the daemon's own user out. Other users have access through a group, and keep it.
	if os.Geteuid() == 0 {
		if err := checkOwner(d.path); err != nil {
			return err
		}
	}
	from, began := d.id.LogStore, time.Now()
	size, err := f.old.copySize()
	if err != nil {
		return err
	}
	if err := f.removeLeftovers(d); err != nil {
		return err
	}
	purpose := "converting the log from " + from + " to segments"
	if err := checkFreeSpace(d.path, purpose, size+minFreeBytes); err != nil {
		return err
	}
	cfg.Logger.Info("converting the log to segments", zap.String("from", from), zap.Uint64("first", f.old.first), zap.Uint64("last", f.old.last))
	if err := f.switchLog(cfg, d); err != nil {
		// Only the disk knows whether the rename of step 5 has happened.
		if id, unread := readIdentity(d.path); unread == nil && id.LogStore == from {
			err = errors.Join(err, f.removeLeftovers(d))
		}
		if diskFull(err) {
			return noRoom(d.path, purpose, size+minFreeBytes)
		}
		return fmt.Errorf("raftstore: %s failed: %w", purpose, err)
	}
	if err := f.removeLeftovers(d); err != nil {
		return err
	}
	cfg.Logger.Info("the log is converted to segments", zap.Duration("took", time.Since(began)))
	return nil
}

// copySize reads every entry, and returns the most bytes that a copy can take. An append that does not fit into a segment leaves the rest
// of that segment empty: at most a fifteenth of it for an append of copyBytes, and less than its own size for a larger one.
func (l *oldLog) copySize() (int64, error) {
	size := int64(copySlack)
	err := eachEntry(l, 0, func(e *raft.Log) error {
		n := int64(storedSize(e))
		if n > copyBytes {
			size += 2 * n
		} else {
			size += n + n/14
		}
		return nil
	})
	return size, err
}

// storedSize is the size of an entry in a frame, with its length.
func storedSize(e *raft.Log) int { return 4 + entryOverhead + len(e.Extensions) + len(e.Data) }

// switchLog is steps 4 and 5.
func (f *files) switchLog(cfg *Config, d *directory) error {
	copied, err := cfg.openSegments(f.dir)
	if err != nil {
		return err
	}
	if err := errors.Join(copyEntries(f.old, copied), copied.Close()); err != nil {
		return err
	}
	copied, err = cfg.openSegments(f.dir)
	if err != nil {
		return err
	}
	if last, err := copied.LastIndex(); err != nil || last != f.old.last {
		return errors.Join(fmt.Errorf("the copy ends at entry %d instead of %d", last, f.old.last), err, copied.Close())
	}
	if err := d.change(func(id *Identity) { id.LogStore, id.Format = storeSegments, formatVersion }); err != nil {
		return errors.Join(err, copied.Close())
	}
	old := f.old
	f.old, f.log.closableLog = nil, copied
	return old.Close()
}

func copyEntries(from, to raft.LogStore) error {
	var entries []*raft.Log
	size := 0
	err := eachEntry(from, 0, func(e *raft.Log) error {
		if size+storedSize(e) > copyBytes {
			if err := to.StoreLogs(entries); err != nil {
				return err
			}
			entries, size = nil, 0
		}
		entries, size = append(entries, e), size+storedSize(e)
		return nil
	})
	if err != nil {
		return err
	}
	return to.StoreLogs(entries)
}

// removeLeftovers removes every log that "meta" does not name.
func (f *files) removeLeftovers(d *directory) error {
	// A process that was killed right after step 5 has not synced its rename, which a power loss could still undo.
	err := syncDir(d.path)
	for _, store := range []string{storeSegments, storeBolt, storeWAL} {
		if path := logPath(f.dir, store); err == nil && store != d.id.LogStore {
			crashpoint("leftover-removing")
			err = errors.Join(os.RemoveAll(path+".new"), os.RemoveAll(path)) // a log is created under the first name
		}
	}
	if err != nil {
		return fmt.Errorf("raftstore: cannot remove a log that is no longer used: %w", err)
	}
	return nil
}
