package serve

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/pace"
	"github.com/coordinatord/coordinatord/internal/fetch/readers"
	"github.com/coordinatord/coordinatord/internal/fetch/session"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A split waits for the poll of the partition's owner, which may be 500 records of 30 ms. So a member of a group with lanes switched on
// gets a whole partition with a backlog from the cache, paced like a lane. It keeps its number and its leader epochs.
//
// That costs processor time, so it lasts only while it is of use. A connection has maxLooks fetches in which the daemon looks for a
// backlog. It gets them anew when it was silent for longPoll, and after each response that the pace has limited or that is for lanes. So
// the fetches of a consumer that has caught up soon pass through to the broker again.
//
// Nor may it cost throughput, since the group may never be split. So it goes on only for a [pace.Serial] consumer without an overhead.
// Until that is known, the partitions take turns, because a consumer may pay for each partition of a response.
//
// The broker serves all that is unusual: the end of the log, offsets outside it, held partitions, and whatever the cache fails to serve.

const (
	maxLooks = 8
	longPoll = 2 * time.Second
	// minBacklog is the offsets above which a partition has a backlog.
	minBacklog = 16
)

// wholePacing is a connection's state for the pacing of whole partitions.
type wholePacing struct {
	looks       int
	lastFetch   time.Time
	bypassUntil time.Time         // after a failure of the cache
	groups      []lane.Subscriber // of the present fetch's client; nil: it is not paced
}

// Arrived takes each Fetch request, and reports whether it must go to [Conn.Fetch] because its whole partitions may be paced or limited.
func (c *Conn) Arrived(clientID string) bool {
	w, cfg, now := &c.pacer.wholes, &c.service.cfg, time.Now()
	if now.Sub(w.lastFetch) >= longPoll {
		w.looks = maxLooks
	}
	w.lastFetch, w.groups = now, nil
	c.pacer.pace.Classify(now)
	if w.looks > 0 && !cfg.Unpaced && c.pacer.pace.Kind() != pace.Bulk && c.pacer.pace.Overhead() == 0 && !now.Before(w.bypassUntil) {
		w.looks--
		w.groups = cfg.Subscribers(c.client.Sender(clientID))
	}
	return c.mayBeLimited(clientID, now) || w.groups != nil
}

// pacedLog returns the log of a real partition if the client is taken for a member that reads it. Among groups with the same client id and
// host, that is the one which has last asked for its offset.
func (c *Conn) pacedLog(clientID string, t session.Topic, p *kmsg.FetchRequestTopicPartition) (log fetch.Log, ok bool) {
	if c.pacer.wholes.groups == nil {
		return log, false
	}
	log, ok = c.wholeLog(t, p)
	asker, asked := c.Notes.LastUser(readers.ClientOf(clientID, c.client.Sender(clientID).Host), log.Topic, log.TopicID, p.Partition)
	return log, ok && slices.ContainsFunc(c.pacer.wholes.groups, func(g lane.Subscriber) bool {
		return slices.Contains(g.Topics, log.Topic) && (!asked || asker == readers.GroupKey(g.Group))
	})
}

// wholeLog returns the log of a real partition if the cache may serve it in place of this connection's broker.
func (c *Conn) wholeLog(t session.Topic, p *kmsg.FetchRequestTopicPartition) (log fetch.Log, ok bool) {
	if c.filter != nil || p.LastFetchedEpoch >= 0 {
		return log, false
	}
	metadata := c.service.cfg.Metadata
	if t.Name == "" {
		t.Name, _, _ = metadata.LookupID(t.ID)
	} else {
		t.ID, _, _ = metadata.LookupName(t.Name)
	}
	log = fetch.Log{Topic: t.Name, TopicID: t.ID, Partition: p.Partition}
	replicas, _ := metadata.Replicas(log)
	return log, t.ID != [16]byte{} && c.atReplica(replicas) && (p.CurrentLeaderEpoch < 0 || p.CurrentLeaderEpoch == replicas.Epoch)
}

// findsBacklog brings the bounds of a request's paced logs up to date, and reports whether the fetch belongs here because of them. A
// session stays for all its looks, since each move costs the client an error.
func (c *Conn) findsBacklog(clientID string, req *kmsg.FetchRequest) (found bool) {
	if c.pacer.wholes.groups == nil || req.Version < versionFetchBatches {
		return false
	}
	var logs []fetch.Log
	var offsets []int64
	logWatch, patience := c.service.cfg.Cache.Watch(), time.Duration(0)
	for _, t := range req.Topics {
		c.learnTopic(session.Topic{Name: t.Topic, ID: t.TopicID})
		for i := range t.Partitions {
			if log, ok := c.pacedLog(clientID, session.Topic{Name: t.Topic, ID: t.TopicID}, &t.Partitions[i]); ok {
				logs, offsets = append(logs, log), append(offsets, t.Partitions[i].FetchOffset)
				patience = max(patience, logWatch.Patience(log, metadataWait))
			}
		}
	}
	ctx, cancel := context.WithTimeout(c.service.ctx, patience)
	defer cancel()
	committed := req.IsolationLevel == 1
	logWatch.BoundsOf(ctx, logs, watch.Need{Since: time.Now().Add(-endAge), Start: true, Stable: committed}, func(i int, b watch.Bounds) {
		found = found || hasBacklog(b, offsets[i], committed)
	})
	if logs != nil && ctx.Err() != nil {
		c.pacer.wholes.bypass()
	}
	return found || c.session != nil && session.Incremental(req)
}

// learnTopic has a topic looked up that this daemon does not know: only the leader follows the subscriptions.
func (c *Conn) learnTopic(t session.Topic) {
	metadata, name := c.service.cfg.Metadata, c.nameOf(t)
	if _, _, known := metadata.LookupName(name); known || name == "" || time.Since(c.refreshFailed) < metadataWait {
		return
	}
	ctx, cancel := context.WithTimeout(c.service.ctx, metadataWait)
	defer cancel()
	_ = metadata.RefreshTopics(ctx, []string{name}, nil) // after a failure the broker serves it
	if _, _, known := metadata.LookupName(name); !known {
		c.refreshFailed = time.Now()
	}
}

func hasBacklog(b watch.Bounds, offset int64, committed bool) bool {
	end := b.High
	if committed {
		end = b.Stable
	}
	return b.Code == 0 && b.Start <= offset && offset < end-minBacklog
}

func (w *wholePacing) bypass() { w.bypassUntil, w.groups = time.Now().Add(bypassFor), nil }

// wholePart completes the part of a whole partition, and returns nil unless it is paced. denied has the error codes of the client's ACLs.
func (f *cachedFetch) wholePart(part *cache.Part, t fetchTopic, p *kmsg.FetchRequestTopicPartition, denied map[string]int16) *cachedLane {
	log, ok := f.conn.pacedLog(f.clientID, t.requested, p)
	limited := f.limit.bucket != nil && !f.limit.bypasses
	if limited {
		log, ok = f.conn.wholeLog(t.requested, p)
	}
	if !ok || f.req.Version < versionFetchBatches || denied[log.Topic] != 0 || !slices.Contains(f.rights.topics, log.Topic) {
		return nil
	}
	b, known := f.cfg.Cache.Watch().Known(log)
	if !limited && (!known || !hasBacklog(b, p.FetchOffset, f.committed())) || f.isHeldWhole(t, p.Partition, p.FetchOffset) {
		return nil
	}
	part.Topic, part.Bucket = log.Topic, fetch.Bucket{Log: log}
	l := f.pacedPart(part, keyrange.Whole())
	l.Whole = true
	return l
}

// wholesFailed reports whether the cache could not serve a whole partition. The next plan then gives them all to the broker. That includes
// a response without any record: the client may depend on the broker's batches to get past aborted transactions.
func (f *cachedFetch) wholesFailed() bool {
	for i := range f.parts {
		p, c := &f.parts[i], &f.cached[i]
		switch {
		case c.lane == nil || !c.lane.Whole || c.preferredReplica >= 0:
		case f.limit.bucket != nil && (p.Code != 0 || p.High >= 0 && p.Offset > p.High):
			// Only the broker says that an offset is beyond the end. The next fetch tries the cache again: the broker's batches may be large.
			f.limit.bypasses = true
			return true
		case f.limit.bucket == nil && (p.Code != 0 || f.fromCache.Size() == 0 && p.CaughtUp()):
			f.conn.pacer.wholes.bypass()
			return true
		}
	}
	return false
}
