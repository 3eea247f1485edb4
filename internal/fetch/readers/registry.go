// Package readers finds out how the members of a group fetch: with which isolation level and version, from which offsets, and whether
// they may.
//
// Fetch names no group. So each gateway notes requests by client id and host in a [Registry], and the leader's [Tracker] matches the
// notes of all daemons with the members' assignments. Nothing is stored: after a restart, clients fetch again.
package readers

import (
	"crypto/sha256"
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// A registry and each of its connections hold at most so many notes, of about 150 bytes each. Further fetches stay unknown.
	maxNotes     = 512 << 10
	maxConnNotes = 32 << 10
	// topicNotes is the memory of a topic on a connection, in notes.
	topicNotes = 10
	// maxFetches bounds the fetches of one call of [Registry.Report], so that they fit into a message between daemons.
	maxFetches = 6000
)

// Client is the hash of a client id and a host. Daemons exchange it, so the function must not change.
type Client uint64

// ClientOf takes a host in Kafka's form.
func ClientOf(id, host string) Client {
	sum := sha256.Sum256([]byte(host + "\x00" + id))
	return Client(binary.BigEndian.Uint64(sum[:]))
}

// Query asks how a client fetches a topic or view. Daemons exchange it as JSON.
type Query struct {
	Client  Client   `json:"client"`
	Topic   string   `json:"topic"`
	ID      [16]byte `json:"id"`
	Numbers []int32  `json:"numbers,omitempty"` // the partitions and lanes whose fetches are wanted
}

// Report answers a [Query] for the connections that are open. Daemons exchange it as JSON.
type Report struct {
	// The isolation levels in use, in any partition.
	Committed   bool    `json:"committed,omitempty"`
	Uncommitted bool    `json:"uncommitted,omitempty"`
	Fetches     []Fetch `json:"fetches,omitempty"`
}

// Add adds the report of other connections or numbers.
func (r *Report) Add(o Report) {
	r.Committed = r.Committed || o.Committed
	r.Uncommitted = r.Uncommitted || o.Uncommitted
	r.Fetches = append(r.Fetches, o.Fetches...)
}

// Fetch describes the requests of one connection for one partition or lane. It has durations, since the daemons' clocks may differ.
type Fetch struct {
	Number int32         `json:"number"`
	Lowest int64         `json:"lowest"` // of the fetch offsets
	Last   int64         `json:"last"`
	Age    time.Duration `json:"age"`  // of the first request
	Idle   time.Duration `json:"idle"` // since the last
}

// Registry has the notes of one gateway. The zero value is empty. It is safe for concurrent use.
type Registry struct {
	notes    atomic.Int64
	access   accessNotes
	listings listings
	users    users

	mu     sync.Mutex                          // never taken before a connection's
	topics map[string]map[*topicFetch]struct{} // by appendKey

	histories map[string]*history // by historyKey
	kept      int                 // their size, in notes
	expired   time.Time           // when old ones were last removed
	covered   time.Time           // see CoverFrom
	ticked    time.Time
	frozen    freeze // the latest
}

// appendKey encodes a client, an isolation level, and a topic's name or id, for lookups that allocate nothing.
func appendKey(b []byte, client Client, committed, byID bool, topic []byte) []byte {
	flags := byte(0)
	if committed {
		flags |= 1
	}
	if byID {
		flags |= 2
	}
	return append(append(binary.BigEndian.AppendUint64(b, uint64(client)), flags), topic...)
}

func (r *Registry) add(key string, t *topicFetch) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.topics == nil {
		r.topics = make(map[string]map[*topicFetch]struct{})
	}
	if r.topics[key] == nil {
		r.topics[key] = make(map[*topicFetch]struct{})
	}
	r.topics[key][t] = struct{}{}
	r.openHistory(t)
}

func (r *Registry) remove(key string, t *topicFetch) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closeHistory(t)
	delete(r.topics[key], t)
	if len(r.topics[key]) == 0 {
		delete(r.topics, key)
	}
}

func (r *Registry) find(q *Query, committed bool) (found []*topicFetch) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var key [64]byte
	for t := range r.topics[string(appendKey(key[:0], q.Client, committed, false, []byte(q.Topic)))] {
		found = append(found, t)
	}
	for t := range r.topics[string(appendKey(key[:0], q.Client, committed, true, q.ID[:]))] {
		found = append(found, t)
	}
	return found
}

// Report answers queries, in their order. A report lists all its fetches, or none if there are too many.
func (r *Registry) Report(queries []Query, now time.Time) []Report {
	reports, room := make([]Report, len(queries)), maxFetches
	for i := range queries {
		committed, uncommitted := r.find(&queries[i], true), r.find(&queries[i], false)
		reports[i] = Report{Committed: len(committed) > 0, Uncommitted: len(uncommitted) > 0}
		var fetches []Fetch
		for _, t := range append(committed, uncommitted...) {
			if len(fetches) <= room {
				fetches = t.appendFetches(fetches, queries[i].Numbers, now)
			}
		}
		if len(fetches) <= room {
			reports[i].Fetches = fetches
			room -= len(fetches)
		}
	}
	return reports
}

// InBatches answers any number of queries by calls of report that each fit into a message between daemons. It returns nil if one of
// them does.
func InBatches(queries []Query, report func([]Query) []Report) []Report {
	const maxSize = 500 // queries and numbers
	all := make([]Report, len(queries))
	for next, sent := 0, 0; next < len(queries); { // sent counts the numbers of queries[next]
		var batch []Query
		first := next
		for size := 0; size < maxSize && next < len(queries); {
			q := queries[next]
			q.Numbers = q.Numbers[sent:min(len(q.Numbers), sent+maxSize-size)]
			batch = append(batch, q)
			size += 1 + len(q.Numbers)
			sent += len(q.Numbers)
			if sent == len(queries[next].Numbers) {
				next, sent = next+1, 0
			}
		}
		reports := report(batch)
		if len(reports) != len(batch) {
			return nil
		}
		for i, r := range reports {
			all[first+i].Add(r)
		}
	}
	return all
}
