package serve

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/session"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// A filter only permits the daemon to omit records. So whenever the cache cannot serve a filtered partition, the broker does: its
// records are a correct response, and its errors are those of the real topic.

const (
	// metadataPause is the least time between two metadata refreshes for one connection, and metadataWait the longest wait for one.
	metadataPause = 5 * time.Second
	metadataWait  = time.Second
	// maxRefreshed bounds the topics of one refresh.
	maxRefreshed = 100

	// bypassFor is how long a partition goes to the broker after a failure that the next request would meet again.
	bypassFor = 30 * time.Second
	// maxUnconfirmed is how long the cache may go without a response from a partition's leader before the partition bypasses it.
	maxUnconfirmed = 5 * time.Second

	deniedLogPause = 5 * time.Minute
)

// rackFilter is the filter in the rack field of a connection's Fetch requests (wire/krframe/PROTOCOL.md).
type rackFilter struct {
	*krframe.Filter // nil: text is malformed
	text            string

	refreshed   time.Time
	bypassUntil map[fetch.Log]time.Time
	unconfirmed map[fetch.Log]time.Time // since when results have had no bounds
}

// filterOf returns the filter in a request's rack field; nil if there is none, or it is malformed.
func (c *Conn) filterOf(rack string) *rackFilter {
	if !strings.HasPrefix(rack, krframe.MetadataPrefix) {
		c.filter = nil
		return nil
	}
	if c.filter == nil || c.filter.text != rack {
		next := &rackFilter{bypassUntil: map[fetch.Log]time.Time{}, unconfirmed: map[fetch.Log]time.Time{}}
		if c.filter != nil {
			next.refreshed = c.filter.refreshed
		}
		if len(rack) <= krframe.MaxParsedRack {
			next.text = strings.Clone(rack)
		}
		if filter, _, err := krframe.ParseRack(rack); err == nil {
			next.Filter = filter
		}
		c.filter = next
	}
	if c.filter.Filter == nil {
		c.service.malformedFilters.Add(1)
		return nil
	}
	return c.filter
}

func (r *rackFilter) names(topic string) bool {
	_, ok := slices.BinarySearchFunc(r.Topics, topic, func(t krframe.FilterTopic, name string) int { return strings.Compare(t.Topic, name) })
	return ok
}

// filteredTopic resolves a real topic. The result is empty unless the filter names it.
func (f *cachedFetch) filteredTopic(t session.Topic) (name string, id [16]byte) {
	metadata := f.cfg.Metadata
	if t.Name == "" {
		t.Name, _, _ = metadata.LookupID(t.ID)
	} else {
		t.ID, _, _ = metadata.LookupName(t.Name)
	}
	if !f.filter.names(t.Name) {
		return "", id
	}
	return t.Name, t.ID
}

// refreshMetadata requests the metadata of filtered topics about which the client seems to know more than the daemon. Without it their
// partitions would go to the broker until the next periodic refresh, or for ever.
func (f *cachedFetch) refreshMetadata() {
	if time.Since(f.filter.refreshed) < metadataPause {
		return
	}
	c := f.conn
	metadata := f.cfg.Metadata
	var names []string
	var ids [][16]byte
	for _, p := range f.session.Partitions {
		if len(names)+len(ids) == maxRefreshed {
			break
		}
		requested := p.Topic.Value()
		if name, id := f.filteredTopic(requested); name != "" {
			replicas, _ := metadata.Replicas(fetch.Log{Topic: name, TopicID: id, Partition: p.Request.Partition})
			epoch := p.Request.CurrentLeaderEpoch
			if (epoch > replicas.Epoch || !c.atReplica(replicas)) && !slices.Contains(names, name) {
				names = append(names, name)
			}
		} else if _, _, ok := metadata.LookupID(requested.ID); !ok && requested.Name == "" && !slices.Contains(ids, requested.ID) {
			ids = append(ids, requested.ID)
		}
	}
	if names == nil && ids == nil {
		return
	}
	f.filter.refreshed = time.Now()
	ctx, cancel := context.WithTimeout(c.service.ctx, metadataWait)
	defer cancel()
	_ = metadata.RefreshTopics(ctx, names, ids) // after a failure the broker serves these partitions
}

// atReplica reports whether the port's broker leads a partition, or is an in-sync follower, which serves consumers too (KIP-392). The
// bootstrap port stands for every broker.
func (c *Conn) atReplica(r kafka.Replicas) bool {
	return r.Leader >= 0 && (c.broker < 0 || c.broker == r.Leader || slices.Contains(r.InSync, c.broker))
}

// filteredPart completes the part of a real partition, and returns false if the broker has to serve it. denied is the error code of the
// client's ACLs.
func (f *cachedFetch) filteredPart(part *cache.Part, t fetchTopic, denied int16, now time.Time) bool {
	if t.name == "" {
		return false
	}
	part.Ranges = f.filter.Ranges(t.name, part.Partition)
	if part.Ranges == nil {
		return false
	}
	log := fetch.Log{Topic: t.name, TopicID: t.id, Partition: part.Partition}
	replicas, _ := f.cfg.Metadata.Replicas(log)
	current := f.conn.atReplica(replicas) && (part.LeaderEpoch < 0 || part.LeaderEpoch == replicas.Epoch)
	if !current || denied != 0 || f.failed[log] || now.Before(f.filter.bypassUntil[log]) {
		f.unfiltered++
		return false
	}
	part.Topic = t.name
	part.Bucket = fetch.Bucket{Log: log}
	return true
}

// divertFailed notes the filtered parts that the cache could not serve, and reports whether there are any. The next plan gives them to
// the broker. Most failures concern one offset or one leader epoch, so the next request tries the cache again.
func (f *cachedFetch) divertFailed() (diverted bool) {
	if f.filter == nil {
		return false
	}
	now := time.Now()
	for i := range f.parts {
		p := &f.parts[i]
		log := p.Bucket.Log
		switch since, unconfirmed := f.filter.unconfirmed[log]; {
		case !p.Filtered() || f.cached[i].preferredReplica >= 0:
			continue
		case p.Code == kerr.TopicAuthorizationFailed.Code:
			f.conn.service.logDaemonDenied(log.Topic)
			f.filter.bypassUntil[log] = now.Add(bypassFor)
		case p.Code != 0:
		case p.Omit || p.High >= 0:
			delete(f.filter.unconfirmed, log)
			continue
		case !unconfirmed:
			f.filter.unconfirmed[log] = now
			continue
		case now.Sub(since) < maxUnconfirmed:
			continue
		default:
			f.filter.bypassUntil[log] = now.Add(bypassFor)
		}
		delete(f.filter.unconfirmed, log)
		f.failed[log], diverted = true, true
	}
	return diverted
}

func (s *Service) logDaemonDenied(topic string) {
	last, now := s.deniedLogged.Load(), time.Now()
	if (last == nil || now.Sub(*last) >= deniedLogPause) && s.deniedLogged.CompareAndSwap(last, &now) {
		s.cfg.Log.Warn("cannot filter fetches, so each worker reads whole partitions: the daemon's user needs READ on the topic", zap.String("topic", topic))
	}
}
