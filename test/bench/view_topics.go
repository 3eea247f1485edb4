package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"sort"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/load"
)

const (
	recordBytes = 500 // of a value
	topicKeys   = 100_003
)

var codecs = map[string]kgo.CompressionCodec{
	"gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
}

// topicShape describes the records of a topic. Measurements that name the same shape share the topic.
type topicShape struct {
	partitions int
	megabytes  int    // of values, before env.shrink
	codec      string // a key of codecs, or "none"
	ratio      int    // of compression
	batchKB    int    // uncompressed
	// numbers spreads random digits over each value. That costs a codec much more time than one run of random bytes. The ratio is then
	// that of lz4, so that all codecs get the same values.
	numbers bool
}

func (s topicShape) String() string {
	if s.codec == "none" {
		return "uncompressed"
	}
	return fmt.Sprintf("%s %d:1", s.codec, s.ratio)
}

// filledTopic is a topic in Kafka. Every partition has the same keys at the same offsets.
type filledTopic struct {
	topicShape
	name         string
	perPartition int     // records
	stored       float64 // bytes of its batches
}

func (t *filledTopic) records() int       { return t.partitions * t.perPartition }
func (t *filledTopic) gigabytes() float64 { return float64(t.records()) * recordBytes / 1e9 }

func appendKey(dst []byte, offset int) []byte { return fmt.Appendf(dst, "key-%d", offset%topicKeys) }

// filled returns the topic of a shape, and writes it at the first call.
func (e *env) filled(ctx context.Context, s topicShape) (*filledTopic, error) {
	if t := e.filledTopics[s]; t != nil {
		return t, nil
	}
	perBatch := s.batchKB * 1000 / recordBytes
	batches := max(1, s.megabytes*1000/e.shrink/s.batchKB/s.partitions)
	t := &filledTopic{topicShape: s, name: fmt.Sprintf("filled-%d", len(e.filledTopics)), perPartition: batches * perBatch}
	m, err := newBatchMaker(s, perBatch)
	if err != nil {
		return nil, err
	}
	if err := e.topic(ctx, t.name, s.partitions); err != nil {
		return nil, err
	}
	conn, err := load.Dial(e.kafka)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	if err := t.fill(ctx, conn, m, perBatch); err != nil {
		return nil, err
	}
	e.say("%s: %d partitions, %v, %.0f MB of records, %.0f MB in Kafka", t.name, s.partitions, s, t.gigabytes()*1000, t.stored/1e6)
	e.filledTopics[s] = t
	return t, nil
}

// fill writes a batch to every partition, with retries, and then pipelines the rest: a batch for each partition in each request.
func (t *filledTopic) fill(ctx context.Context, conn *load.Conn, m *batchMaker, perBatch int) error {
	const window = 64
	conn.Patience = progressTimeout
	var req *kmsg.ProduceRequest
	inFlight := 0
	for offset := 0; offset < t.perPartition; offset += perBatch {
		batches := make([]kmsg.ProduceRequestTopicPartition, t.partitions)
		for p := range batches {
			batches[p] = kmsg.ProduceRequestTopicPartition{Partition: int32(p), Records: m.batch(offset, perBatch)}
			t.stored += float64(len(batches[p].Records))
		}
		if offset == 0 {
			for p := range batches {
				if err := produceBatch(ctx, conn, t.name, p, batches[p].Records); err != nil {
					return err
				}
			}
			continue
		}
		req = produceRequest(t.name, batches...)
		if err := conn.Send(req); err != nil {
			return err
		}
		// The responses that are not read yet must fit into the socket's buffer.
		if inFlight++; inFlight*t.partitions >= 4*window || inFlight == window {
			if err := receiveProduced(conn, req, inFlight); err != nil {
				return err
			}
			inFlight = 0
		}
	}
	return receiveProduced(conn, req, inFlight)
}

func produceRequest(topic string, batches ...kmsg.ProduceRequestTopicPartition) *kmsg.ProduceRequest {
	return &kmsg.ProduceRequest{Version: 9, Acks: 1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: batches}}}
}

// receiveProduced reads n responses to requests like req.
func receiveProduced(conn *load.Conn, req *kmsg.ProduceRequest, n int) error {
	for range n {
		resp, err := conn.Receive(req)
		if err != nil {
			return err
		}
		for _, p := range resp.(*kmsg.ProduceResponse).Topics[0].Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return fmt.Errorf("cannot produce to %s-%d: %w", req.Topics[0].Topic, p.Partition, err)
			}
		}
	}
	return nil
}

// batchMaker encodes batches itself, so that their size does not depend on a producer's timing.
type batchMaker struct {
	compressor    kgo.Compressor // nil: none
	random        *rand.ChaCha8
	noise         int  // random bytes at the start of each value
	numbers       bool // they become digits, in fields all over the value
	value         []byte
	key, one, all []byte
	compressed    bytes.Buffer
}

const valueText = "order customer amount currency street city status pending shipped returned invoice tax total item quantity price "

// newBatchMaker finds the number of random bytes with which a batch has the shape's ratio.
func newBatchMaker(s topicShape, perBatch int) (m *batchMaker, err error) {
	m = &batchMaker{random: rand.NewChaCha8([32]byte{}), numbers: s.numbers}
	if codec, ok := codecs[s.codec]; ok {
		if m.compressor, err = kgo.DefaultCompressor(codec); err != nil {
			return nil, err
		}
	}
	setNoise := func(n int) { m.noise, m.value = n, []byte(strings.Repeat(valueText, 5)[:recordBytes]) }
	if s.numbers && s.codec != "lz4" {
		s.codec = "lz4"
		same, err := newBatchMaker(s, perBatch)
		if err == nil {
			setNoise(same.noise)
		}
		return m, err
	}
	setNoise(sort.Search(recordBytes, func(n int) bool {
		setNoise(n)
		return len(m.batch(0, perBatch))*s.ratio >= len(m.all)
	}))
	return m, nil
}

func (m *batchMaker) batch(offset, records int) []byte {
	m.all = m.all[:0]
	for i := range records {
		m.nextValue()
		m.key = appendKey(m.key[:0], offset+i)
		m.one = appendRecordBody(m.one[:0], i, m.key, m.value)
		m.all = append(binary.AppendVarint(m.all, int64(len(m.one))), m.one...)
	}
	if m.compressor == nil {
		return encodeBatch(m.all, records, kgo.CodecNone)
	}
	m.compressed.Reset()
	payload, codec := m.compressor.Compress(&m.compressed, m.all)
	return encodeBatch(payload, records, codec)
}

func (m *batchMaker) nextValue() {
	if !m.numbers {
		_, _ = m.random.Read(m.value[:m.noise])
		return
	}
	const fields = 20
	for f := range fields {
		digits := m.value[f*recordBytes/fields:][:(m.noise+f)/fields]
		_, _ = m.random.Read(digits)
		for i, b := range digits {
			digits[i] = '0' + b%10
		}
	}
}

// appendRecordBody appends a record without its length.
func appendRecordBody(dst []byte, offsetDelta int, key, value []byte) []byte {
	dst = binary.AppendVarint(append(dst, 0, 0), int64(offsetDelta)) // after attributes and timestamp delta
	dst = append(binary.AppendVarint(dst, int64(len(key))), key...)
	dst = append(binary.AppendVarint(dst, int64(len(value))), value...)
	return append(dst, 0) // no headers
}

func encodeBatch(payload []byte, records int, codec kgo.CompressionCodecType) []byte {
	const lengthEnd, crcAt, crcEnd = 12, 17, 21
	now := time.Now().UnixMilli()
	b := (&kmsg.RecordBatch{
		PartitionLeaderEpoch: -1, Magic: 2, Attributes: int16(codec), LastOffsetDelta: int32(records - 1), FirstTimestamp: now, MaxTimestamp: now,
		ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: int32(records), Records: payload,
	}).AppendTo(nil)
	binary.BigEndian.PutUint32(b[lengthEnd-4:], uint32(len(b)-lengthEnd))
	binary.BigEndian.PutUint32(b[crcAt:], crc32.Checksum(b[crcEnd:], crc32.MakeTable(crc32.Castagnoli)))
	return b
}

// produceBatch retries while the broker has yet to create the partition's log.
func produceBatch(ctx context.Context, conn *load.Conn, topic string, partition int, batch []byte) error {
	req := produceRequest(topic, kmsg.ProduceRequestTopicPartition{Partition: int32(partition), Records: batch})
	ctx, cancel := context.WithTimeout(ctx, progressTimeout)
	defer cancel()
	for {
		resp, err := conn.Request(req)
		if err != nil {
			return err
		}
		switch code := resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode; {
		case code == 0:
			return nil
		case code != kerr.NotLeaderForPartition.Code && code != kerr.UnknownTopicOrPartition.Code, pause(ctx) != nil:
			return fmt.Errorf("cannot produce to %s-%d: %w", topic, partition, kerr.ErrorForCode(code))
		}
	}
}
