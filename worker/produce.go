package worker

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/worker/internal/engine"
)

// Produce adds records to the output of the handler whose context ctx is. It needs [Config].ExactlyOnce. The records are copied and
// buffered, and written only if this attempt succeeds, in the transaction that commits the handler's record. The output of one input
// key keeps its order within each output partition. Produce does not block, and any goroutine may call it until the attempt ends.
//
// It refuses a record that is nil, has no Topic or exceeds kgo.ProducerBatchMaxBytes. The attempt then fails, even if the handler
// returns nil.
func Produce(ctx context.Context, records ...*kgo.Record) error { return engine.Produce(ctx, records) }

// Upper bounds of the encoding overhead of a one-record batch, and of each header, in bytes.
const (
	batchOverhead  = 100
	headerOverhead = 10
)

// batchLimit returns how many bytes a record batch of a topic may have.
type batchLimit func(topic string) int32

// accept returns a copy of a record, or the reason why the producer would reject it. A rejection here delays one key; inside the
// transaction it would abort the output of all keys.
func (limit batchLimit) accept(r *kgo.Record) (*kgo.Record, error) {
	if r == nil || r.Topic == "" {
		return nil, errors.New("worker: a record to produce needs a Topic")
	}
	size := batchOverhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += headerOverhead + len(h.Key) + len(h.Value)
	}
	if maxBytes := int(limit(r.Topic)); size > maxBytes {
		return nil, fmt.Errorf("worker: a record for %q needs %d bytes, and kgo.ProducerBatchMaxBytes allows %d", r.Topic, size, maxBytes)
	}
	out := &kgo.Record{Topic: r.Topic, Partition: r.Partition, Timestamp: r.Timestamp, Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value)}
	for _, h := range r.Headers {
		out.Headers = append(out.Headers, kgo.RecordHeader{Key: h.Key, Value: bytes.Clone(h.Value)})
	}
	return out, nil
}

// transactionalID is made of names that are unique in the group already. A process that takes the place of another in the group
// thus fences its producer too.
func (c *Config) transactionalID() string {
	return c.Group + "/" + cmp.Or(c.InstanceID, c.Workers[0].ID)
}

// checkExactlyOnce rejects settings that are incompatible with ExactlyOnce. The limit is nil without ExactlyOnce.
func (c *Config) checkExactlyOnce() (batchLimit, error) {
	switch {
	case !c.ExactlyOnce && c.TransactionTimeout != 0:
		return nil, errors.New("worker: TransactionTimeout is set, but ExactlyOnce is not")
	case !c.ExactlyOnce:
		return nil, nil
	case c.Fallback != Fail:
		return nil, errors.New("worker: ExactlyOnce cannot be combined with ConsumePlain, which commits outside transactions")
	case c.TransactionTimeout < time.Millisecond || c.TransactionTimeout > c.RebalanceTimeout:
		return nil, fmt.Errorf("worker: TransactionTimeout %v must be between 1ms and RebalanceTimeout %v", c.TransactionTimeout, c.RebalanceTimeout)
	}
	// Options can be read only from a client. This one never connects.
	offline := func(context.Context, string, string) (net.Conn, error) { return nil, net.ErrClosed }
	probe, err := kgo.NewClient(append(slices.Clip(c.Options), kgo.DialTLSConfig(nil), kgo.Dialer(offline))...)
	if err != nil {
		return nil, fmt.Errorf("worker: Options: %w", err)
	}
	defer probe.Close()
	switch {
	case probe.OptValues(kgo.TransactionalID)[1].(bool):
		return nil, fmt.Errorf("worker: remove kgo.TransactionalID from Options: with ExactlyOnce the id is %q", c.transactionalID())
	case probe.OptValue(kgo.DisableIdempotentWrite).(bool):
		return nil, errors.New("worker: remove kgo.DisableIdempotentWrite from Options: ExactlyOnce needs idempotent writes")
	case probe.OptValue(kgo.ManualFlushing).(bool):
		return nil, errors.New("worker: remove kgo.ManualFlushing from Options: with ExactlyOnce the library flushes")
	}
	return probe.OptValue(kgo.ProducerBatchMaxBytesFn).(func(string) int32), nil
}
