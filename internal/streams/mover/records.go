package mover

import (
	"bytes"
	"context"
	"fmt"
	"hash/maphash"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/fetch/scan"
	"github.com/coordinatord/coordinatord/internal/streams/fkjoin"
	"github.com/coordinatord/coordinatord/internal/streams/mover/layout"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logread"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logwrite"
)

var seed = maphash.MakeSeed()

// place returns the partition of the copy for a record of the original; false if its key is not of the topic's kind.
func (t *Topic) place(r *kgo.Record) (int32, bool) {
	if t.placing != nil {
		return t.placing(r)
	}
	if t.Kind == Keep {
		return r.Partition, true
	}
	if t.own != nil {
		return t.own.index.Task(r)
	}
	key, ok := t.Kind.RecordKey(r.Key)
	return t.pinning.Task(r, key, t.Partitions), ok
}

// eachPage visits the committed records of an extent that belong to the state, as [logread.EachPage] does.
func (t *Topic) eachPage(ctx context.Context, client *kgo.Client, partition int32, e logread.Extent, visit logread.PageVisitor) error {
	return logread.EachPage(ctx, client, t.Name, partition, e, scan.ReadCommitted, func(records []*kgo.Record, next int64) error {
		if t.obsolete != nil {
			records = slices.DeleteFunc(records, t.obsolete)
		}
		return visit(records, next)
	})
}

// target describes the copy to a writer.
func (t *Topic) target() *logwrite.Target {
	target := &logwrite.Target{
		Topic: t.Copy, Partitions: t.Partitions, Written: t.written, Transactional: t.transactional,
		MaxBatchBytes: t.settings.maxBatchBytes, Compacted: t.settings.compacted, Deleted: t.settings.deleted, AppendTime: t.settings.appendTime,
		Misplaced: func(r *kgo.Record) bool {
			if t.placing != nil { // it may go by the partition of the original
				return false
			}
			partition, ok := t.place(r)
			return !ok || r.Key != nil && partition != r.Partition
		},
	}
	if t.inPlace() {
		target.Old = t.before()
	}
	return target
}

// writeCopies writes each record to its partition of t.Copy, unless it is there. It takes the records over.
func (t *Topic) writeCopies(ctx context.Context, w *logwrite.Writer, records []*kgo.Record) error {
	w.Count(records)
	target, isBuffer := t.target(), t.buffered || t.isBuffer()
	for _, r := range records {
		if t.own.omits(r) {
			continue
		}
		partition, ok := t.place(r)
		if !ok {
			return fmt.Errorf("the key at offset %d of partition %d is not that of a %s store", r.Offset, r.Partition, t.Kind)
		}
		if t.inPlace() && partition == r.Partition {
			continue
		}
		if t.inPlace() && (r.Key == nil || partition%t.before() != r.Partition) {
			return fmt.Errorf("the key at offset %d of partition %d belongs to another task", r.Offset, r.Partition)
		}
		if t.responses > 0 {
			fkjoin.Readdress(r.Value, t.responses)
		}
		if isBuffer {
			layout.SetBufferTask(r, partition)
		}
		t.Records++
		if err := w.Write(ctx, target, partition, r); err != nil {
			return err
		}
	}
	return nil
}

// writeTombstones writes a tombstone for each key whose last record among these has a value and is chosen, with that record's timestamp. It takes
// the records over.
func (t *Topic) writeTombstones(ctx context.Context, w *logwrite.Writer, records []*kgo.Record, chosen func(*kgo.Record) bool) error {
	w.Count(records)
	target := t.target()
	last := make(map[uint64]int, len(records)) // by the hash of a key. A collision only repeats a tombstone.
	for i, r := range records {
		hash := maphash.Bytes(seed, r.Key)
		if earlier, ok := last[hash]; ok && bytes.Equal(records[earlier].Key, r.Key) {
			records[earlier].Value = nil
		}
		last[hash] = i
	}
	for _, r := range records {
		if r.Value == nil || !chosen(r) {
			continue
		}
		r.Value, r.Headers = nil, nil
		t.Tombstones++
		if err := w.Write(ctx, target, r.Partition, r); err != nil {
			return err
		}
	}
	return nil
}
