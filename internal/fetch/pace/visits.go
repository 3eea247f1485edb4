package pace

import (
	"maps"
	"sync"
)

// A scheduled job may connect, poll once, commit and exit. It would get one record in each run, and never catch up. So if a connection
// ends after no more responses than an opening has, the next one that goes on in its lanes begins with a full response.

// maxVisited bounds the lanes that are remembered.
const maxVisited = 16 << 10

// Lane names a lane.
type Lane struct {
	TopicID [16]byte
	Number  int32
}

// visit follows the first responses of a connection.
type visit struct {
	continues bool           // the last connection to one of its lanes was a job's
	responses int            // with records
	first     map[Lane]int64 // the fetch offsets of the lanes of the first one
}

// Served notes a lane with records, before [Pace.Sent]. limited says that the limit has kept further ones out.
func (p *Pace) Served(l Lane, offset int64, limited bool) {
	if v := &p.visit; v.responses == 0 && (limited || v.continues) {
		if v.first == nil {
			v.first = make(map[Lane]int64)
		}
		v.first[l] = offset
	}
}

// Visits remembers the lanes whose last connection has ended after one poll. The zero value is empty, and any goroutine may use it.
type Visits struct {
	mu    sync.Mutex
	began map[Lane]int64 // the offset at which that connection began
}

// Continue takes a lane of a fetch, and gives a job a full first response. It is called before [Pace.Limit].
func (vs *Visits) Continue(p *Pace, l Lane, offset int64) {
	if p.visit.responses > 0 {
		return
	}
	vs.mu.Lock()
	defer vs.mu.Unlock()
	if began, ok := vs.began[l]; ok && offset > began { // a consumer in a crash loop begins at the same offset
		p.visit.continues, p.opening.measured, p.limit = true, singles, maxRecords
	}
	delete(vs.began, l)
}

// End takes a connection that has closed.
func (vs *Visits) End(p *Pace) {
	if p.visit.first == nil || p.visit.responses > singles {
		return
	}
	vs.mu.Lock()
	defer vs.mu.Unlock()
	if vs.began == nil || len(vs.began) >= maxVisited {
		vs.began = make(map[Lane]int64)
	}
	maps.Copy(vs.began, p.visit.first)
}
