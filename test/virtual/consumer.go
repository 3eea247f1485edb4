package virtual

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
)

// The defaults that both libraries share.
const (
	heartbeatInterval = 3 * time.Second
	retryBackoff      = 100 * time.Millisecond
	fetchWait         = 500 * time.Millisecond
)

// consumer imitates Java's consumer or librdkafka. As in those, the application's goroutine polls, and only between two polls does it
// begin a rebalance or take an assignment. Heartbeats, the join and fetches go on beside it.
type consumer struct {
	*Member
	log                          *zap.Logger
	metadata, coordinator, fetch *conn
	polls, fetches               signal // wake the application and the fetcher

	mu         sync.Mutex // never held during a request
	phase      phase
	id         string
	generation int32
	beatAt     time.Time // when the next heartbeat is due
	offered    []int32   // the assignment, in the phase synced
	known      int32     // the partition count in the latest Metadata
	owned      map[int32]*partition
	queue      []*kgo.Record // fetched, and not yet polled
	polled     bool          // since the last fetch
}

// phase is a consumer's place in the classic protocol.
type phase int

const (
	mustJoin phase = iota
	joining
	synced // the application has yet to take the assignment
	stable
)

// partition has the offsets of an owned partition or lane.
type partition struct {
	fetchAt int64 // unknown until the committed offset has been read
	handled int64 // the offset to commit; unknown before the first record
	count   int   // records since the last commit
}

const unknown = -1

type signal chan struct{}

func (s signal) raise() {
	select {
	case s <- struct{}{}:
	default:
	}
}

func (m *Member) imitate() error {
	c := &consumer{
		Member: m, log: m.trial.bench.log.Named(m.clientID()), metadata: m.dial(bootstrap),
		polls: make(signal, 1), fetches: make(signal, 1), generation: unknown, owned: map[int32]*partition{},
	}
	brokers := c.refresh()
	found, alive := ask[*kmsg.FindCoordinatorResponse](c.metadata, &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: m.trial.Name})
	if !alive || found.ErrorCode != 0 {
		return kerr.ErrorForCode(found.ErrorCode)
	}
	c.coordinator = m.dial(net.JoinHostPort(found.Host, fmt.Sprint(found.Port)))
	c.fetch = m.dial(net.JoinHostPort(brokers[0].Host, fmt.Sprint(brokers[0].Port)))
	m.trial.running.Go(c.sendHeartbeats)
	m.trial.running.Go(c.sendFetches)
	if m.Library == LibrdkafkaClient && m.CommitEvery > 0 {
		m.trial.running.Go(func() {
			for m.sleep(m.CommitEvery) {
				c.commit(1)
			}
		})
	}
	c.runApplication()
	c.commit(1)
	c.leaveGroup()
	return nil
}

func (c *consumer) locked(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

func (c *consumer) runApplication() {
	for committed := time.Now(); c.leaving.Err() == nil; {
		c.rebalance()
		if c.Library == JavaClient && c.CommitEvery > 0 && time.Since(committed) >= c.CommitEvery {
			committed = time.Now()
			c.commit(1)
		}
		poll := c.poll()
		c.handle(poll, c.store)
		switch {
		case len(poll) == 0:
			select {
			case <-c.polls:
			case <-time.After(fetchWait):
			case <-c.leaving.Done():
			}
		case c.CommitEvery == 0:
			c.commit(max(1, c.CommitAfter))
		}
	}
}

func (c *consumer) poll() []*kgo.Record {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := min(len(c.queue), c.PollRecords)
	poll := slices.Clone(c.queue[:n])
	c.queue = c.queue[n:]
	c.polled = true
	if c.Library == JavaClient {
		c.fetches.raise()
	}
	return poll
}

func (c *consumer) store(r *kgo.Record) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.owned[r.Partition]
	p.handled = r.Offset + 1
	p.count++
}

// refresh reads Metadata, and returns the brokers.
func (c *consumer) refresh() []kmsg.MetadataResponseBroker {
	resp, alive := ask[*kmsg.MetadataResponse](c.metadata, &kmsg.MetadataRequest{
		Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: &c.trial.Name}}, AllowAutoTopicCreation: c.Library == JavaClient,
	})
	if alive {
		c.locked(func() { c.known = int32(len(resp.Topics[0].Partitions)) })
	}
	return resp.Brokers
}

// commit commits the partitions with at least so many records since their last commit. Automatic commits also repeat Java's unchanged
// offsets.
func (c *consumer) commit(records int) {
	req := &kmsg.OffsetCommitRequest{Version: 8, Group: c.trial.Name, Topics: []kmsg.OffsetCommitRequestTopic{{Topic: c.trial.Name}}}
	var due []*partition
	var counts []int
	c.locked(func() {
		req.MemberID, req.Generation = c.id, c.generation
		for _, number := range slices.Sorted(maps.Keys(c.owned)) {
			p := c.owned[number]
			if c.phase != joining && p.handled != unknown && (p.count >= records || c.Library == JavaClient && c.CommitAfter == 0) {
				due, counts = append(due, p), append(counts, p.count)
				req.Topics[0].Partitions = append(req.Topics[0].Partitions,
					kmsg.OffsetCommitRequestTopicPartition{Partition: number, Offset: p.handled, LeaderEpoch: unknown})
			}
		}
	})
	if len(due) == 0 {
		return
	}
	resp, alive := ask[*kmsg.OffsetCommitResponse](c.coordinator, req)
	if !alive {
		return
	}
	for i, result := range resp.Topics[0].Partitions {
		c.log.Debug("committed", zap.Int32("partition", result.Partition), zap.Int64("offset", req.Topics[0].Partitions[i].Offset),
			zap.Int16("error", result.ErrorCode))
		if result.ErrorCode == 0 {
			c.locked(func() { due[i].count = max(0, due[i].count-counts[i]) })
		}
		c.heed(result.ErrorCode, req.Generation)
	}
}

// sendFetches keeps one fetch in flight while the library has room for its records.
func (c *consumer) sendFetches() {
	decompressor := kgo.DefaultDecompressor()
	for turn := 0; c.life.Err() == nil; turn++ {
		asked, parts := c.nextFetch(turn)
		if len(asked) == 0 {
			select {
			case <-c.fetches:
			case <-time.After(time.Second): // librdkafka's fetch.queue.backoff.ms
			case <-c.life.Done():
			}
			continue
		}
		req := kmsg.NewPtrFetchRequest()
		req.Version, req.SessionEpoch = 12, unknown
		req.MinBytes, req.MaxBytes = 1, 50<<20
		req.MaxWaitMillis = int32(fetchWait.Milliseconds())
		req.Topics = []kmsg.FetchRequestTopic{{Topic: c.trial.Name, Partitions: asked}}
		if c.Library == LibrdkafkaClient {
			req.IsolationLevel = 1
		}
		resp, _ := ask[*kmsg.FetchResponse](c.fetch, req)
		failed := false
		for _, topic := range resp.Topics {
			for i := range topic.Partitions {
				failed = !c.receive(&topic.Partitions[i], parts[topic.Partitions[i].Partition], decompressor) || failed
			}
		}
		c.polls.raise()
		if failed && c.sleep(retryBackoff) {
			c.refresh()
		}
	}
}

// nextFetch returns what to fetch now, if anything. The partitions take turns at being first.
func (c *consumer) nextFetch(turn int) (asked []kmsg.FetchRequestTopicPartition, parts map[int32]*partition) {
	const queuedMinMessages = 100_000
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.Library == JavaClient && (len(c.queue) > 0 || !c.polled) || len(c.queue) >= queuedMinMessages {
		return nil, nil
	}
	numbers := slices.Sorted(maps.Keys(c.owned))
	for i := range numbers {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition = numbers[(i+turn)%len(numbers)]
		p.FetchOffset, p.PartitionMaxBytes = c.owned[p.Partition].fetchAt, 1<<20
		if p.FetchOffset != unknown {
			asked = append(asked, p)
			c.polled = false
		}
	}
	return asked, maps.Clone(c.owned)
}

// receive queues the records of a partition, unless it has been revoked since the fetch. It reports false after an error.
func (c *consumer) receive(data *kmsg.FetchResponseTopicPartition, p *partition, decompressor kgo.Decompressor) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.owned[data.Partition] != p {
		return true
	}
	fetched, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Offset: p.fetchAt, Partition: data.Partition}, data, decompressor, nil)
	if len(fetched.Records) > 0 || fetched.Err != nil {
		c.log.Debug("fetched", zap.Int32("partition", data.Partition), zap.Int64("offset", p.fetchAt), zap.Int("records", len(fetched.Records)),
			zap.Error(fetched.Err))
	}
	if fetched.Err != nil {
		if !kerr.IsRetriable(fetched.Err) {
			c.fail(fmt.Errorf("fetch of partition %d at %d: %w", data.Partition, p.fetchAt, fetched.Err))
		}
		return false
	}
	p.fetchAt = next
	c.queue = append(c.queue, fetched.Records...)
	return true
}
