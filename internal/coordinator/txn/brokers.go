package txn

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/kafka/source"
)

const (
	readWait  = 2 * time.Second
	readBytes = 1 << 20
	// maxAdding bounds the connections for AddOffsetsToTxn, which cannot be batched and waits for replication.
	maxAdding = 32
	// maxCoordinators bounds the cache of transaction coordinators; beyond it all are looked up again.
	maxCoordinators = 100_000
)

// The key types of FindCoordinator.
const (
	ofGroup       = 0
	ofTransaction = 1
)

// Brokers implements [Kafka] with the daemon's own login.
type Brokers struct {
	dir     *kafka.Directory
	source  *source.Source
	adding  chan struct{} // a semaphore
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu           sync.Mutex
	coordinators map[string]int32           // by transactional id
	queues       map[int32][]*describeBatch // by broker; an entry exists while a goroutine serves it
	describing   map[int32]chan struct{}    // by broker, a semaphore
}

// NewBrokers returns a client of the directory's cluster. It connects on first use.
func NewBrokers(dir *kafka.Directory, from *source.Source) *Brokers {
	b := &Brokers{
		dir: dir, source: from, adding: make(chan struct{}, maxAdding),
		coordinators: map[string]int32{}, queues: map[int32][]*describeBatch{}, describing: map[int32]chan struct{}{},
	}
	b.ctx, b.cancel = context.WithCancel(context.Background())
	return b
}

// Close ends the requests that no caller waits for. The source stays open.
func (b *Brokers) Close() {
	b.mu.Lock()
	b.cancel()
	b.mu.Unlock()
	b.running.Wait()
}

func needsRead(err error) error {
	return needs(err, kerr.TopicAuthorizationFailed, "READ on the topic", OffsetsTopic)
}

// Partitions implements [Kafka].
func (b *Brokers) Partitions(ctx context.Context) (int32, error) {
	if _, n, _ := b.dir.LookupName(OffsetsTopic); n > 0 {
		return n, nil
	}
	if err := b.dir.RefreshTopics(ctx, []string{OffsetsTopic}, nil); err != nil {
		return 0, needsRead(err)
	}
	if _, n, _ := b.dir.LookupName(OffsetsTopic); n > 0 {
		return n, nil
	}
	// Kafka creates the topic at the first FindCoordinator for a group, but the daemon answers clients' requests itself.
	if _, err := b.find(ctx, ofGroup, kafka.SoftwareName); errors.Is(err, kerr.GroupAuthorizationFailed) {
		return 0, MissingACL("DESCRIBE on the group " + kafka.SoftwareName + ", to have Kafka create the topic " + OffsetsTopic)
	}
	return 0, ErrNoTopic
}

// End implements [Kafka]. Concurrent calls share requests.
func (b *Brokers) End(ctx context.Context, partition int32) (int64, error) {
	a := b.dir.ListOffsets(ctx, []kafka.OffsetRequest{{Topic: OffsetsTopic, Partition: partition, At: kafka.AtLatest, Fenced: true}})[0]
	return a.Offset, needsRead(a.Err)
}

// Read implements [Kafka].
func (b *Brokers) Read(ctx context.Context, partition int32, offset int64, wait bool) ([]int64, int64, error) {
	if _, err := b.Partitions(ctx); err != nil {
		return nil, offset, err
	}
	q := cache.FetchRequest{Topic: OffsetsTopic, Partition: partition, Offset: offset, MaxBytes: readBytes}
	q.TopicID, _, _ = b.dir.LookupName(OffsetsTopic)
	if wait {
		q.Wait = readWait
	}
	a := b.source.FetchFromLeader(ctx, q)
	if err := kerr.ErrorForCode(a.Code); err != nil {
		return nil, offset, needsRead(err)
	}
	return parseMarkers(a.Records, partition, offset)
}

// Patience implements [Kafka].
func (b *Brokers) Patience(base time.Duration) time.Duration { return b.dir.Patience(base) }

// AddGroup implements [Kafka].
func (b *Brokers) AddGroup(ctx context.Context, t image.Txn, group string) error {
	req := kmsg.NewPtrAddOffsetsToTxnRequest()
	req.TransactionalID = t.TransactionalID
	req.ProducerID = t.ProducerID
	req.ProducerEpoch = t.ProducerEpoch
	req.Group = group
	err := b.atCoordinator(ctx, t.TransactionalID, func(broker int32) error {
		select {
		case b.adding <- struct{}{}:
			defer func() { <-b.adding }()
		case <-ctx.Done():
			return ctx.Err()
		}
		resp, err := b.source.Request(ctx, broker, req)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(resp.(*kmsg.AddOffsetsToTxnResponse).ErrorCode)
	})
	err = needs(err, kerr.GroupAuthorizationFailed, "READ on the group", group)
	return needs(err, kerr.TransactionalIDAuthorizationFailed, "WRITE on the transactional id", t.TransactionalID)
}

// atCoordinator calls send with the coordinator of a transactional id, and caches the coordinator if the call succeeds.
func (b *Brokers) atCoordinator(ctx context.Context, id string, send func(broker int32) error) (err error) {
	b.mu.Lock()
	broker, known := b.coordinators[id]
	b.mu.Unlock()
	if !known {
		if broker, err = b.find(ctx, ofTransaction, id); err != nil {
			return err
		}
	}
	if err = send(broker); err != nil || !known {
		b.remember(id, broker, err)
	}
	return err
}

// remember updates the cached coordinator of a transactional id after a broker's response.
func (b *Brokers) remember(id string, broker int32, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case err != nil && !errors.Is(err, kerr.ConcurrentTransactions):
		delete(b.coordinators, id)
	case len(b.coordinators) >= maxCoordinators:
		clear(b.coordinators)
	default:
		b.coordinators[strings.Clone(id)] = broker
	}
}

func (b *Brokers) find(ctx context.Context, keyType int8, key string) (int32, error) {
	ids := b.dir.Table().AllIDs()
	if len(ids) == 0 {
		return 0, kafka.ErrUnknownBroker
	}
	req := kmsg.NewPtrFindCoordinatorRequest()
	req.CoordinatorType = keyType
	req.CoordinatorKey = key
	req.CoordinatorKeys = []string{key}
	resp, err := req.RequestWith(ctx, b.dir.Client().Broker(int(ids[rand.IntN(len(ids))]))) // random, so that a retry avoids a dead broker
	if err != nil {
		return 0, fmt.Errorf("cannot find the coordinator: %w", err)
	}
	if len(resp.Coordinators) > 0 {
		return resp.Coordinators[0].NodeID, kerr.ErrorForCode(resp.Coordinators[0].ErrorCode)
	}
	return resp.NodeID, kerr.ErrorForCode(resp.ErrorCode)
}
