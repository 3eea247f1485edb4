package resolver

import (
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// LogEndBackoff is how long a log end offset is not requested again after a failure, so that the heartbeats of a connection do not
// wait behind one commit after another.
const LogEndBackoff = 2 * time.Second

// failedEnds has the requests for log end offsets that have failed within LogEndBackoff, and some older ones.
type failedEnds struct {
	mu sync.Mutex
	at map[event.Ask]time.Time // without a group
}

func (f *failedEnds) has(q event.Ask, now time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	q.Group = ""
	return now.Sub(f.at[q]) < LogEndBackoff
}

func (f *failedEnds) add(requests []event.Ask, now time.Time) {
	f.mu.Lock()
	defer f.mu.Unlock()
	maps.DeleteFunc(f.at, func(_ event.Ask, at time.Time) bool { return now.Sub(at) >= LogEndBackoff })
	for _, q := range requests {
		q.Group, q.Topic = "", strings.Clone(q.Topic) // it may point into a request
		f.at[q] = now
	}
}

// fillEnds is the CachedEnds of a [protocol.Answer].
func (r *Resolver) fillEnds(t *image.RangeTopic) bool {
	for i := 0; i < len(t.Compact); i += int(t.Compact[i].Count) {
		first := &t.Compact[i]
		end := r.cfg.Offsets.KnownEnd(t.Name, t.ID, first.Partition)
		if end == image.EndUnknown || end < first.End {
			return false
		}
		first.End = end
	}
	return true
}

// FindEnds is the Ends of a [protocol.Answer]. A known log end offset suffices for an offset at or below it. For the others the
// leader queries Kafka, and waits for EndTimeout. The state machine refuses a partition whose end stays unknown with a retriable code.
func (r *Resolver) FindEnds(groupName string, topics []image.OffsetTopic, offsets []int64) {
	var requests []event.Ask
	var indexes []int // the index in offsets of each request
	n := 0
	for i := range topics {
		t := &topics[i]
		for j := range t.Partitions {
			partition := t.Partitions[j].Partition
			end := r.cfg.Offsets.KnownEnd(t.Name, t.ID, partition)
			if end < offsets[n] {
				end = image.EndUnknown
				q := event.Ask{Group: groupName, Topic: t.Name, ID: t.ID, Partition: partition, At: event.AskLatest}
				if !r.failedEnds.has(q, r.cfg.Clock.Now()) {
					indexes = append(indexes, n)
					requests = append(requests, q)
				}
			}
			offsets[n] = end
			n++
		}
	}
	if len(requests) > 0 && r.cfg.Groups.Leading() {
		r.fetchEnds(requests, indexes, offsets)
	}
}

func (r *Resolver) fetchEnds(requests []event.Ask, indexes []int, ends []int64) {
	ctx, cancel := r.withPatience(r.cfg.EndTimeout)
	defer cancel()
	var failed []event.Ask
	for i, response := range r.cfg.Offsets.List(ctx, requests) {
		if response.Code != image.None {
			r.cfg.EndFailed()
			failed = append(failed, requests[i])
			continue
		}
		ends[indexes[i]] = response.Offset
	}
	if failed != nil {
		r.failedEnds.add(failed, r.cfg.Clock.Now())
	}
}

// ListOffsets sends the state machine's offset requests to Kafka, and waits for MetadataTimeout.
func (r *Resolver) ListOffsets(requests []event.Ask) []event.ListedOffset {
	ctx, cancel := r.withPatience(r.cfg.MetadataTimeout)
	defer cancel()
	return r.cfg.Offsets.List(ctx, requests)
}
