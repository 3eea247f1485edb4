package resolver

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/protocol"
)

// After a failed Metadata request, client requests do not wait for Kafka for this long.
const (
	Backoff      = 5 * time.Second // requests whose topics the image knows
	ShortBackoff = time.Second     // other requests, which get a retriable error
)

// Resolve looks up the topics of a request in the cache, else in Kafka, else in the image: while Kafka is unreachable, a topic that
// existed is taken to still exist, so groups keep working. Each wait for Kafka is bounded.
//
// changed has the topics that the image must learn before the request is served. If ok is false there is no safe result, and the
// client has to retry.
func (r *Resolver) Resolve(q *protocol.Question) (a protocol.Answer, changed []Topic, ok bool) {
	if !r.confirm(q) {
		return a, nil, false
	}
	if r.upToDate(q) {
		return protocol.Answer{Topics: r.metadata, Ends: r.endsOf, CachedEnds: r.cachedEnds}, nil, true
	}
	if !r.fetchMissing(q) {
		return protocol.Answer{Topics: r.knownOrImage(), Absent: image.CoordinatorNotAvailable, Ends: r.endsOf, CachedEnds: r.cachedEnds}, nil, true
	}
	if q.Purpose == protocol.ToStore {
		changed = r.changedTopics(q)
	}
	return protocol.Answer{Topics: r.metadata, Ends: r.endsOf, CachedEnds: r.cachedEnds}, changed, true
}

// upToDate detects the common case, with one lookup for each topic: the cache has all partitions, and the image agrees.
func (r *Resolver) upToDate(q *protocol.Question) bool {
	for i := range q.Topics {
		ref := &q.Topics[i]
		t, ok := ref.Find(r.metadata)
		if !ok || !ref.Fits(t) {
			return false
		}
		if stored, _ := r.cfg.Image.ByName(t.Name); stored != t {
			return false
		}
	}
	return true
}

func (r *Resolver) knownOrImage() protocol.DeletedLookup { return either{r.metadata, r.cfg.Image} }

// fetchMissing fetches the topics that the cache lacks. It reports whether the cache is authoritative afterwards.
func (r *Resolver) fetchMissing(q *protocol.Question) bool {
	names, ids := q.Missing(r.metadata)
	if names == nil && ids == nil {
		return true
	}
	if now := r.cfg.Clock.Now(); r.health.failed.Within(Backoff, now) {
		if n, i := q.Missing(r.knownOrImage()); r.health.failed.Within(ShortBackoff, now) || n == nil && i == nil {
			return false
		}
	}
	return r.refreshTopics(r.cfg.MetadataTimeout, names, ids) == nil
}

// changedTopics returns the request's topics that differ between Kafka and the image. The image needs them to serve while Kafka is
// unreachable, and to notice their deletion.
func (r *Resolver) changedTopics(q *protocol.Question) (changed []Topic) {
	ctx, cancel := r.withPatience(min(fetchConfirmTimeout, r.cfg.MetadataTimeout))
	defer cancel()
	for i := range q.Topics {
		ref := &q.Topics[i]
		t, ok := ref.Find(r.metadata)
		if !ok {
			if stored, _ := ref.Find(r.cfg.Image); r.missing(stored) && r.undisputed(ctx, stored) {
				changed = append(changed, withdrawn(stored))
			}
			continue
		}
		if !ref.Uses(t) {
			continue
		}
		if stored, _ := r.cfg.Image.ByName(t.Name); stored == t {
			continue
		}
		if t, ok = r.metadata.ByName(t.Name); ok { // the image goes by names, and a view hides a topic of its name
			changed = append(changed, t)
		}
	}
	return changed
}

// either looks a topic up in first, then in second.
type either struct{ first, second protocol.DeletedLookup }

func (e either) ByName(name string) (Topic, bool) {
	if t, ok := e.first.ByName(name); ok {
		return t, true
	}
	return e.second.ByName(name)
}

func (e either) ByID(id image.TopicID) (Topic, bool) {
	if t, ok := e.first.ByID(id); ok {
		return t, true
	}
	return e.second.ByID(id)
}

func (e either) Deleted(id image.TopicID) bool { return e.first.Deleted(id) || e.second.Deleted(id) }
