// Package logwrite copies records with their timestamps, headers and compression, and reads them back.
package logwrite

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/streams/mover/logread"
)

const (
	// bufferBytes bounds the records that wait for the producer.
	bufferBytes = 4 << 20
	// StepBytes is the memory of the records that are read between two read-backs.
	StepBytes = 32 << 20
	// stepTime ends a step of a slow copy well within TransactionTimeout.
	stepTime = 10 * time.Second
	// TransactionTimeout is that of a writer with a transactional id.
	TransactionTimeout = time.Minute
	// flushInterval repeats a flush, which misses the partitions that the producer does not list yet: see [Writer.awaitPartitions].
	flushInterval = time.Second
	// maxRecordBytes is just below Kafka's default of socket.request.max.bytes.
	maxRecordBytes = 99 << 20
	// Upper bounds for the framing of a batch, a record and a header.
	batchFraming  = 96
	recordFraming = 32
	headerFraming = 10
)

// A Target is a topic that gets copies or tombstones.
type Target struct {
	Topic      string
	Partitions int32
	Old        int32   // the first so many partitions are in use, and are not read back; 0: the topic is new
	Written    []int64 // the offset after the last record that was read back, by partition; the writer advances it
	// Transactional says that the steps are transactions, in a topic that may have earlier offsets. It follows from Old too.
	Transactional bool

	MaxBatchBytes      int64
	Compacted, Deleted bool // the cleanup policy
	AppendTime         bool // the broker replaces timestamps
	// Misplaced reports whether a record that is read back from a new topic belongs in another partition.
	Misplaced func(*kgo.Record) bool
}

func (t *Target) inPlace() bool { return t.Old > 0 || t.Transactional }

// A Writer writes records in steps, and reads each step back. After an error it must not be used again.
type Writer struct {
	Producer  *kgo.Client
	codec     codecSwitch
	stepBytes int64
	failure   atomic.Pointer[error] // the first of the producer

	topic    string  // of the buffered records
	batches  []int64 // their bytes, by partition
	buffered int64

	accounts map[string]*account // of this step, by topic
	read     int64               // memory of this step's records
	began    time.Time           // of this step
}

// New returns a writer with the options of client. transactionalID may be empty. The caller closes its producer.
func New(client *kgo.Client, transactionalID string, stepBytes int64) (*Writer, error) {
	w := &Writer{stepBytes: stepBytes, accounts: map[string]*account{}}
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
		opts = append(opts, kgo.TransactionalID(transactionalID), kgo.TransactionTimeout(TransactionTimeout))
	}
	var err error
	w.Producer, err = kgo.NewClient(opts...)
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

// Count adds records that were read to the step. One that is buffered keeps its whole page in memory.
func (w *Writer) Count(records []*kgo.Record) {
	if w.read == 0 {
		w.began = time.Now()
	}
	w.read += logread.MemoryOf(records)
}

// Due reports whether the step should end.
func (w *Writer) Due() bool {
	return w.read >= w.stepBytes || w.read > 0 && time.Since(w.began) >= stepTime
}

// Write buffers a record for a partition of t. It takes the record over.
func (w *Writer) Write(ctx context.Context, t *Target, partition int32, r *kgo.Record) error {
	size := logread.SizeOf(r) + recordFraming + int64(len(r.Headers))*headerFraming
	limit := min(t.MaxBatchBytes, DefaultBatchBytes) - batchFraming
	codec := int32(r.Attrs.CompressionType())
	if codec == 0 && t.Topic == w.topic { // some producers leave a batch uncompressed that would not shrink
		codec = w.codec.current.Load()
	}
	if t.Topic != w.topic || codec != w.codec.current.Load() || w.batches[partition]+size > limit || w.buffered >= bufferBytes {
		if err := w.Flush(ctx); err != nil {
			return err
		}
		w.topic, w.batches = t.Topic, make([]int64, t.Partitions)
		w.codec.current.Store(codec)
	}
	w.batches[partition] += size
	w.buffered += size
	*r = kgo.Record{Topic: t.Topic, Partition: partition, Key: r.Key, Value: r.Value, Headers: r.Headers, Timestamp: r.Timestamp}
	// An old partition gets only tombstones, between which an instance that has lost its task may still write.
	if partition >= t.Old {
		w.ledger(t, partition).add(r, t.digest(r))
	}
	w.Producer.Produce(ctx, r, w.Acknowledged)
	return nil
}

func (w *Writer) ledger(t *Target, partition int32) *ledger {
	if w.accounts[t.Topic] == nil {
		w.accounts[t.Topic] = &account{t, make([]ledger, t.Partitions)}
	}
	return &w.accounts[t.Topic].ledgers[partition]
}

// Acknowledged is the promise for a record that is given to the producer itself. The next flush returns its error.
func (w *Writer) Acknowledged(r *kgo.Record, err error) {
	if err != nil && w.failure.Load() == nil {
		w.failure.Store(new(fmt.Errorf("cannot produce a record of %d bytes to %s: %w", logread.SizeOf(r), r.Topic, err)))
	}
}

// Flush waits until Kafka has the buffered records. The producer alone would wait for ever while Kafka is down.
func (w *Writer) Flush(ctx context.Context) error {
	progressed := time.Now()
	for {
		before := w.Producer.BufferedProduceRecords()
		limited, cancel := context.WithTimeout(ctx, flushInterval)
		err := w.Producer.Flush(limited)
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
		case w.Producer.BufferedProduceRecords() != before:
			progressed = time.Now()
		case time.Since(progressed) >= StallTimeout:
			return fmt.Errorf("no record could be written for %v", StallTimeout)
		}
	}
}

// awaitPartitions waits until the producer lists all partitions that it has written to. No record may be buffered.
//
// franz-go sends a topic's first records before it lists the topic's partitions (storePartitionsUpdate, v1.22). A transaction that ends
// in between leaves their sequence numbers as they are, and the next one fails with OUT_OF_ORDER_SEQUENCE_NUMBER. Without records to
// abort, this call only waits for the lock of that update.
func (w *Writer) awaitPartitions(ctx context.Context) error {
	return w.Producer.AbortBufferedRecords(ctx)
}

// Verify ends a step: it reads the step's records back, and advances the written offsets of their topics.
func (w *Writer) Verify(ctx context.Context) error {
	if err := w.Flush(ctx); err != nil {
		return err
	}
	for _, a := range w.accounts {
		// The producer reads, because another client may have cached metadata of an earlier topic of the copy's name, or of its absence.
		if err := a.target.verify(ctx, w.Producer, a.ledgers); err != nil {
			return err
		}
	}
	clear(w.accounts)
	w.read = 0
	return nil
}

// StallTimeout is how long a copy may make no progress before it fails, and how long its cleanup may take.
const StallTimeout = 30 * time.Second

// DefaultBatchBytes is below Kafka's default of max.message.bytes.
const DefaultBatchBytes = 1_000_000
