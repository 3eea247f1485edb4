package serve

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/session"
	"github.com/coordinatord/coordinatord/internal/memory"
)

// The cache's part of a response and the broker's each have a cap, so that neither crowds out the other. Both lie above fetch.min.bytes.

// maxBrokerShare bounds the broker's part. Many fetches may be under way before the first takes memory and so lowers the budget's share.
const maxBrokerShare = 4 << 20

// room implements cache.Room.
type room struct {
	lease  *memory.Lease
	broker int // bytes of the lease that the broker's response takes
}

func (r *room) TryHold(size int) bool { return r.lease.TryHold(r.broker + size) }

func (r *room) Hold(ctx context.Context, size int) error { return r.lease.Hold(ctx, r.broker+size) }

func (r *room) release() {
	r.lease.Release()
	r.broker = 0
}

// capCache returns the limit for the cache's part, which is at most maxBytes.
func (f *cachedFetch) capCache(maxBytes int) int {
	limit, wanted := f.cfg.Budget.Share()+int(max(f.req.MinBytes, 0)), 0
	for i := range f.parts {
		wanted += int(max(f.parts[i].MaxBytes, 0))
	}
	if min(wanted, maxBytes) <= limit {
		return maxBytes
	}
	f.rotates = f.session.ID == 0
	if f.rotates && f.lanes.paced == 0 { // beside a paced part all parts have their turns already
		for i := range f.parts {
			f.parts[i].Turn = f.conn.rotation.served[turnKey{f.cached[i].Topic, f.parts[i].Partition}]
		}
	}
	return limit
}

// capBroker limits a request for the broker's part.
func (f *cachedFetch) capBroker(req *kmsg.FetchRequest) (capped bool) {
	if f.limit.bucket != nil {
		f.askForOneBatch(req)
		return true
	}
	limit, wanted := min(f.cfg.Budget.Share(), maxBrokerShare)+int(max(f.req.MinBytes, 0)), 0
	for i := range req.Topics {
		for j := range req.Topics[i].Partitions {
			wanted += int(max(req.Topics[i].Partitions[j].PartitionMaxBytes, 0))
		}
	}
	if min(wanted, int(req.MaxBytes)) <= limit {
		return false
	}
	req.MaxBytes = int32(limit)
	f.rotates = f.session.ID == 0
	if f.rotates {
		req.Topics = f.conn.rotation.order(req.Topics)
	}
	return true
}

// rotation does for a client without a session what a session does: partitions that had records go last. The client does not know of the
// caps, and may name its partitions in the same order each time.
type rotation struct {
	responses uint64
	served    map[turnKey]uint64 // the last response with records
}

// note takes a response that is about to be sent.
func (r *rotation) note(f *cachedFetch) {
	r.responses++
	if r.served == nil || len(r.served) > maxTurns+len(f.session.Partitions) {
		r.served = map[turnKey]uint64{}
	}
	for i := range f.parts {
		if p := &f.parts[i]; p.HasRecords() {
			r.served[turnKey{f.cached[i].Topic, p.Partition}] = r.responses
		}
	}
	if f.fromBroker == nil {
		return
	}
	for _, t := range f.fromBroker.Topics {
		topic := session.TopicOf(t.Topic, t.TopicID)
		for i := range t.Partitions {
			if p := &t.Partitions[i]; len(p.RecordBatches) > 0 {
				r.served[turnKey{topic, p.Partition}] = r.responses
			}
		}
	}
}

// order returns the partitions by their turns. A topic may then have several entries.
func (r *rotation) order(topics []kmsg.FetchRequestTopic) (ordered []kmsg.FetchRequestTopic) {
	type place struct {
		topic, partition int
		turn             uint64
	}
	var places []place
	for i, t := range topics {
		topic := session.TopicOf(t.Topic, t.TopicID)
		for j := range t.Partitions {
			places = append(places, place{i, j, r.served[turnKey{topic, t.Partitions[j].Partition}]})
		}
	}
	slices.SortStableFunc(places, func(a, b place) int { return cmp.Compare(a.turn, b.turn) })
	for i, p := range places {
		t := &topics[p.topic]
		if i == 0 || p.topic != places[i-1].topic {
			ordered = append(ordered, kmsg.FetchRequestTopic{Topic: t.Topic, TopicID: t.TopicID})
		}
		last := &ordered[len(ordered)-1]
		last.Partitions = append(last.Partitions, t.Partitions[p.partition])
	}
	return ordered
}

// asRequested arranges the topics of a capped response as they would be without the cap: sarama needs one entry for each topic, and Java
// rejects a full response that lacks a partition. Unlike Kafka, the broker of coordinatord dev omits those beyond the limit.
func asRequested(requested []kmsg.FetchRequestTopic, topics []kmsg.FetchResponseTopic) []kmsg.FetchResponseTopic {
	results := make(map[turnKey]*kmsg.FetchResponseTopicPartition)
	for _, t := range topics {
		topic := session.TopicOf(t.Topic, t.TopicID)
		for i := range t.Partitions {
			results[turnKey{topic, t.Partitions[i].Partition}] = &t.Partitions[i]
		}
	}
	omitted := kmsg.NewFetchResponseTopicPartition()
	omitted.HighWatermark, omitted.RecordBatches = -1, []byte{}
	arranged := make([]kmsg.FetchResponseTopic, len(requested))
	for i, t := range requested {
		topic, partitions := session.TopicOf(t.Topic, t.TopicID), make([]kmsg.FetchResponseTopicPartition, len(t.Partitions))
		for j := range partitions {
			omitted.Partition = t.Partitions[j].Partition
			partitions[j] = *cmp.Or(results[turnKey{topic, omitted.Partition}], &omitted)
		}
		arranged[i] = kmsg.FetchResponseTopic{Topic: t.Topic, TopicID: t.TopicID, Partitions: partitions}
	}
	return arranged
}
