package streams

import (
	"context"
	"fmt"
	"hash/maphash"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/fetch/scan"
)

// blockRecords is how many records share a checksum.
const blockRecords = 1024

// A ledger has the checksums of the records that were written to one partition. The copy is new and has no transactions, so the nth
// record has the offset n.
type ledger struct {
	records int64
	blocks  []block
}

type block struct {
	records int
	sum     uint64
}

func (b *block) add(digest uint64) {
	b.records, b.sum = b.records+1, maphash.Comparable(seed, [2]uint64{b.sum, digest})
}

func (l *ledger) add(digest uint64) {
	if l.records%blockRecords == 0 {
		l.blocks = append(l.blocks, block{})
	}
	l.blocks[len(l.blocks)-1].add(digest)
	l.records++
}

func (t *Topic) digest(r *kgo.Record) uint64 {
	var h maphash.Hash
	h.SetSeed(seed)
	field := func(b []byte) {
		length := len(b)
		if b == nil {
			length = -1
		}
		maphash.WriteComparable(&h, length)
		_, _ = h.Write(b)
	}
	field(r.Key)
	field(r.Value)
	for _, header := range r.Headers {
		field([]byte(header.Key))
		field(header.Value)
	}
	if !t.settings.appendTime {
		maphash.WriteComparable(&h, r.Timestamp.UnixMilli())
	}
	return h.Sum64()
}

// verify reads the copy back. Each partition must have all offsets that were written and no others, and each record must be in its key's
// partition and be unchanged. Of a block that the log cleaner has compacted meanwhile, only the partitions can be checked.
func (t *Topic) verify(ctx context.Context, client *kgo.Client, ledgers []ledger) error {
	logs, err := extents(ctx, client, t.Copy, t.Partitions)
	if err != nil {
		return fmt.Errorf("cannot read back %s: %w", t.Copy, err)
	}
	for p := range t.Partitions {
		written := &ledgers[p]
		if logs[p].end != written.records || logs[p].start > 0 && t.settings.deleted {
			return fmt.Errorf("%d records were written to partition %d of %s, but its log reaches from offset %d to %d", written.records, p, t.Copy, logs[p].start, logs[p].end)
		}
		read := make([]block, len(written.blocks))
		err := eachRecord(ctx, client, t.Copy, p, logs[p], scan.ReadCommitted, func(r *kgo.Record) error {
			if partition, ok := t.place(r); !ok || r.Key != nil && partition != p {
				return fmt.Errorf("the record at offset %d of partition %d of %s is not in its key's partition", r.Offset, p, t.Copy)
			}
			read[r.Offset/blockRecords].add(t.digest(r))
			return nil
		})
		if err != nil {
			return err
		}
		for i, want := range written.blocks {
			if compacted := t.settings.compacted && read[i].records < want.records; read[i] != want && !compacted {
				return fmt.Errorf("the offsets %d to %d of partition %d of %s do not hold the records that were written", i*blockRecords, i*blockRecords+want.records-1, p, t.Copy)
			}
		}
	}
	return nil
}
