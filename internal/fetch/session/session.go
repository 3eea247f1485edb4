// Package session keeps the fetch sessions (KIP-227) of the fetches that the daemon serves itself.
//
// A session belongs to one client connection and ends with it, so no client can use another's. It holds positions only: permissions
// and the meaning of a topic's name are resolved for each request.
package session

import (
	"math"
	"slices"
	"sync/atomic"
	"unique"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// The daemon's session ids are the highest positive numbers. Negative ones would avoid the brokers' ids entirely, but franz-go takes
	// them for "no session".
	idCount = 1 << 16
	firstID = math.MaxInt32 - idCount + 1

	// partitionBytes is an upper bound of the memory for one partition of a session, without its topic's name.
	partitionBytes = 256
	// maxShare is the inverse of the share of a pool that one session may take.
	maxShare = 8

	versionSessions = 7
	versionTopicIDs = 13
)

// Reserved reports whether a session id is in the daemon's range. A request with such an id must not reach a broker. If a broker
// happens to choose one, its client is told that the session is not found, and opens another.
func Reserved(id int32) bool { return id >= firstID }

// Incremental reports whether a request continues a session, and so lists only the partitions that have changed.
func Incremental(req *kmsg.FetchRequest) bool {
	return req.Version >= versionSessions && req.SessionEpoch != 0 && req.SessionEpoch != -1
}

// Pool bounds the memory of all sessions, and with it their number. It is safe for concurrent use.
type Pool struct {
	limit          int64
	bytes, open    atomic.Int64
	lastID, denied atomic.Uint64
}

// NewPool returns a pool whose sessions take at most limit bytes together.
func NewPool(limit int64) *Pool { return &Pool{limit: limit} }

// Stats describes a pool.
type Stats struct {
	Open   int64  // sessions
	Denied uint64 // sessions that were not opened, or were closed, for lack of memory
}

// Stats returns the pool's current figures.
func (p *Pool) Stats() Stats { return Stats{Open: p.open.Load(), Denied: p.denied.Load()} }

// Session is the partitions that a client fetches. It is for one goroutine.
type Session struct {
	// ID is 0 if the session lasts for one request only, or is closed.
	ID int32
	// Partitions are in the order in which they are served.
	Partitions []*Partition

	pool     *Pool
	epoch    int32 // of the next request
	topicIDs bool
	index    map[key]*Partition
	bytes    int64 // of the current partitions
	reserved int64 // the maximum of bytes so far, since maps and slices do not shrink
	scratch  []*Partition
}

type key struct {
	topic     unique.Handle[Topic]
	partition int32
}

// Open returns the session of a full fetch request. Its ID is 0 unless the client wants a session and the pool has room.
func (p *Pool) Open(req *kmsg.FetchRequest) *Session {
	s := &Session{pool: p, epoch: 1, topicIDs: req.Version >= versionTopicIDs}
	count, bytes := measure(req)
	if req.Version >= versionSessions && req.SessionEpoch == 0 && count > 0 && s.reserve(bytes) {
		s.ID, s.index = firstID+int32(p.lastID.Add(1)%idCount), make(map[key]*Partition, count)
		p.open.Add(1)
		s.add(req)
		return s
	}
	all := make([]Partition, 0, count)
	s.Partitions = make([]*Partition, 0, count)
	for i := range req.Topics {
		t := &req.Topics[i]
		topic := TopicOf(t.Topic, t.TopicID)
		for _, p := range t.Partitions {
			all = append(all, Partition{Topic: topic, Request: p})
			s.Partitions = append(s.Partitions, &all[len(all)-1])
		}
	}
	return s
}

func measure(req *kmsg.FetchRequest) (partitions int, bytes int64) {
	for i := range req.Topics {
		t := &req.Topics[i]
		partitions += len(t.Partitions)
		bytes += int64(len(t.Partitions)) * bytesOf(t.Topic)
	}
	return partitions, bytes
}

func bytesOf(topic string) int64 { return partitionBytes + int64(len(topic)) }

// reserve raises the session's part of the pool to bytes.
func (s *Session) reserve(bytes int64) bool {
	more := bytes - s.reserved
	if more <= 0 {
		return true
	}
	if total := s.pool.bytes.Add(more); total > s.pool.limit || bytes > s.pool.limit/maxShare {
		s.pool.bytes.Add(-more)
		s.pool.denied.Add(1)
		return false
	}
	s.reserved = bytes
	return true
}

// Update applies an incremental request, and returns Kafka's error code for the whole request. s may be nil. A session without
// partitions is closed, as at a broker.
func (s *Session) Update(req *kmsg.FetchRequest) (code int16) {
	switch {
	case s == nil || s.ID == 0 || req.SessionID != s.ID:
		return kerr.FetchSessionIDNotFound.Code
	case req.SessionEpoch != s.epoch:
		return kerr.InvalidFetchSessionEpoch.Code
	case s.topicIDs != (req.Version >= versionTopicIDs):
		return kerr.FetchSessionTopicIDError.Code
	}
	s.epoch++
	if s.epoch < 0 {
		s.epoch = 1
	}
	s.add(req)
	if !s.reserve(s.bytes) {
		s.Close()
		return kerr.FetchSessionIDNotFound.Code
	}
	if s.forget(req.ForgottenTopics); len(s.Partitions) == 0 {
		s.Close()
	}
	return 0
}

func (s *Session) add(req *kmsg.FetchRequest) {
	for i := range req.Topics {
		t := &req.Topics[i]
		topic := TopicOf(t.Topic, t.TopicID)
		for j := range t.Partitions {
			k := key{topic, t.Partitions[j].Partition}
			p := s.index[k]
			if p == nil {
				p = &Partition{Topic: topic}
				s.index[k] = p
				s.Partitions = append(s.Partitions, p)
				s.bytes += bytesOf(t.Topic)
			}
			p.Request = t.Partitions[j]
			p.Request.UnknownTags = kmsg.Tags{} // they point into the request
		}
	}
}

func (s *Session) forget(topics []kmsg.FetchRequestForgottenTopic) {
	for i := range topics {
		t := &topics[i]
		topic := TopicOf(t.Topic, t.TopicID)
		for _, partition := range t.Partitions {
			if k := (key{topic, partition}); s.index[k] != nil {
				delete(s.index, k)
				s.bytes -= bytesOf(t.Topic)
			}
		}
	}
	if len(s.index) < len(s.Partitions) {
		s.Partitions = slices.DeleteFunc(s.Partitions, func(p *Partition) bool { return s.index[key{p.Topic, p.Request.Partition}] == nil })
	}
}

// Find returns a partition of a session that has an ID; nil if there is none.
func (s *Session) Find(topic unique.Handle[Topic], partition int32) *Partition {
	return s.index[key{topic, partition}]
}

// Rotate moves the partitions that had records in the last response to the end, so that a response's size limit starves none.
func (s *Session) Rotate() {
	if s.ID == 0 {
		return
	}
	front := s.Partitions[:0]
	for _, p := range s.Partitions {
		if p.hadRecords {
			p.hadRecords, s.scratch = false, append(s.scratch, p)
		} else {
			front = append(front, p)
		}
	}
	copy(s.Partitions[len(front):], s.scratch)
	clear(s.scratch)
	s.scratch = s.scratch[:0]
}

// Close returns the session's memory to the pool. s may be nil or closed.
func (s *Session) Close() {
	if s == nil || s.ID == 0 {
		return
	}
	s.pool.bytes.Add(-s.reserved)
	s.pool.open.Add(-1)
	*s = Session{}
}
