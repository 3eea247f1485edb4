// Package deadletter copies records that are about to be skipped to another topic, for keys skip and for the daemon's policy alike.
package deadletter

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/lane/order"
)

const (
	// Dead letters are sent in batches of batchBytes. A larger record goes alone, and the topic's own limit decides.
	batchBytes     = 256 << 10
	maxLetterBytes = 64 << 20

	originHeader = "coordinatord.origin."
)

// Value returns what a rule orders a record by; see [order.Rule.Value].
func Value(rule order.Rule, r *kgo.Record) []byte {
	return rule.Value(r.Key, func(name string) []byte {
		for _, h := range slices.Backward(r.Headers) {
			if h.Key == name {
				return h.Value
			}
		}
		return nil
	})
}

// Copier copies the records of a group.
type Copier struct {
	Group string
	Order order.Rule
	To    string // the dead-letter topic
	// NewClient returns a client with the login that writes. The copier closes it.
	NewClient func(...kgo.Opt) (*kgo.Client, error)
}

// codecs are by the compression type of a record's batch. One that had none is compressed too, for the sake of its new headers.
var codecs = [8]kgo.CompressionCodec{
	kgo.SnappyCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
}

// Copy writes those of some records that have a slot, in order, and returns once all replicas in sync have them. A record keeps its codec,
// without which it may exceed the topic's limit. After an error some may have been written.
func (c *Copier) Copy(ctx context.Context, slot uint32, records iter.Seq2[*kgo.Record, error]) (copied int, err error) {
	ctx, closeProducers := context.WithCancel(ctx)
	defer closeProducers()
	var batch []*kgo.Record
	var producers [len(codecs)]*kgo.Client
	var producer *kgo.Client // of the batch
	flush := func() error {
		if len(batch) == 0 {
			return nil
		}
		return producer.ProduceSync(ctx, batch...).FirstErr()
	}
	batched := 0
	for r, err := range records {
		if err != nil {
			return 0, err
		}
		if c.Order.Slot(Value(c.Order, r), r.Offset) != slot {
			continue
		}
		letter, size := c.letter(r)
		codec := r.Attrs.CompressionType()
		if producers[codec] == nil {
			producers[codec], err = c.NewClient(kgo.RequiredAcks(kgo.AllISRAcks()), kgo.ProducerBatchMaxBytes(maxLetterBytes), kgo.ProducerBatchCompression(codecs[codec]))
			if err != nil {
				return 0, err
			}
			context.AfterFunc(ctx, producers[codec].Close) // nothing else ends the wait for a batch that has been sent
		}
		if batched+size > batchBytes || producer != producers[codec] {
			if err := flush(); err != nil {
				return 0, err
			}
			batch, batched = nil, 0
		}
		producer = producers[codec]
		batch = append(batch, letter)
		batched += size
		copied++
	}
	return copied, flush()
}

// letter returns a copy that keeps no fetch response alive, and about its size. It gets a new timestamp, or retention could delete it
// at once.
func (c *Copier) letter(r *kgo.Record) (letter *kgo.Record, size int) {
	letter = &kgo.Record{Topic: c.To, Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)}
	origin := func(name string, value any) kgo.RecordHeader {
		return kgo.RecordHeader{Key: originHeader + name, Value: fmt.Append(nil, value)}
	}
	for _, h := range append(slices.Clip(r.Headers), origin("group", c.Group), origin("topic", r.Topic), origin("partition", r.Partition),
		origin("offset", r.Offset), origin("timestamp", r.Timestamp.UnixMilli())) {
		letter.Headers = append(letter.Headers, kgo.RecordHeader{Key: h.Key, Value: bytes.Clone(h.Value)})
		size += len(h.Key) + len(h.Value)
	}
	return letter, size + len(r.Key) + len(r.Value)
}

// Hint returns what a failed copy needs, as a clause that follows the topic's name; "" if that is not known.
func Hint(err error) string {
	switch {
	case errors.Is(err, kerr.TopicAuthorizationFailed), errors.Is(err, kerr.ClusterAuthorizationFailed):
		return ", which needs WRITE on it"
	case errors.Is(err, kerr.MessageTooLarge):
		return ", which needs a higher max.message.bytes"
	}
	return ""
}
