package pace

import (
	"encoding/binary"
	"sync/atomic"
	"time"
)

// witnessLife is how long a consumer counts after its last record.
const witnessLife = time.Minute

// Witnesses remembers the topics that have a consumer without an overhead. The members of a group run the same code, so beside such a
// consumer a slow first record is probably that of a slow key. A fetch names no group, and topics may share an entry: such a mistake costs
// one response. The zero value is empty, and any goroutine may use it.
type Witnesses struct {
	until [4096]atomic.Int64 // Unix seconds
}

func (w *Witnesses) entry(topicID [16]byte) *atomic.Int64 {
	return &w.until[int(binary.BigEndian.Uint16(topicID[14:]))%len(w.until)]
}

// Note takes a connection that is being sent records of a topic.
func (w *Witnesses) Note(p *Pace, topicID [16]byte, now time.Time) {
	if !p.opening.running() && p.overhead == 0 {
		w.entry(topicID).Store(now.Add(witnessLife).Unix())
	}
}

// Warn makes a connection that fetches such a topic need two slow records for a presumption. It is called before [Pace.Limit].
func (w *Witnesses) Warn(p *Pace, topicID [16]byte, now time.Time) {
	if p.opening.running() && now.Unix() < w.entry(topicID).Load() {
		p.opening.doubted = true
	}
}
