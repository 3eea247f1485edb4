package session

import (
	"time"
	"unique"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// ConfirmedFor is how long a log end that was confirmed to a session spares the next request for it.
const ConfirmedFor = 500 * time.Millisecond

// Topic is a topic as a Fetch request names it: by id from version 13 on, and by name before.
type Topic struct {
	Name string
	ID   [16]byte
}

// TopicOf interns a topic. The result shares no memory with name.
func TopicOf(name string, id [16]byte) unique.Handle[Topic] { return unique.Make(Topic{name, id}) }

// Partition is one partition of a session.
type Partition struct {
	Topic   unique.Handle[Topic]
	Request kmsg.FetchRequestTopicPartition // as the client last sent it

	bounds     Bounds    // of the last result that had any
	confirmed  time.Time // when a result last had bounds; zero: the client has none
	hadRecords bool
}

// Bounds are the offsets that a response reports for a partition.
type Bounds struct{ High, LastStable, LogStart int64 }

// Result is the outcome of a fetch for one partition.
type Result struct {
	Bounds       // High is negative if they are not known
	Records bool // there is at least one batch
	// Exception is an error, a preferred read replica or a diverging epoch: something that the client must act on.
	Exception bool
}

// Report notes a result, and returns whether an incremental response lists it: as at a broker, if it has records, an exception, or
// a new high watermark or log start offset. The first result with bounds after an exception is listed too.
func (p *Partition) Report(r Result, now time.Time) (listed bool) {
	p.hadRecords = r.Records
	switch {
	case r.Exception:
		p.confirmed = time.Time{}
		return true
	case r.High < 0:
		return r.Records
	}
	listed = r.Records || p.confirmed.IsZero() || r.High != p.bounds.High || r.LogStart != p.bounds.LogStart
	p.bounds, p.confirmed = r.Bounds, now
	return listed
}

// AtConfirmedEnd reports whether the fetch offset is at a log end that was confirmed within [ConfirmedFor]. committed selects the last
// stable offset.
func (p *Partition) AtConfirmedEnd(committed bool, now time.Time) bool {
	end := p.bounds.High
	if committed {
		end = p.bounds.LastStable
	}
	return !p.confirmed.IsZero() && now.Sub(p.confirmed) < ConfirmedFor && p.Request.FetchOffset == end
}
