package serve

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/session"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/internal/streams/fence"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/keyrange"
)

// countFreshFor is the age of a topic's partition count up to which it decides whether a number is blank or a new partition.
const countFreshFor = 250 * time.Millisecond

// Kind is the kind of partition that a number in a request stands for.
type Kind uint8

const (
	// Real is left to the broker: a real partition, a number that no client was shown, or one of a deleted topic.
	Real Kind = iota
	// Virtual is any number of a view.
	Virtual
	// Lane is a key range of a real partition.
	Lane
	// Blank is a number of a lane table without a lane. Its real partition serves only for the check of the client's ACLs.
	Blank
	// Scaled is any number of an input, for a client of its scaled application. It is a virtual partition with marked leader epochs.
	Scaled
	// Withheld may be a lane that this daemon does not know; see [lane.Doubt]. It has no real partition.
	Withheld
)

// Target is the meaning of a partition number.
type Target struct {
	Kind Kind
	// Bucket has the real partition: -1 for a number that a view does not have. That of a Real target is named as in the request.
	fetch.Bucket

	marking scale.Marking  // of a scaled input
	slots   keyrange.Range // of a lane
	order   order.Rule     // likewise
	shownAs int32          // the real partition whose leader and replicas Metadata shows for the number
}

// Numbered reports whether the partition is a number of a lane table, and so has no leader epoch.
func (t *Target) Numbered() bool { return t.Kind == Lane || t.Kind == Blank }

// Resolver resolves the partitions of one request, by one state of the views and lane tables.
type Resolver struct {
	conn   *Conn
	views  *view.Image
	tables *lane.Tables
	doubt  *lane.Doubt
	Scope  fence.Client
}

// Resolver returns a resolver for a request that has just arrived.
func (c *Conn) Resolver(clientID string) Resolver {
	cfg := &c.service.cfg
	return Resolver{conn: c, doubt: cfg.Doubt(), views: cfg.Metadata.Views(), tables: cfg.LaneTables(), Scope: cfg.Scope(clientID)}
}

// Resolve returns the meaning of a partition number. It may wait for the topic's metadata.
func (r Resolver) Resolve(topic string, number int32) Target {
	return r.conn.resolve(r.topic(session.Topic{Name: topic}), number)
}

// numbering gives the partition numbers of a topic their meaning. At most one of view and lanes is set.
type numbering struct {
	requested session.Topic
	view      *view.View
	lanes     *lane.Table
	doubt     *lane.Doubt
	marking   scale.Marking
	scaled    bool // view is that of a scaled application
}

func (r Resolver) topic(t session.Topic) numbering {
	if v := r.Scope.View(t.Name, t.ID); v != nil {
		return numbering{requested: t, view: v, scaled: true, marking: r.Scope.App.Marking(v.Topic)}
	}
	n := numbering{requested: t, doubt: r.doubt}
	if t.Name == "" {
		n.view, n.lanes = r.views.WithID(t.ID), r.tables.ByID(t.ID)
	} else {
		n.view, n.lanes = r.views.Named(t.Name), r.tables.ByName(t.Name)
	}
	if n.view != nil {
		n.lanes = nil
	}
	return n
}

func (c *Conn) resolve(n numbering, number int32) Target {
	if v := n.view; v != nil {
		bucket := whole(v.Topic, v.TopicID, -1)
		if v.Has(number) {
			bucket = v.Bucket(number)
		}
		kind := Virtual
		if n.scaled {
			kind = Scaled
		}
		return Target{Kind: kind, Bucket: bucket, marking: n.marking, shownAs: bucket.Partition}
	}
	if t := n.lanes; t != nil && number >= t.Partitions {
		inKafka, exists := c.partitionsInKafka(t, number)
		if partitions := t.Real(inKafka); exists && 0 < partitions && partitions <= number && number < t.Limit(inKafka) {
			shownAs := number % partitions
			if l, ok := t.Served(number, inKafka); ok {
				return Target{Kind: Lane, Bucket: whole(t.Topic, t.ID, l.Partition), slots: l.Range, order: t.OrderOf(number), shownAs: shownAs}
			}
			return Target{Kind: Blank, Bucket: whole(t.Topic, t.ID, shownAs), shownAs: shownAs}
		}
	}
	if n.doubt.Covers(n.requested.Name, n.requested.ID, n.lanes, number) {
		return Target{Kind: Withheld, Bucket: whole(n.requested.Name, n.requested.ID, -1), shownAs: -1}
	}
	return Target{Kind: Real, Bucket: whole(n.requested.Name, n.requested.ID, number), shownAs: number}
}

func whole(topic string, id [16]byte, partition int32) fetch.Bucket {
	return fetch.Bucket{Topic: topic, TopicID: id, Partition: partition}
}

// partitionsInKafka returns the partition count of a table's topic, fresh enough to decide on a number.
func (c *Conn) partitionsInKafka(t *lane.Table, number int32) (count int32, exists bool) {
	metadata := c.service.cfg.Metadata
	id, count, known := metadata.LookupName(t.Topic)
	mayBeStale := id != t.ID || count <= number && number < t.First
	if (!known || mayBeStale && !metadata.FreshName(t.Topic, countFreshFor)) && time.Since(c.refreshFailed) >= metadataWait {
		ctx, cancel := context.WithTimeout(c.service.ctx, metadataWait)
		defer cancel()
		err := metadata.RefreshTopics(ctx, []string{t.Topic}, nil)
		id, count, known = metadata.LookupName(t.Topic)
		if err != nil || !known {
			c.refreshFailed = time.Now()
		}
	}
	return count, known && id == t.ID
}
