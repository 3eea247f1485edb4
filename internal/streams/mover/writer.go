package mover

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// bufferBytes bounds the records that wait for the producer.
	bufferBytes = 4 << 20
	// stepBytes is the memory of the records that are read between two read-backs.
	stepBytes = 32 << 20
	// stepTime ends a step of a slow copy well within transactionTimeout.
	stepTime, transactionTimeout = 10 * time.Second, time.Minute
	// flushInterval repeats a flush, which misses the partitions that the producer does not list yet: see [writer.awaitPartitions].
	flushInterval = time.Second
	// maxRecordBytes is just below Kafka's default of socket.request.max.bytes.
	maxRecordBytes = 99 << 20
	// Upper bounds for the framing of a batch, a record and a header.
	batchFraming  = 96
	recordFraming = 32
	headerFraming = 10
)

// A writer writes records in steps, and reads each step back. After an error it must not be used again.
type writer struct {
	producer  *kgo.Client
	codec     codecSwitch
	stepBytes int64
	failure   atomic.Pointer[error] // the first of the producer

	topic    *Topic  // of the buffered records
	batches  []int64 // their bytes, by partition
	buffered int64

	ledgers map[*Topic][]ledger // of this step, by partition of the copy
	read    int64               // memory of this step's records
	began   time.Time           // of this step
}

// newWriter returns a writer with the options of client. transactionalID may be empty. The caller closes its producer.
func newWriter(client *kgo.Client, transactionalID string, stepBytes int64) (*writer, error) {
	w := &writer{stepBytes: stepBytes, ledgers: map[*Topic][]ledger{}}
	for i, codec := range []kgo.CompressionCodec{kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression()} {
		compressor, err := kgo.DefaultCompressor(codec)
		if err != nil {
			return nil, err
		}
		w.codec.compressors[int(kgo.CodecGzip)+i] = compressor
	}
	// The writer ends each batch itself: Kafka's limit is for the compressed batch, so one record may be larger than max.message.bytes.
	opts := append(slices.Clone(client.Opts()), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.UnknownTopicRetries(-1), kgo.ManualFlushing(),
		kgo.MaxBufferedRecords(math.MaxInt32), kgo.ProducerBatchMaxBytes(maxRecordBytes), kgo.WithCompressor(&w.codec))
	if transactionalID != "" {
		opts = append(opts, kgo.TransactionalID(transactionalID), kgo.TransactionTimeout(transactionTimeout))
	}
	var err error
	w.producer, err = kgo.NewClient(opts...)
	return w, err
}

// A codecSwitch lets one producer use the codec of each original. The application may lack the library of any other.
type codecSwitch struct {
	compressors [kgo.CodecZstd + 1]kgo.Compressor
	current     atomic.Int32
}

// Compress implements [kgo.Compressor].
func (c *codecSwitch) Compress(dst *bytes.Buffer, src []byte, flags ...kgo.CompressFlag) ([]byte, kgo.CompressionCodecType) {
	if compressor := c.compressors[c.current.Load()]; compressor != nil {
		return compressor.Compress(dst, src, flags...)
	}
	return src, kgo.CodecNone
}

// count adds records that were read to the step. One that is buffered keeps its whole page in memory.
func (w *writer) count(records []*kgo.Record) {
	if w.read == 0 {
		w.began = time.Now()
	}
	w.read += memoryOf(records)
}

// due reports whether the step should end.
func (w *writer) due() bool {
	return w.read >= w.stepBytes || w.read > 0 && time.Since(w.began) >= stepTime
}

// write buffers a record of t for a partition of t.Copy.
func (w *writer) write(ctx context.Context, t *Topic, partition int32, r *kgo.Record) error {
	size := sizeOf(r) + recordFraming + int64(len(r.Headers))*headerFraming
	limit := min(t.settings.maxBatchBytes, defaultBatchBytes) - batchFraming
	codec := int32(r.Attrs.CompressionType())
	if codec == 0 && t == w.topic { // some producers leave a batch uncompressed that would not shrink
		codec = w.codec.current.Load()
	}
	if t != w.topic || codec != w.codec.current.Load() || w.batches[partition]+size > limit || w.buffered >= bufferBytes {
		if err := w.flush(ctx); err != nil {
			return err
		}
		w.topic, w.batches = t, make([]int64, t.Partitions)
		w.codec.current.Store(codec)
	}
	w.batches[partition] += size
	w.buffered += size
	*r = kgo.Record{Topic: t.Copy, Partition: partition, Key: r.Key, Value: r.Value, Headers: r.Headers, Timestamp: r.Timestamp}
	// An old partition gets only tombstones, between which an instance that has lost its task may still write.
	if !t.inPlace() || partition >= t.before() {
		w.ledger(t, partition).add(r, t.digest(r))
	}
	w.producer.Produce(ctx, r, w.acknowledged)
	return nil
}

func (w *writer) ledger(t *Topic, partition int32) *ledger {
	if w.ledgers[t] == nil {
		w.ledgers[t] = make([]ledger, t.Partitions)
	}
	return &w.ledgers[t][partition]
}

func (w *writer) acknowledged(r *kgo.Record, err error) {
	if err != nil && w.failure.Load() == nil {
		w.failure.Store(new(fmt.Errorf("cannot produce a record of %d bytes to %s: %w", sizeOf(r), r.Topic, err)))
	}
}

// flush waits until Kafka has the buffered records. The producer alone would wait for ever while Kafka is down.
func (w *writer) flush(ctx context.Context) error {
	progressed := time.Now()
	for {
		before := w.producer.BufferedProduceRecords()
		limited, cancel := context.WithTimeout(ctx, flushInterval)
		err := w.producer.Flush(limited)
		cancel()
		switch failure := w.failure.Load(); {
		case failure != nil:
			return *failure
		case err == nil:
			clear(w.batches)
			w.buffered = 0
			return w.awaitPartitions(ctx)
		case ctx.Err() != nil:
			return err
		case w.producer.BufferedProduceRecords() != before:
			progressed = time.Now()
		case time.Since(progressed) >= stallTimeout:
			return fmt.Errorf("no record could be written for %v", stallTimeout)
		}
	}
}

// awaitPartitions waits until the producer lists all partitions that it has written to. No record may be buffered.
//
// franz-go sends a topic's first records before it lists the topic's partitions (storePartitionsUpdate, v1.22). A transaction that ends
// in between leaves their sequence numbers as they are, and the next one fails with OUT_OF_ORDER_SEQUENCE_NUMBER. Without records to
// abort, this call only waits for the lock of that update.
func (w *writer) awaitPartitions(ctx context.Context) error {
	return w.producer.AbortBufferedRecords(ctx)
}

// verify ends a step: it reads the step's records back, and advances the written offsets of their topics.
func (w *writer) verify(ctx context.Context) error {
	if err := w.flush(ctx); err != nil {
		return err
	}
	for t, ledgers := range w.ledgers {
		// The producer reads, because another client may have cached metadata of an earlier topic of the copy's name, or of its absence.
		if err := t.verify(ctx, w.producer, ledgers); err != nil {
			return err
		}
	}
	clear(w.ledgers)
	w.read = 0
	return nil
}
