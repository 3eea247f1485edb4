package clients

import (
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// An application may send a record of lane 101 to partition 101 of a dead-letter topic. That topic is therefore shown with blank numbers to
// every client beside the members that may be a producer. Only Java's producer looks again for a partition that it does not know. All others
// fail at once, for as long as they keep their copy of the topic's metadata. So the registry remembers each copy that it has handed out, also
// while no topic has lanes, and the leader gives out no lane whose number one of them lacks.

const (
	// usualCopyAge is the default of metadata.max.age.ms, which is assumed for a library that states no other.
	usualCopyAge = 5 * time.Minute
	// reconnectTime is how long a producer may take to replace its copy after its connections were closed. kafka-go replaces it that often
	// in any case.
	reconnectTime = 6 * time.Second
	// The limits keep the copies below about 20 MiB. A producer beyond them is not waited for.
	maxCopies     = 1 << 15
	maxCopiedName = 255
)

// The client ids that Java, Spring Boot and the Python libraries give to producers and to consumers.
var (
	producerID = regexp.MustCompile(`(^|-)producer-\d+$`)
	consumerID = regexp.MustCompile(`^consumer-.+-|-consumer$|^(kafka-python|aiokafka)-\d`)
)

// mayPublish reports whether a Metadata request may come from a producer of dead letters. A consumer that cannot be told from one counts too,
// on all its connections: a count that changes would make its group rebalance. The daemon keeps the blanks out of that group's assignment.
func (q *Requester) mayPublish() bool {
	switch l := q.publisher; {
	case !q.named && !l.readsAllTopics:
		return false
	case producerID.MatchString(q.ID):
		return true
	case consumerID.MatchString(q.ID), strings.HasPrefix(q.ID, kafka.SoftwareName): // the daemon's commands would take blanks for partitions
		return false
	case l.forbidsAutoCreation, l.awaitsPartitions: // its producers allow the creation of topics
		return !q.noCreate
	}
	return true
}

// publisherOf returns the library of a client as far as it concerns dead letters. kafka-python names itself on its first connection only.
func publisherOf(l *Library, clientID string) *Library {
	if l.names != nil {
		return l
	}
	if byPrefix := find(func(l *Library) bool { return l.hasPrefix(clientID) }); byPrefix != nil {
		return byPrefix
	}
	return l
}

// publishedCount returns the [lane.ScopedClient.Count] that a request is shown as that of a producer, and the scoped client that has it.
func (q *Requester) publishedCount(t *lane.Table) (count int32, as lane.Client) {
	if !q.publishes || t == nil {
		return 0, lane.Client{}
	}
	candidates := []lane.Client{lane.AnyProducersAt(q.Host)}
	if q.publisher.awaitsPartitions || producerID.MatchString(q.ID) {
		candidates = append(candidates, lane.ProducersAt(q.Host))
	}
	if q.publisher.copiesAtStart {
		candidates = append(candidates, lane.ProducersNamed(q.ID))
	}
	for _, c := range candidates {
		if t.CountOf(c) > count {
			count, as = t.CountOf(c), c
		}
	}
	return count, as
}

// copies has the copies of metadata that producers may still use. Any goroutine may use it.
type copies struct {
	mu      sync.Mutex
	all     map[copyKey][]metadataCopy // no list is empty
	size    int
	sweptAt time.Time
}

type copyKey struct {
	lane.Client
	topic string // anyTopic: the request was for all topics
}

// metadataCopy stands for the responses with equal counts.
type metadataCopy struct {
	counts     map[string]int32 // by topic; none has 0
	until      time.Time
	reconnects bool  // see [Library.refreshesAtClose]
	conn       *Conn // the copy ends with it; nil: with none
}

func (c *metadataCopy) ended(now time.Time) bool {
	return !now.Before(c.until) || c.conn != nil && c.conn.closed.Load()
}

// noteCopies remembers the response that a possible producer is about to get.
func (cn *Conn) noteCopies(q *Requester, req *kmsg.MetadataRequest) {
	l, reg, now := q.publisher, cn.registry, time.Now()
	if !q.publishes || l.awaitsPartitions || len(q.ID) > maxCopiedName || len(req.Topics) == 0 && req.Topics != nil && req.Version > 0 {
		return
	}
	cn.notePublisher(l, q.Client)
	given := metadataCopy{until: now.Add(max(l.copyAge, usualCopyAge)), reconnects: l.refreshesAtClose}
	if l.keepsConnection {
		given.conn = cn
	}
	tables := reg.catalog.LaneTables()
	note := func(topic string, shown ...*lane.Table) {
		given.counts = nil
		for _, t := range shown {
			if count, _ := reg.CountFor(q, t); count > 0 {
				if given.counts == nil {
					given.counts = make(map[string]int32)
				}
				given.counts[t.Topic] = count
			}
		}
		reg.copies.add(copyKey{q.Client, topic}, given, now)
	}
	if !q.named {
		note(anyTopic, slices.Collect(tables.All)...)
	}
	for _, t := range req.Topics {
		if t.Topic != nil && *t.Topic != anyTopic && len(*t.Topic) <= maxCopiedName {
			note(*t.Topic, tables.ByName(*t.Topic))
		}
	}
}

func (cs *copies) add(key copyKey, given metadataCopy, now time.Time) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	list := cs.all[key]
	for i := range list {
		if c := &list[i]; c.conn == given.conn && c.reconnects == given.reconnects && maps.Equal(c.counts, given.counts) {
			if given.until.After(c.until) {
				c.until = given.until
			}
			return
		}
	}
	if now.Sub(cs.sweptAt) >= ProducerRenewal {
		cs.sweep(now)
	}
	if cs.size < maxCopies {
		key.ID, key.topic = strings.Clone(key.ID), strings.Clone(key.topic)
		cs.all[key] = append(cs.all[key], given)
		cs.size++
	}
}

// sweep drops the copies that have ended. The caller holds mu.
func (cs *copies) sweep(now time.Time) {
	cs.sweptAt, cs.size = now, 0
	for key, list := range cs.all {
		if list = slices.DeleteFunc(list, func(c metadataCopy) bool { return c.ended(now) }); len(list) == 0 {
			delete(cs.all, key)
		} else {
			cs.all[key] = list
			cs.size += len(list)
		}
	}
}

// StaleProducers returns the copies of a dead-letter topic's metadata that have fewer numbers than its table now shows their clients.
// reconnected has the clients whose connections are being closed, so that their copies end soon.
func (reg *Registry) StaleProducers(t *lane.Table, reconnected []lane.Client) (stale []lane.StaleProducer) {
	cs, now := &reg.copies, time.Now()
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for key, list := range cs.all {
		if key.topic != t.Topic && key.topic != anyTopic {
			continue
		}
		for i := range list {
			c := &list[i]
			if c.ended(now) || c.counts[t.Topic] >= t.CountOf(lane.AnyProducersAt(key.Host)) {
				continue
			}
			if c.reconnects && c.until.Sub(now) > reconnectTime && slices.Contains(reconnected, key.Client) {
				c.until = now.Add(reconnectTime)
			}
			left := c.until.Sub(now)
			stale = append(stale, lane.StaleProducer{Client: key.Client, Count: c.counts[t.Topic], For: left, Reconnects: c.reconnects && left > reconnectTime})
		}
	}
	return stale
}

// notePublisher marks the connection as one whose end makes a producer read Metadata.
func (cn *Conn) notePublisher(l *Library, c lane.Client) {
	if l.refreshesAtClose && !cn.role.consumes && cn.publisher.Load() == nil {
		cn.publisher.Store(&lane.Client{ID: strings.Clone(c.ID), Host: c.Host})
	}
}

// RefreshesAtClose reports whether the connection is that of one of some producers, which reads Metadata when it loses it. Any goroutine may
// call it.
func (cn *Conn) RefreshesAtClose(producers []lane.Client) bool {
	c := cn.publisher.Load()
	return c != nil && slices.Contains(producers, *c)
}

// Close notes that the connection has ended.
func (cn *Conn) Close() { cn.closed.Store(true) }
