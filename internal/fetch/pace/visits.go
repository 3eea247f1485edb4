package pace

import "sync"

// A scheduled job may connect, poll once, commit and exit. It would get one record in each run, and never catch up.

const (
	// briefResponses is the most responses with records that such a job takes: one for its poll, and one that it prefetches.
	briefResponses = 2
	// evidentVisits is the number of brief visits in a row that show a job. A single one may be that of a member that was stopped.
	evidentVisits = 2
	// maxVisited bounds the lanes that are remembered.
	maxVisited = 16 << 10
)

// Lane names a lane.
type Lane struct {
	TopicID [16]byte
	Number  int32
}

// Visit follows the first responses of a connection. The zero value is that of a new one. It is for one goroutine.
type Visit struct {
	earlier   int            // brief visits in a row that it continues
	responses int            // with records
	first     map[Lane]int64 // the fetch offsets of the lanes of the first one
}

// Served notes a lane with records, before [Visit.Sent]. limited says that the limit has kept further ones out.
func (v *Visit) Served(l Lane, offset int64, limited bool) {
	if v.responses > 0 || !limited && v.earlier < evidentVisits {
		return
	}
	if v.first == nil {
		v.first = make(map[Lane]int64)
	}
	v.first[l] = offset
}

// IsJob reports whether the next response is the only one of a job's run.
func (v *Visit) IsJob() bool { return v.responses == 0 && v.earlier >= evidentVisits }

// Sent notes a response with so many records.
func (v *Visit) Sent(records int) {
	if records > 0 {
		v.responses++
	}
}

// Visits remembers the lanes whose last connection has ended after one poll. The zero value is empty, and any goroutine may use it.
type Visits struct {
	mu   sync.Mutex
	last map[Lane]briefVisit
}

type briefVisit struct {
	offset int64 // at which it began
	inRow  int
}

// Continue takes a lane of a fetch, and gives a job a full first response. It is called before [Pace.Limit].
func (vs *Visits) Continue(v *Visit, p *Pace, l Lane, offset int64) {
	if v.responses > 0 {
		return
	}
	vs.mu.Lock()
	last := vs.last[l]
	delete(vs.last, l)
	vs.mu.Unlock()
	if offset > last.offset { // a consumer in a crash loop begins at the same offset
		v.earlier = max(v.earlier, last.inRow)
	}
	if v.IsJob() {
		p.opening, p.limit = opening{measured: singles}, maxRecords
	}
}

// End takes a connection that has closed.
func (vs *Visits) End(v *Visit) {
	if v.first == nil || v.responses > briefResponses {
		return
	}
	vs.mu.Lock()
	defer vs.mu.Unlock()
	if vs.last == nil || len(vs.last) >= maxVisited {
		vs.last = make(map[Lane]briefVisit)
	}
	for l, offset := range v.first {
		vs.last[l] = briefVisit{offset, v.earlier + 1}
	}
}
