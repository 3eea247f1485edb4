package readers

import (
	"sync"
	"time"
)

// maxTopicName is Kafka's limit.
const maxTopicName = 249

// Conn notes the fetches of one connection. One goroutine calls its methods.
type Conn struct {
	// UnknownLibrary is for [Run.UnknownLibrary]. The caller sets it before [Conn.Note].
	UnknownLibrary bool

	registry *Registry
	clientID string // of the last request
	client   Client // 0: there was none
	key      []byte // scratch
	topics   map[string]*topicFetch
	notes    int64 // its share of the registry's

	mu sync.Mutex // also guards the partitions of its topics
	// session counts the full requests. An incremental one also fetches the partitions that were named since the last of them (KIP-227).
	session   uint64
	sessionID int32 // 0: no incremental request has followed
	last      time.Time
	missed    bool // a request or a part of one was not noted
}

// topicFetch is a topic that one client id fetches with one isolation level on one connection.
type topicFetch struct {
	conn       *Conn
	partitions map[int32]*partitionFetch
	client     Client
	version    int16 // of the first request
	committed  bool
	unknown    bool // see [Run.UnknownLibrary]
	historyKey string
}

type partitionFetch struct {
	first, resumed, lowest, last int64 // fetch offsets; see [Run]
	began, resumedAt, named      time.Time
	session                      uint64        // in which it was last named; 0: it has left that one
	served                       int64         // see [Conn.Served]
	overhead                     time.Duration // likewise
	servedAt, rewoundAt          time.Time
	movedAt                      time.Time // when last has changed
}

// Open returns the notes of a new connection. The caller closes them.
func (r *Registry) Open() *Conn { return &Conn{registry: r, session: 1} }

// Close forgets the connection, except for its part in the [history].
func (c *Conn) Close() {
	for key, t := range c.topics {
		c.registry.remove(key, t)
	}
	c.registry.notes.Add(-c.notes)
	c.topics, c.notes = nil, 0
}

// Note takes the body of a Fetch request, as far as it is well-formed. It allocates only for partitions that are new on the connection.
func (c *Conn) Note(clientID, host string, version int16, body []byte, now time.Time) {
	req := newRequest(version, body)
	if !req.Ok() {
		return
	}
	if c.client == 0 || clientID != c.clientID {
		c.clientID, c.client = clientID, ClientOf(clientID, host)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	// A very large full request passes unseen.
	unseen := req.sessionID != 0 && c.sessionID != 0 && c.sessionID != req.sessionID
	c.missed = c.missed || unseen || req.sessionID != 0 && c.last.IsZero()
	if req.sessionID == 0 || unseen {
		c.session++
	}
	c.sessionID, c.last = req.sessionID, now
	c.noteFetched(&req)
	if req.sessionID != 0 {
		c.noteForgotten(&req)
	}
}

// Served notes that the response to the last request has records of a lane, up to an offset. The topic is named as in the request: by
// its name, or else by its id. overhead is for [Run.Overhead]. c may be nil.
func (c *Conn) Served(topic string, id [16]byte, committed bool, number int32, upTo int64, overhead time.Duration, now time.Time) {
	if c == nil {
		return
	}
	if topic == "" {
		c.key = appendKey(c.key[:0], c.client, committed, true, id[:])
	} else {
		c.key = append(appendKey(c.key[:0], c.client, committed, false, nil), topic...)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if t := c.topics[string(c.key)]; t != nil && t.partitions[number] != nil {
		p := t.partitions[number]
		p.served, p.servedAt = upTo, now
		p.overhead = overhead
	}
}

func (c *Conn) noteFetched(req *request) {
	for topics := req.length(); topics > 0 && req.Ok(); topics-- {
		t := c.nextTopic(req)
		for partitions := req.length(); partitions > 0 && req.Ok(); partitions-- {
			if number, offset := req.partition(); t != nil && req.Ok() && offset >= 0 {
				t.note(number, offset)
			}
		}
		req.skipTags()
	}
}

func (c *Conn) noteForgotten(req *request) {
	for topics := req.length(); topics > 0 && req.Ok(); topics-- {
		t := c.nextTopic(req)
		for partitions := req.length(); partitions > 0 && req.Ok(); partitions-- {
			if number := req.Int32(); t != nil && t.partitions[number] != nil {
				t.partitions[number].session = 0
			}
		}
		req.skipTags()
	}
}

// nextTopic reads a topic's name or id, and returns its notes; nil if it gets none.
func (c *Conn) nextTopic(req *request) *topicFetch {
	topic, byID := req.topic()
	if !req.Ok() || len(topic) > maxTopicName {
		return nil
	}
	c.key = appendKey(c.key[:0], c.client, req.committed, byID, topic)
	if t := c.topics[string(c.key)]; t != nil || !c.reserve(topicNotes) {
		return t
	}
	if c.topics == nil {
		c.topics = make(map[string]*topicFetch)
	}
	key, t := string(c.key), &topicFetch{conn: c, partitions: make(map[int32]*partitionFetch)}
	t.client, t.version = c.client, req.version
	t.committed, t.unknown = req.committed, c.UnknownLibrary
	t.historyKey = historyKey(ClientOf(c.clientID, ""), byID, topic)
	c.topics[key] = t
	c.registry.add(key, t)
	return t
}

func (c *Conn) reserve(notes int64) bool {
	if c.notes+notes > maxConnNotes || c.registry.notes.Load()+notes > maxNotes {
		c.missed = true
		c.registry.CoverFrom(c.last)
		return false
	}
	c.notes += notes
	c.registry.notes.Add(notes)
	return true
}

func (t *topicFetch) note(number int32, offset int64) {
	c, p := t.conn, t.partitions[number]
	if p == nil {
		if !c.reserve(1) {
			return
		}
		p = &partitionFetch{first: offset, lowest: offset, began: c.last, movedAt: c.last}
		t.partitions[number] = p
	}
	if offset < p.last || p.session != c.session && c.last.Sub(p.named) >= resumeAfter {
		p.resumed, p.resumedAt = offset, c.last
	}
	if offset < p.last {
		p.rewoundAt = c.last
	}
	if offset != p.last {
		p.movedAt = c.last
	}
	p.lowest, p.last = min(p.lowest, offset), offset
	p.named, p.session = c.last, c.session
}

func (t *topicFetch) appendFetches(fetches []Fetch, numbers []int32, now time.Time) []Fetch {
	t.conn.mu.Lock()
	defer t.conn.mu.Unlock()
	for _, number := range numbers {
		p := t.partitions[number]
		if p == nil {
			continue
		}
		fetches = append(fetches, Fetch{Number: number, Lowest: p.lowest, Last: p.last, Age: now.Sub(p.began), Idle: now.Sub(t.lastFetch(p))})
	}
	return fetches
}

func (t *topicFetch) lastFetch(p *partitionFetch) time.Time {
	if p.session == t.conn.session {
		return t.conn.last
	}
	return p.named
}
