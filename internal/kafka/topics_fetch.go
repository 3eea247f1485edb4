package kafka

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/codec/topicname"
)

// Limits of one Metadata request for topics.
const (
	topicsPerRequest = 2000
	versionTopicID   = 12 // the first Metadata version with lookups by topic id (KIP-516)
)

// topicBatch is a Metadata request that several callers share. When it is done, each topic maps to nil if Kafka has reported whether
// it exists, and else to the error.
type topicBatch struct {
	names map[string]error
	ids   map[[16]byte]error
	done  chan struct{} // closed when the maps are final
}

// RefreshTopics fetches the metadata of topics by name and by id. Afterwards the cache has the current state of those that exist.
// Concurrent calls share a request. An error means that the request failed, and says nothing about the topics. No topic is created.
// For a view, its topic is refreshed.
func (d *Directory) RefreshTopics(ctx context.Context, names []string, ids [][16]byte) error {
	names, ids = d.realTopics(names, ids)
	return d.topics.fetch(ctx, names, ids)
}

func (c *topicCache) fetch(ctx context.Context, names []string, ids [][16]byte) error {
	if len(names) == 0 && len(ids) == 0 {
		return nil
	}
	batch, err := c.join(names, ids)
	if err != nil {
		return err
	}
	select {
	case <-batch.done:
	case <-ctx.Done():
		return ctx.Err()
	}
	for _, name := range names {
		if err := batch.names[name]; err != nil {
			return err
		}
	}
	for _, id := range ids {
		if err := batch.ids[id]; err != nil {
			return err
		}
	}
	return nil
}

// join adds topics to the next batch, and starts to send if no batch is in flight. Illegal names are left out: they cannot exist, and
// they may be long.
func (c *topicCache) join(names []string, ids [][16]byte) (*topicBatch, error) {
	c.batchMu.Lock()
	defer c.batchMu.Unlock()
	if c.closed {
		return nil, errClosed
	}
	next := &c.waiting
	if len(names)+len(ids) > topicsPerRequest {
		next = &c.large
	}
	if *next == nil {
		*next = &topicBatch{names: map[string]error{}, ids: map[[16]byte]error{}, done: make(chan struct{})}
	}
	batch := *next
	for _, name := range names {
		if LegalTopic(name) {
			batch.names[strings.Clone(name)] = nil // It may point into a client's request, which the batch can outlive.
		}
	}
	for _, id := range ids {
		if id != ([16]byte{}) {
			batch.ids[id] = nil
		}
	}
	if !c.inFlight {
		c.inFlight = true
		c.running.Go(c.run)
	}
	return batch, nil
}

// LegalTopic is [topicname.Legal].
func LegalTopic(name string) bool { return topicname.Legal(name) }

// run sends batches until none is waiting. The next batch collects while one is in flight, which batches without a timer. A large batch
// lets the other one pass before each of its requests, since commits wait for that.
func (c *topicCache) run() {
	sendWaiting := func() { c.send(c.take(&c.waiting), func() {}) }
	for c.hasBatch() {
		sendWaiting()
		c.send(c.take(&c.large), sendWaiting)
	}
}

// hasBatch reports whether a batch is waiting. If not, the caller has to end.
func (c *topicCache) hasBatch() bool {
	c.batchMu.Lock()
	defer c.batchMu.Unlock()
	c.inFlight = c.waiting != nil || c.large != nil
	return c.inFlight
}

func (c *topicCache) take(next **topicBatch) *topicBatch {
	c.batchMu.Lock()
	defer c.batchMu.Unlock()
	batch := *next
	*next = nil
	return batch
}

// refresh fetches all cached topics again, to detect new partitions, deletions and new ids.
func (c *topicCache) refresh(ctx context.Context) {
	c.mu.RLock()
	names := slices.Collect(maps.Keys(c.byName))
	c.mu.RUnlock()
	for _, v := range c.d.Views().Views {
		names = append(names, v.Topic, v.Name) // a topic of a view's name stops the view
	}
	if len(names) == 0 {
		return
	}
	slices.Sort(names)
	_ = c.fetch(ctx, slices.Compact(names), nil) // After an error the cached topics stay.
}

// send sends a batch, which may be nil, in chunks, and updates the cache. It calls between before each chunk.
func (c *topicCache) send(batch *topicBatch, between func()) {
	if batch == nil {
		return
	}
	defer close(batch.done)
	var failed error // the remaining chunks would each wait for the same timeout
	request := func(names []string, ids [][16]byte) error {
		if failed != nil {
			return failed
		}
		between()
		ctx, cancel := context.WithTimeout(c.d.shutdown, c.d.Patience(retryTimeout))
		defer cancel()
		resp, err := c.d.metadata(ctx, c.d.ClientFor(forTopics), names, ids)
		if err == nil {
			c.store(resp, batch)
		}
		failed = err
		return err
	}
	for piece := range slices.Chunk(slices.Sorted(maps.Keys(batch.names)), topicsPerRequest) {
		if err := request(piece, nil); err != nil {
			for _, name := range piece {
				batch.names[name] = err
			}
		}
	}
	for piece := range slices.Chunk(slices.Collect(maps.Keys(batch.ids)), topicsPerRequest) {
		if err := request(nil, piece); err != nil {
			for _, id := range piece {
				batch.ids[id] = err
			}
		}
	}
}

// metadata requests topics by name or by id, but not both: a broker that gets ids ignores names.
func (d *Directory) metadata(ctx context.Context, to kmsg.Requestor, names []string, ids [][16]byte) (*kmsg.MetadataResponse, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation = false
	req.Topics = make([]kmsg.MetadataRequestTopic, 0, len(names)+len(ids))
	for i := range names {
		t := kmsg.NewMetadataRequestTopic()
		t.Topic = &names[i]
		req.Topics = append(req.Topics, t)
	}
	for _, id := range ids {
		t := kmsg.NewMetadataRequestTopic()
		t.TopicID = id
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, to)
	if err != nil {
		return nil, fmt.Errorf("cannot fetch topic metadata: %w", err)
	}
	if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
		return nil, fmt.Errorf("cannot fetch topic metadata: %w", err)
	}
	if len(ids) > 0 && resp.Version < versionTopicID {
		return nil, fmt.Errorf("cannot fetch topic metadata: %w", errNoTopicIDs)
	}
	return resp, nil
}

// store caches the topics of a response that exist, and evicts those that do not. Other errors say nothing about the topic, and are
// returned to the callers.
func (c *topicCache) store(resp *kmsg.MetadataResponse, batch *topicBatch) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := time.Now()
	for i := range resp.Topics {
		t := &resp.Topics[i]
		if t.Topic != nil {
			c.noteDenial(*t.Topic, t.ErrorCode, now)
		}
		switch t.ErrorCode {
		case 0, kerr.LeaderNotAvailable.Code:
			if t.Topic != nil && len(t.Partitions) > 0 { // Without partitions it is being created.
				known := topicOf(c.keepNewer(t))
				known.confirmedAt = now
				c.set(known)
			}
		case kerr.UnknownTopicOrPartition.Code, kerr.InvalidTopicException.Code:
			if t.Topic != nil {
				c.forget(*t.Topic)
			}
		case kerr.UnknownTopicID.Code:
			if known, ok := c.byID[t.TopicID]; ok {
				c.forget(known.name)
			}
		default:
			c.fail(t, batch)
		}
	}
}

// fail records in batch that a broker did not report whether a topic exists.
func (c *topicCache) fail(t *kmsg.MetadataResponseTopic, batch *topicBatch) {
	err := fmt.Errorf("cannot fetch topic metadata: %w", kerr.ErrorForCode(t.ErrorCode))
	if t.ErrorCode == kerr.TopicAuthorizationFailed.Code && c.d.logDue(errNotAllowed) {
		c.d.log.Error("the daemon's own user may not describe a topic, so that its offsets cannot be committed; it needs the operation DESCRIBE on topics",
			zap.Stringp("topic", t.Topic))
	}
	if t.Topic != nil {
		if _, ok := batch.names[*t.Topic]; ok {
			batch.names[*t.Topic] = err
			return
		}
	}
	if _, ok := batch.ids[t.TopicID]; ok {
		batch.ids[t.TopicID] = err
		return
	}
	// A broker does not echo the id of an unauthorized topic, so the error may be for any of the requested ids.
	for id := range batch.ids {
		if _, known := c.byID[id]; !known {
			batch.ids[id] = err
		}
	}
}

// TopicGone reports whether Kafka considers a topic id unknown. It queries two brokers if there are two, and is true only if each
// returns UNKNOWN_TOPIC_ID: a broker that has just started, or lags, may not know a topic that exists. An error means that too few
// brokers responded.
func (d *Directory) TopicGone(ctx context.Context, id [16]byte) (bool, error) {
	if id == ([16]byte{}) {
		return false, errNoTopicIDs
	}
	if d.Views().WithID(id) != nil {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, d.Patience(retryTimeout))
	defer cancel()
	table := d.Table()
	brokers := table.AllIDs()
	if len(brokers) == 0 {
		return false, ErrUnknownBroker
	}
	// Brokers that are down count too: the last live broker must not decide alone.
	wanted, responded := min(2, len(brokers)+len(table.departed)), 0
	var lastErr error
	for _, b := range brokers {
		resp, err := d.metadata(ctx, d.client.Broker(int(b)), nil, [][16]byte{id})
		if err != nil {
			lastErr = err
			continue
		}
		if len(resp.Topics) != 1 || resp.Topics[0].TopicID != id {
			lastErr = fmt.Errorf("the response of broker %d omits the topic id", b)
			continue
		}
		switch t := &resp.Topics[0]; t.ErrorCode {
		case kerr.UnknownTopicID.Code:
		case 0, kerr.LeaderNotAvailable.Code:
			return false, nil
		default:
			lastErr = fmt.Errorf("broker %d: %w", b, kerr.ErrorForCode(t.ErrorCode))
			continue
		}
		if responded++; responded == wanted {
			return true, nil
		}
	}
	if lastErr == nil {
		lastErr = ErrUnknownBroker
	}
	return false, fmt.Errorf("only %d of %d brokers responded about a topic id: %w", responded, wanted, lastErr)
}
