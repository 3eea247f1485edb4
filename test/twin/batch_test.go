package twin

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Attributes of a record batch.
const (
	attrCodec         = 0x07
	attrLogAppendTime = 0x08
	attrTransactional = 0x10
	attrControl       = 0x20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

type record struct {
	offset     int64
	timestamp  int64
	key, value []byte
	id         uint64 // in a header, so that tombstones have one too
	appendTime bool   // the timestamp is the broker's

	// Of the batch that it was decoded from:
	codec int16
	epoch int32
}

// digest stands for all of a record but its offset.
func (r *record) digest() uint32 {
	head := fmt.Appendf(nil, "%d %d %t %t %t %q", r.id, r.timestamp, r.appendTime, r.key == nil, r.value == nil, r.key)
	return crc32.Update(crc32.Checksum(head, castagnoli), castagnoli, r.value)
}

type batch struct {
	base, last int64
	epoch      int32
	attributes int16
	producer   int64 // -1: none
	sequence   int32
	records    []record
}

func (b *batch) control() bool { return b.attributes&attrControl != 0 }

// aborts tells whether the batch is the marker of an aborted transaction.
func (b *batch) aborts() bool { return b.control() && len(b.records) > 0 && b.records[0].key[3] == 0 }

func (b *batch) encode() []byte {
	out := kmsg.RecordBatch{
		FirstOffset: b.base, PartitionLeaderEpoch: b.epoch, Magic: 2, Attributes: b.attributes, LastOffsetDelta: int32(b.last - b.base),
		ProducerID: b.producer, ProducerEpoch: int16(min(b.producer, 0)), FirstSequence: b.sequence, NumRecords: int32(len(b.records)),
	}
	for i, r := range b.records {
		if out.MaxTimestamp = max(out.MaxTimestamp, r.timestamp); r.appendTime {
			r.timestamp = int64(r.id) // the producer's stays in the record
		}
		if i == 0 {
			out.FirstTimestamp = r.timestamp
		}
		wire := kmsg.Record{
			TimestampDelta64: r.timestamp - out.FirstTimestamp, OffsetDelta: int32(r.offset - b.base), Key: r.key, Value: r.value,
			Headers: []kmsg.Header{{Key: "id", Value: binary.BigEndian.AppendUint64(nil, r.id)}},
		}
		body := wire.AppendTo(nil)[1:] // without the length, which was 0
		out.Records = append(binary.AppendVarint(out.Records, int64(len(body))), body...)
	}
	out.Records = codecs[b.attributes&attrCodec].compress(out.Records)
	raw := out.AppendTo(nil)
	binary.BigEndian.PutUint32(raw[8:], uint32(len(raw)-12))
	binary.BigEndian.PutUint32(raw[17:], crc32.Checksum(raw[21:], castagnoli))
	return raw
}

// decodeBatches decodes the whole batches of a record set.
func decodeBatches(raw []byte) (batches []batch, err error) {
	for len(raw) >= 12 {
		size := 12 + int(binary.BigEndian.Uint32(raw[8:]))
		if size > len(raw) {
			break
		}
		b, err := decodeBatch(raw[:size])
		if err != nil {
			return nil, fmt.Errorf("the batch at offset %d: %w", binary.BigEndian.Uint64(raw), err)
		}
		// librdkafka drops only the records below its fetch offset, and would deliver these twice.
		if n := len(batches); n > 0 && b.base <= batches[n-1].last {
			return nil, fmt.Errorf("a batch begins at offset %d, and the one before it ends at %d", b.base, batches[n-1].last)
		}
		batches, raw = append(batches, b), raw[size:]
	}
	return batches, nil
}

func decodeBatch(raw []byte) (batch, error) {
	var in kmsg.RecordBatch
	if err := in.ReadFrom(raw); err != nil {
		return batch{}, err
	}
	if in.Magic != 2 || uint32(in.CRC) != crc32.Checksum(raw[21:], castagnoli) {
		return batch{}, errors.New("wrong magic or checksum")
	}
	b := batch{
		base: in.FirstOffset, last: in.FirstOffset + int64(in.LastOffsetDelta), epoch: in.PartitionLeaderEpoch, attributes: in.Attributes,
		producer: in.ProducerID, sequence: in.FirstSequence,
	}
	if in.NumRecords == 0 {
		return b, nil
	}
	rest, err := codecs[in.Attributes&attrCodec].decompress(in.Records)
	if err != nil {
		return b, err
	}
	for range in.NumRecords {
		length, n := binary.Varint(rest)
		if n <= 0 || length < 0 || int(length) > len(rest)-n {
			return b, errors.New("a record is cut off")
		}
		var wire kmsg.Record
		if err := wire.ReadFrom(rest[:n+int(length)]); err != nil {
			return b, err
		}
		r := record{offset: b.base + int64(wire.OffsetDelta), timestamp: in.FirstTimestamp + wire.TimestampDelta64, key: wire.Key, value: wire.Value}
		if len(wire.Headers) == 1 && len(wire.Headers[0].Value) == 8 {
			r.id = binary.BigEndian.Uint64(wire.Headers[0].Value)
		}
		r.codec, r.epoch = in.Attributes&attrCodec, b.epoch
		if r.appendTime = in.Attributes&attrLogAppendTime != 0; r.appendTime {
			r.timestamp = in.MaxTimestamp
		}
		if n := len(b.records); r.offset < b.base || r.offset > b.last || n > 0 && r.offset <= b.records[n-1].offset {
			return b, fmt.Errorf("the record at offset %d is out of order", r.offset)
		}
		b.records, rest = append(b.records, r), rest[n+int(length):]
	}
	if len(rest) > 0 {
		return b, errors.New("there are bytes behind the last record")
	}
	return b, nil
}

// delivery is a partition's response as a consumer sees it.
type delivery struct {
	records []record
	next    int64 // the position afterwards
	epoch   int32 // of the last batch; -1: there was none
	batches int
	marked  bool // the last batch has no records
	control bool // it is a control batch, like the end marker for a client without a name
	// progress says that the last batch is the progress marker of a filtered fetch.
	progress bool
}

// consume applies the rules of Kafka's Java consumer to a response: it skips records below the position, control batches and aborted
// transactions, and moves the position behind the last batch.
func consume(r *response, position int64) (delivery, error) {
	batches, err := decodeBatches(r.records)
	d := delivery{next: position, epoch: -1, batches: len(batches)}
	pending, aborting := slices.Clone(r.aborted), map[int64]bool{}
	for _, b := range batches {
		pending = slices.DeleteFunc(pending, func(a abortedTxn) bool {
			aborting[a.producer] = aborting[a.producer] || a.first <= b.last
			return a.first <= b.last
		})
		switch {
		case b.aborts():
			delete(aborting, b.producer)
		case b.control(), b.attributes&attrTransactional != 0 && aborting[b.producer]:
		default:
			for _, rec := range b.records {
				if rec.offset >= d.next {
					d.records, d.next = append(d.records, rec), rec.offset+1
				}
			}
		}
		// Not a maximum: the consumer goes back if a batch ends below its position.
		d.next, d.epoch, d.marked = b.last+1, b.epoch, len(b.records) == 0
		d.control = b.control()
		d.progress = d.control && b.producer == -1 && len(b.records) == 1 && string(b.records[0].key) == "\x00\x00KR"
	}
	return d, err
}
