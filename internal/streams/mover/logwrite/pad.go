package logwrite

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/binary"
	"errors"
	"hash/crc32"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/scan"
)

// Kafka cannot create a log that begins at a given offset, and accepts no batch with gaps. So a log gets there by empty records, which are
// deleted again. One batch is encoded once and sent many times, which is far faster than a producer.

// fillerBytes bounds an empty record in a batch of up to a million.
const fillerBytes = 10

// A Padding fills the partitions of an empty topic with empty records.
type Padding struct {
	Client        *kgo.Client
	Topic         string
	ID            [16]byte
	MaxBatchBytes int64

	batch   []byte
	records int64 // in batch
}

// Extend writes one batch to a partition whose log ends at end, but no further than the target. It returns the new end, which is higher than
// the target only if a request had to be repeated.
func (p *Padding) Extend(ctx context.Context, partition int32, end, target int64) (int64, error) {
	records := min(target-end, max((min(p.MaxBatchBytes, DefaultBatchBytes)-2*batchFraming)/fillerBytes, 1))
	if records != p.records {
		p.batch, p.records = fillerBatch(int32(records), time.Now()), records
	}
	err := scan.Retry(ctx, func() error {
		base, err := p.produce(ctx, partition)
		end = base + records
		return err
	})
	return end, err
}

func (p *Padding) produce(ctx context.Context, partition int32) (base int64, _ error) {
	metadata, err := (&scan.Topic{Client: p.Client, Name: p.Topic}).Metadata(ctx)
	if err != nil {
		return 0, err
	}
	i := slices.IndexFunc(metadata.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return p.Partition == partition })
	if metadata.TopicID != p.ID || i < 0 || metadata.Partitions[i].Leader < 0 {
		return 0, kerr.LeaderNotAvailable
	}
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, int32(StallTimeout.Milliseconds())
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: p.Topic, TopicID: p.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: p.batch}}}}
	resp, err := req.RequestWith(ctx, p.Client.Broker(int(metadata.Partitions[i].Leader)))
	switch {
	case err != nil:
		return 0, err
	case len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1:
		return 0, errors.New("the Produce response omits the partition")
	}
	written := resp.Topics[0].Partitions[0]
	return written.BaseOffset, kerr.ErrorForCode(written.ErrorCode)
}

// fillerBatch returns a batch of records with an empty key, which a compacted topic demands, and no value.
func fillerBatch(records int32, now time.Time) []byte {
	var plain []byte
	for delta := range int64(records) {
		offset := binary.AppendVarint(make([]byte, 0, binary.MaxVarintLen32), delta)
		plain = binary.AppendVarint(plain, int64(len(offset)+5))
		plain = append(append(append(plain, 0, 0), offset...), 0, 1, 0) // attributes, time; the key's length, the value's (-1), headers
	}
	var packed bytes.Buffer
	w, _ := gzip.NewWriterLevel(&packed, gzip.BestSpeed) // the level is valid, and a buffer does not fail
	_, _ = w.Write(plain)
	_ = w.Close()
	batch := (&kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, Attributes: int16(kgo.CodecGzip), LastOffsetDelta: records - 1,
		FirstTimestamp: now.UnixMilli(), MaxTimestamp: now.UnixMilli(), ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1,
		NumRecords: records, Records: packed.Bytes(),
	}).AppendTo(nil)
	const lengthAt, afterLength, crcAt, afterCRC = 8, 12, 17, 21
	binary.BigEndian.PutUint32(batch[lengthAt:], uint32(len(batch)-afterLength))
	binary.BigEndian.PutUint32(batch[crcAt:], crc32.Checksum(batch[afterCRC:], crc32.MakeTable(crc32.Castagnoli)))
	return batch
}
