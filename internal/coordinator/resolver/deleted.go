package resolver

import (
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// kafkaTopics is the cache of topics together with the ids that seem deleted.
type kafkaTopics struct {
	Topics
	deleted deletedTopics
}

// Deleted implements [protocol.DeletedLookup].
func (k *kafkaTopics) Deleted(id image.TopicID) bool {
	if !k.deleted.has(id) {
		return false
	}
	_, back := k.ByID(id)
	return !back
}

// deletedTopics are the ids that Kafka has reported as unknown, and since when. Their offsets are hidden, and dropped only if Kafka
// reports the same after TopicGone.
type deletedTopics struct {
	mu    sync.RWMutex
	since map[image.TopicID]time.Time
}

func (d *deletedTopics) has(id image.TopicID) bool {
	d.mu.RLock()
	defer d.mu.RUnlock()
	_, ok := d.since[id]
	return ok
}

// note records an unknown id. It returns the time of the first report, and whether this is the first.
func (d *deletedTopics) note(id image.TopicID, now time.Time) (since time.Time, first bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	since, ok := d.since[id]
	if !ok {
		if d.since == nil {
			d.since = make(map[image.TopicID]time.Time)
		}
		since, d.since[id] = now, now
	}
	return since, !ok
}

func (d *deletedTopics) forget(id image.TopicID) {
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.since, id)
}

// keep forgets every id for which the function returns false.
func (d *deletedTopics) keep(which func(id image.TopicID) bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id := range d.since {
		if !which(id) {
			delete(d.since, id)
		}
	}
}

// suspect records that Kafka has reported a topic's id as unknown, and returns the time since the first such report.
func (r *Resolver) suspect(t Topic) time.Duration {
	now := r.cfg.Clock.Now()
	since, first := r.metadata.deleted.note(t.ID, now)
	if first {
		r.cfg.Logger.Info("topic is unknown to Kafka; its offsets are dropped if a second check confirms that", zap.String("topic", t.Name))
	}
	if stored, _ := r.cfg.Image.ByID(t.ID); r.missing(stored) {
		r.cfg.Groups.TopicSeen(withdrawn(stored))
	}
	return now.Sub(since)
}

// withdrawn is a deleted topic as the image keeps it until its offsets are dropped: without partitions, so that none is assigned.
func withdrawn(t Topic) Topic { return Topic{Name: t.Name, ID: t.ID} }

// missing reports whether a topic of the image, which may be the zero value, can be assigned although the cache lacks its name.
func (r *Resolver) missing(stored Topic) bool {
	if stored.ID == (image.TopicID{}) || stored.Partitions == 0 {
		return false
	}
	_, cached := r.cfg.Topics.ByName(stored.Name)
	return !cached
}

// undisputed reports whether no responding broker knows a topic that one broker has reported as unknown. That is enough to revoke its
// partitions, which are assigned again if it reappears. Dropping its offsets needs stronger evidence.
func (r *Resolver) undisputed(ctx context.Context, t Topic) bool {
	gone, err := r.cfg.Topics.Gone(ctx, t.ID)
	return gone || err != nil
}
