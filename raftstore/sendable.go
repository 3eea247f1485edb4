package raftstore

import (
	"errors"
	"fmt"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
	"go.uber.org/zap"
)

// ensureSendable writes the materialised copy as a snapshot if this node could not otherwise bring an empty node up to date. It runs
// before Raft starts, because Raft takes a snapshot only after a commit, and that commit may need the node that waits for the snapshot.
func (f *files) ensureSendable(b *booted, log *zap.Logger) error {
	if b.renew || b.pos.index == 0 {
		return nil // the state is empty, or was just read from the newest snapshot
	}
	newest, _, err := f.newestSnapshot()
	if err != nil {
		return err
	}
	first, err := f.log.FirstIndex()
	if err != nil {
		return err
	}
	meta, reason := b.copied, ""
	if meta == nil {
		meta = newest
	}
	switch {
	case newest == nil && first > 1:
		reason = "there is no snapshot, and the log is not complete"
	case newest == nil:
		return nil
	case b.copied != nil && first > newest.Index:
		// The entries after a snapshot are sent with the term of its last one. Raft reads that from the log, or from the snapshot
		// that it started from, which is the copy.
		reason = "the log begins after the newest snapshot"
	case !f.snapshots.intact(newest.ID):
		reason = "the newest snapshot is damaged"
	default:
		return nil
	}
	if err := f.snapshotCopy(meta, b.pos); err != nil {
		return fmt.Errorf("raftstore: cannot write the materialised copy as a snapshot (%s): %w", freeSpace(f.dir), err)
	}
	log.Info("the materialised copy was written as a snapshot", zap.Uint64("index", meta.Index), zap.String("reason", reason))
	b.snapshotIndex, b.lag = meta.Index, 0
	return nil
}

// snapshotCopy writes the materialised copy, which is at pos, as a snapshot with the index, term and members of meta.
func (f *files) snapshotCopy(meta *raft.SnapshotMeta, pos position) error {
	_, addresses := raft.NewInmemTransport("") // only encodes them
	sink, err := f.snapshots.Create(raft.SnapshotVersionMax, meta.Index, meta.Term, meta.Configuration, meta.ConfigurationIndex, addresses)
	if err != nil {
		return err
	}
	if err := f.state.db.View(func(tx *bbolt.Tx) error { return persist(sink, tx, pos) }); err != nil {
		return errors.Join(err, sink.Cancel())
	}
	return nil
}
