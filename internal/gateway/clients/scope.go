package clients

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/lane"
)

// A Metadata request does not say whether a consumer or a producer sends it, and several libraries give both one client id. A producer that
// is shown lanes loses the order of its partition. So within a narrow scope the request and its connection must look like a consumer's.

// Requester is the sender of a request for metadata, as of that request. It is never changed.
type Requester struct {
	lane.Client
	role
	library   *Library
	publisher *Library // see publisherOf; nil unless the request is Metadata
	bootstrap bool     // the connection is to the bootstrap port, where every client begins
	named     bool     // the request names its topics
	noCreate  bool     // it has allow_auto_topic_creation=false
	publishes bool     // it may come from a producer of dead letters
}

// AdminRequester returns the sender of a request other than Metadata.
func (cn *Conn) AdminRequester(clientID string) *Requester {
	return &Requester{Client: cn.Sender(clientID), role: cn.role, library: cn.libraryOf(clientID, kmsg.DescribeTopicPartitions, 0), bootstrap: true}
}

// MetadataRequester returns the sender of a Metadata request, and notes what the request shows of it.
func (cn *Conn) MetadataRequester(clientID string, req *kmsg.MetadataRequest) *Requester {
	const versionAutoCreation = 4
	q := &Requester{
		Client: cn.Sender(clientID), role: cn.role, library: cn.libraryOf(clientID, kmsg.Metadata, req.Version), bootstrap: cn.bootstrap,
		named: len(req.Topics) > 0, noCreate: req.Version >= versionAutoCreation && !req.AllowAutoTopicCreation,
	}
	q.publisher = publisherOf(q.library, clientID)
	q.publishes = q.mayPublish()
	cn.noteCopies(q, req)
	if q.library.forbidsAutoCreation && q.named && !q.noCreate {
		cn.role.autoCreates = true
		cn.noteAutoCreation(clientID)
	}
	return q
}

// CountFor returns the [lane.ScopedClient.Count] that applies to a request. hidden says that the client is a scoped client, and the request
// does not look like a consumer's.
func (reg *Registry) CountFor(q *Requester, t *lane.Table) (count int32, hidden bool) {
	if reach, ok := t.ReachOf(q.Client); ok {
		if hidden = !reg.reaches(q, t, reach); !hidden {
			count = t.CountOf(q.Client)
		}
	}
	published, _ := q.publishedCount(t)
	return max(count, published), hidden
}

// reaches reports whether a request of a scoped client is shown the lanes. This daemon's own observations count before the leader has
// stored them.
func (reg *Registry) reaches(q *Requester, t *lane.Table, reach lane.Reach) bool {
	if reach == 0 || !q.library.distinct {
		return true
	}
	scopedClient := q.Client
	if anyHost := (lane.Client{ID: q.ID}); t.CountOf(anyHost) > 0 {
		scopedClient = anyHost
	}
	signs := reg.Activity(scopedClient, t.Topic, t.ID).Signs
	alone := !reach.Has(lane.HasProducer) && !signs.Has(lane.Produced)
	switch {
	case signs.Has(lane.NeedsCount):
		return true
	case q.library.combines:
		// A consumer of another topic may well produce to this one.
		member := len(q.groups) == maxRoleGroups || slices.ContainsFunc(q.groups, func(group string) bool { return reg.catalog.MayHoldLanes(group, t.Topic) })
		if q.named && q.namedDecoy { // Such a leader rejoins at each change of the count, so all its connections must agree.
			return member
		}
		if member || q.hasLanes {
			return true
		}
	case q.consumes:
		return true
	case q.produces:
		return false
	case q.library.forbidsAutoCreation:
		// A transactional producer looks up groups too.
		if q.noCreate || len(q.groups) > 0 && (alone || reach.Has(lane.Missed)) {
			return true
		}
	case len(q.groups) > 0 || q.hasLanes:
		return true
	}
	switch {
	case q.bootstrap:
		return false
	case q.library.shownWhileRejoining:
		return q.named && reach.Has(lane.Rejoining) && (alone || !q.produces)
	case q.library.spareConnection && (q.spare || alone && q.ID != q.library.defaultID):
		return true
	}
	return alone && reach.Has(lane.Missed)
}

// NoteCount is CountFor for a Metadata response that is being sent.
func (reg *Registry) NoteCount(q *Requester, t *lane.Table) int32 {
	count, hidden := reg.CountFor(q, t)
	if count > 0 {
		reg.activity.note(lane.Shown, q.Client, t.Topic, time.Now())
		if published, as := q.publishedCount(t); published > 0 {
			reg.activity.note(lane.Shown, as, t.Topic, time.Now())
		}
	}
	if hidden && (q.library.combines || !q.produces) {
		reg.activity.note(lane.Hidden, q.Client, t.Topic, time.Now())
	}
	return count
}

// ShownCounts returns the real partition count of a topic, and the count that the client is shown. ok is false unless that has lanes.
func (cn *Conn) ShownCounts(clientID, topic string) (partitions, shown int32, ok bool) {
	t := cn.registry.catalog.LaneTables().ByName(topic)
	count, _ := cn.registry.CountFor(cn.AdminRequester(clientID), t)
	return cn.registry.catalog.ShownOf(t, count)
}
