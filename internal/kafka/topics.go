package kafka

import (
	"bytes"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// errNoTopicIDs means that a broker does not support lookups by topic id.
var errNoTopicIDs = errors.New("the broker does not know topic ids (Metadata below version 12)")

var (
	errClosed     = errors.New("the directory is closed")
	errNotAllowed = errors.New("not allowed to describe a topic")
)

// topic is the cached metadata of a topic. The id is zero for brokers without topic ids.
type topic struct {
	name        string
	id          [16]byte
	partitions  int32
	leaders     []int32   // by partition; -1: none at present
	epochs      []int32   // the leader epochs; -1: unknown
	inSync      [][]int32 // the in-sync replicas
	confirmedAt time.Time // when Kafka last confirmed it; zero: in an earlier run, or before a restore of Kafka
	raw         []byte    // a Metadata response of version snapshotMetadata with this topic only
}

// topicCache holds the existing topics that were requested, and batches concurrent requests. Absence is not cached: a topic may be
// created at any moment.
type topicCache struct {
	d *Directory

	mu      sync.RWMutex
	byName  map[string]topic
	byID    map[[16]byte]topic
	changed bool // since the last takeChanged

	unknownEpochs map[logEpoch]time.Time // since when; see EpochUnknown
	denied        map[string]time.Time   // when last; see Denied

	batchMu  sync.Mutex
	waiting  *topicBatch // collects while another batch is in flight; nil: none
	large    *topicBatch // likewise, for the calls that need several requests
	inFlight bool
	closed   bool
	running  sync.WaitGroup
}

func (c *topicCache) init(d *Directory) {
	c.d = d
	c.denied = map[string]time.Time{}
	c.unknownEpochs = map[logEpoch]time.Time{}
	c.byName = map[string]topic{}
	c.byID = map[[16]byte]topic{}
}

// close fails later requests and waits for the one in flight, whose context has ended.
func (c *topicCache) close() {
	c.batchMu.Lock()
	c.closed = true
	c.batchMu.Unlock()
	c.running.Wait()
}

// LookupName returns a cached topic or view; it never blocks. The id is zero if the brokers have no topic ids.
func (d *Directory) LookupName(name string) (id [16]byte, partitions int32, ok bool) {
	_, id, partitions, ok = d.LookupTopic(name)
	return id, partitions, ok
}

// LookupTopic is like LookupName, and also returns the cache's own copy of the name. That copy is safe to keep, whereas the
// argument may point into a request's buffer.
func (d *Directory) LookupTopic(name string) (cachedName string, id [16]byte, partitions int32, ok bool) {
	if v := d.Views().Named(name); v != nil {
		return v.Name, v.ID, v.Size(), true
	}
	t, ok := d.topics.named(name)
	return t.name, t.id, t.partitions, ok
}

// FreshName reports whether Kafka has confirmed a cached topic within the given time. It is also true for a topic that is not
// cached or has no id, where a confirmation would prove nothing.
func (d *Directory) FreshName(name string, within time.Duration) bool {
	if d.Views().Named(name) != nil {
		return true
	}
	d.topics.mu.RLock()
	t, ok := d.topics.byName[name]
	d.topics.mu.RUnlock()
	return !ok || t.id == ([16]byte{}) || time.Since(t.confirmedAt) <= within
}

// LookupID returns the cached topic or view with an id; it never blocks.
func (d *Directory) LookupID(id [16]byte) (name string, partitions int32, ok bool) {
	if v := d.Views().WithID(id); v != nil {
		return v.Name, v.Size(), true
	}
	d.topics.mu.RLock()
	t, ok := d.topics.byID[id]
	d.topics.mu.RUnlock()
	return t.name, t.partitions, ok
}

// set caches a topic, and replaces any other of its name.
func (c *topicCache) set(t topic) {
	if old, ok := c.byName[t.name]; ok && bytes.Equal(old.raw, t.raw) {
		c.byName[t.name] = t
		return
	}
	c.changed = true
	c.forget(t.name)
	c.byName[t.name] = t
	if t.id != ([16]byte{}) {
		c.byID[t.id] = t
	}
}

// keepNewer returns a topic of a Metadata response, with its stale partitions replaced by the cached ones. A broker that has lost its
// controller keeps returning old leaders and epochs (KIP-320), and omits the partitions that were added since.
func (c *topicCache) keepNewer(t *kmsg.MetadataResponseTopic) *kmsg.MetadataResponseTopic {
	old, ok := c.byName[*t.Topic]
	older := func(p kmsg.MetadataResponseTopicPartition) bool {
		return p.Partition >= 0 && int(p.Partition) < len(old.epochs) && p.LeaderEpoch >= 0 && p.LeaderEpoch < old.epochs[p.Partition]
	}
	// Without ids, a recreated topic cannot be distinguished from a stale response. Data from an earlier run may predate a restore of
	// Kafka.
	if !ok || old.id != t.TopicID || old.id == ([16]byte{}) || old.confirmedAt.IsZero() ||
		len(t.Partitions) >= int(old.partitions) && !slices.ContainsFunc(t.Partitions, older) {
		return t
	}
	cached, ok := old.decode()
	if !ok {
		return t
	}
	merged, has := *t, make(map[int32]bool, len(t.Partitions))
	merged.Partitions = slices.DeleteFunc(slices.Clone(t.Partitions), older)
	for i := range merged.Partitions {
		has[merged.Partitions[i].Partition] = true
	}
	merged.Partitions = append(merged.Partitions, slices.DeleteFunc(cached.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool { return has[p.Partition] })...)
	return &merged
}

// takeChanged reports whether the cache has changed since the last call.
func (c *topicCache) takeChanged() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	changed := c.changed
	c.changed = false
	return changed
}

// forget removes a topic by name, with the id that it had.
func (c *topicCache) forget(name string) {
	if old, ok := c.byName[name]; ok {
		c.changed = true
		delete(c.byName, name)
		delete(c.byID, old.id)
	}
}

// named returns a cached topic; never a view.
func (c *topicCache) named(name string) (topic, bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	t, ok := c.byName[name]
	return t, ok
}

// leader returns the cached leader of a partition of a real topic. The epoch is -1 if Kafka has not reported it.
func (d *Directory) leader(name string, id [16]byte, partition int32) (broker, epoch int32, ok bool) {
	t, ok := d.topics.named(name)
	if !ok || t.id != id || partition < 0 || int(partition) >= len(t.leaders) || t.leaders[partition] < 0 {
		return 0, 0, false
	}
	return t.leaders[partition], t.epochs[partition], true
}

// snapshotMetadata is the Metadata version in which topics are cached. It has all fields.
const snapshotMetadata = int16(13)

// topicOf builds a cache entry from a topic of a Metadata response.
func topicOf(t *kmsg.MetadataResponseTopic) topic {
	// Partitions are numbered from 0, but one that is in error could be missing from the list.
	n := int32(0)
	for i := range t.Partitions {
		n = max(n, t.Partitions[i].Partition+1)
	}
	leaders := make([]int32, min(int(n), 2*len(t.Partitions))) // a partition's number is not trusted as a length
	epochs, inSync := make([]int32, len(leaders)), make([][]int32, len(leaders))
	for i := range leaders {
		leaders[i], epochs[i] = -1, -1
	}
	for i := range t.Partitions {
		if p := &t.Partitions[i]; p.Partition >= 0 && int(p.Partition) < len(leaders) {
			leaders[p.Partition] = p.Leader
			epochs[p.Partition] = p.LeaderEpoch
			inSync[p.Partition] = p.ISR
		}
	}
	one := kmsg.MetadataResponse{Version: snapshotMetadata, ControllerID: -1, Topics: []kmsg.MetadataResponseTopic{*t}}
	return topic{name: *t.Topic, id: t.TopicID, partitions: n, leaders: leaders, epochs: epochs, inSync: inSync, raw: one.AppendTo(nil)}
}

// find looks up a topic of a Metadata request: by id if it has one, else by name.
func (c *topicCache) find(t *kmsg.MetadataRequestTopic) (topic, bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	if t.TopicID != ([16]byte{}) {
		known, ok := c.byID[t.TopicID]
		return known, ok
	}
	if t.Topic == nil {
		return topic{}, false
	}
	known, ok := c.byName[*t.Topic]
	return known, ok
}

// CachedMetadata returns a topic as Kafka last described it; false if it is not cached. The result belongs to the caller.
func (d *Directory) CachedMetadata(t *kmsg.MetadataRequestTopic) (described kmsg.MetadataResponseTopic, ok bool) {
	known, ok := d.topics.find(t)
	if !ok {
		return described, false
	}
	return known.decode()
}

func (t *topic) decode() (described kmsg.MetadataResponseTopic, ok bool) {
	one := kmsg.MetadataResponse{Version: snapshotMetadata}
	if one.ReadFrom(t.raw) != nil || len(one.Topics) != 1 {
		return described, false
	}
	return one.Topics[0], true
}
