package serve

import (
	"time"
	"unique"

	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/session"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
)

// A bystander is a reader that is shown lanes because it has the client id and host of a member, and assigns itself every number that it
// sees, as kcat -C does. It gets each record from its real partition, so it must find the lanes empty.
//
// For example, kcat reads the numbers 0 to 127 of a topic with one partition, of which 100 and 101 are lanes. Its fetch names partition 0
// beside lanes of that partition, and blanks both below and above the first lane number. No member does either, so that is proof. With
// several brokers, partition 0 may be read on another connection and at another daemon, but each connection has its share of the blanks.
// Those of one side alone are only a suspicion: to a daemon that lags, a member's new partition or new lane looks like a blank too.
//
// The invariants are:
//
//   - Only a fetch that has the proof in itself is moved past records. It is taken to the log end, which ListOffsets gives as a lane's end.
//   - Under suspicion a lane has no records, and its position stays. That covers a reader that adds its numbers one by one, or drops each
//     blank at its end.
//   - A suspicion holds the lanes of a connection back for suspicionLasts, once before its first proof and once after it. So it starves no
//     member, not even one that has read the whole topic before it joined, or that shares its connection with a bystander.

const (
	suspicionLasts = 10 * time.Second
	// endAge is how old the log end may be to which a bystander's lanes are taken.
	endAge = 500 * time.Millisecond
	// maxSuspicions bounds the topics for which a connection remembers one.
	maxSuspicions = 1024
)

// suspicion is what a connection has shown of a bystander of one topic.
type suspicion struct {
	blank  int32     // the last one that it has fetched
	proved bool      // one of its fetches has had proof
	since  time.Time // the first fetch of a lane without proof, after the first proof if there was one; zero: none
}

// oddNumbers has the numbers of a topic in one fetch that give a bystander away.
type oddNumbers struct {
	lowBlank, highBlank bool           // below the first lane number, and from there on
	wholes              map[int32]bool // the real partitions; nil: none
}

// findOddNumbers fills in [fetchTopic.odd], and begins a suspicion for each topic with a blank. One ends when its blank is none any more.
func (f *cachedFetch) findOddNumbers() {
	for _, p := range f.session.Partitions {
		t, number := f.topics[p.Topic], p.Request.Partition
		if _, isLane := t.lanes.Lane(number); t.lanes == nil || isLane {
			continue
		}
		switch kind := f.conn.resolve(t.numbering, number).Kind; {
		case kind == Real:
			if t.odd.wholes == nil {
				t.odd.wholes = make(map[int32]bool)
			}
			t.odd.wholes[number] = true
		case kind != Blank:
		default:
			t.odd.lowBlank = t.odd.lowBlank || number < t.lanes.First
			t.odd.highBlank = t.odd.highBlank || number >= t.lanes.First
			f.conn.suspect(p.Topic).blank = number
		}
		f.topics[p.Topic] = t
	}
	for topic, s := range f.conn.suspicions {
		if t, fetched := f.topics[topic]; fetched && !s.proved && f.conn.resolve(t.numbering, s.blank).Kind != Blank {
			delete(f.conn.suspicions, topic) // the daemon has only lagged
		}
	}
}

// suspect returns the suspicion of a topic, and begins one if needed.
func (c *Conn) suspect(topic unique.Handle[session.Topic]) *suspicion {
	s := c.suspicions[topic]
	if s == nil {
		if c.suspicions == nil || len(c.suspicions) == maxSuspicions {
			c.suspicions = make(map[unique.Handle[session.Topic]]*suspicion)
		}
		s = new(suspicion)
		c.suspicions[topic] = s
	}
	return s
}

// hideLane turns a lane into a blank if the fetch is a bystander's, or may be. It reports whether that is proved.
func (f *cachedFetch) hideLane(topic unique.Handle[session.Topic], odd oddNumbers, target *Target) (proved bool) {
	if target.Kind != Lane {
		return false
	}
	if odd.wholes[target.Partition] || odd.lowBlank && odd.highBlank {
		if s := f.conn.suspect(topic); !s.proved {
			*s = suspicion{proved: true}
		}
		target.Kind = Blank
		return true
	}
	if s := f.conn.suspicions[topic]; s != nil {
		if s.since.IsZero() {
			s.since = f.arrived
		}
		if f.arrived.Sub(s.since) < suspicionLasts {
			target.Kind = Blank
		}
	}
	return false
}

// requestEnds has the ends of the logs looked up that [cachedFetch.passLane] needs. It does not wait, since a later fetch will do too.
func (f *cachedFetch) requestEnds() {
	var calls []watch.Call
	logs, need := f.cfg.Cache.Watch(), watch.Need{Since: f.arrived.Add(-endAge)}
	for i := range f.cached {
		if log := f.cached[i].passed; log != nil && !logs.Last(*log).Requested.After(need.Since) {
			calls = append(calls, watch.Call{Log: *log, Need: need, Done: func(watch.Bounds) {}})
		}
	}
	if calls != nil {
		logs.Request(calls...)
	}
}

// passLane takes a bystander's position in a lane to the end of the log, for which it may be waiting. A client without markers needs none:
// it goes by the high watermark of a blank.
func (f *cachedFetch) passLane(p *cache.Part, c *cachedPartition) {
	if c.passed == nil {
		return
	}
	marker, _ := f.conn.client.Format(f.req.Version)
	if bounds, known := f.cfg.Cache.Watch().Known(*c.passed); known && bounds.High > p.High && marker != cache.NoMarker {
		batch := marker.Append(nil, bounds.High-1, -1)
		p.Records, p.Size = [][]byte{batch}, len(batch)
		p.High, p.LastStable = bounds.High, bounds.High
	}
}
