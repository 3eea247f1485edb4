package raftstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
)

// Values of Identity.LogStore. Releases up to v0.5.0 could write the last two; this one reads them, and converts them (see convert.go).
const (
	storeSegments = "segments"
	storeBolt     = "bbolt"
	storeWAL      = "wal"
)

// logNames has the file or directory of each log store, in the shard's directory.
var logNames = map[string]string{storeSegments: "segments", storeBolt: "log.db", storeWAL: "wal"}

func logPath(shard, store string) string { return filepath.Join(shard, logNames[store]) }

var errOldLog = errors.New("raftstore: a log in an old store cannot be written")

// oldLog is a log in the store bbolt or wal. It never changes its files.
type oldLog struct {
	path        string
	first, last uint64                                    // 0, 0: the log is empty
	read        func(index uint64, entry *raft.Log) error // of an index from first to last
	files       []io.Closer
}

// openOldLog takes a missing log for an empty one: the first start may have ended before it made one. Whether that can be true is for
// [directory.checkMark] and [files.boot] to say.
func openOldLog(shard, store string) (*oldLog, error) {
	l := &oldLog{path: logPath(shard, store)}
	open := l.openBolt
	if store == storeWAL {
		open = l.openWAL
	}
	if !exists(l.path) {
		return l, nil
	}
	if _, err := guardFaults(func() (struct{}, error) { return struct{}{}, open() }); err != nil {
		return nil, errors.Join(openError(l.path, err), l.Close())
	}
	return l, nil
}

// exists reports false only if the path is known to be missing.
func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// bucket opens a bucket of a bbolt file, until the log is closed.
func (l *oldLog) bucket(path, name string) (*bbolt.Bucket, error) {
	if fileSize(path) == 0 {
		return nil, errEmpty
	}
	db, err := readBolt(path)
	if err != nil {
		return nil, err
	}
	tx, err := db.Begin(false)
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	l.files = append(l.files, boltReader{tx})
	if err := checkPages(path, tx); err != nil {
		return nil, err
	}
	if b := tx.Bucket([]byte(name)); b != nil {
		return b, nil
	}
	return nil, fmt.Errorf("the bucket %q is missing", name)
}

// boltReader is a transaction that owns its database.
type boltReader struct{ tx *bbolt.Tx }

func (r boltReader) Close() error {
	db := r.tx.DB()
	return errors.Join(r.tx.Rollback(), db.Close())
}

// openBolt reads the store bbolt: a key is a big-endian index, and its value an entry as segments have it, with a checksum.
func (l *oldLog) openBolt() error {
	b, err := l.bucket(l.path, "log")
	if err != nil {
		return err
	}
	first, _ := b.Cursor().First()
	if first == nil {
		return nil
	}
	last, _ := b.Cursor().Last()
	if len(first) != 8 || len(last) != 8 || binary.BigEndian.Uint64(first) == 0 {
		return errors.New("a key is not an index")
	}
	l.first, l.last = binary.BigEndian.Uint64(first), binary.BigEndian.Uint64(last)
	l.read = func(index uint64, entry *raft.Log) error {
		return decodeEntry(index, b.Get(binary.BigEndian.AppendUint64(nil, index)), entry)
	}
	return nil
}

// FirstIndex implements raft.LogStore.
func (l *oldLog) FirstIndex() (uint64, error) { return l.first, nil }

// LastIndex implements raft.LogStore.
func (l *oldLog) LastIndex() (uint64, error) { return l.last, nil }

// GetLog implements raft.LogStore.
func (l *oldLog) GetLog(index uint64, entry *raft.Log) error {
	if l.first == 0 || index < l.first || index > l.last {
		return raft.ErrLogNotFound
	}
	if _, err := guardFaults(func() (struct{}, error) { return struct{}{}, l.read(index, entry) }); err != nil {
		return openError(l.path, err)
	}
	return nil
}

// DeleteRange can only forget the whole log, as [files.checkLog] asks when a snapshot has replaced it. The files stay as they are.
func (l *oldLog) DeleteRange(lo, hi uint64) error {
	if lo > l.first || hi < l.last {
		return errOldLog
	}
	l.first, l.last = 0, 0
	return nil
}

// StoreLog refuses.
func (*oldLog) StoreLog(*raft.Log) error { return errOldLog }

// StoreLogs refuses.
func (*oldLog) StoreLogs([]*raft.Log) error { return errOldLog }

// IsMonotonic implements raft.MonotonicLogStore.
func (*oldLog) IsMonotonic() bool { return true }

// Close may be called again.
func (l *oldLog) Close() (err error) {
	for _, f := range l.files {
		err = errors.Join(err, f.Close())
	}
	l.files = nil
	return err
}
