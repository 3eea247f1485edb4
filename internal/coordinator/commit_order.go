package coordinator

import (
	"hash/maphash"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/protocol"
)

// Turn is the place of a commit among those of its member, on all connections. A client may give up a commit that waits for Kafka, and
// commit further on a new connection. The first commit would undo those if they overtook it. The zero value is no place.
type Turn struct {
	order             *commitOrder
	committer, number uint64
}

// commitOrder has the turns that have not ended. The zero value is empty.
type commitOrder struct {
	mu      sync.Mutex
	lines   map[uint64]turns // by committer
	ended   map[Turn]bool    // before they were due
	waiting map[Turn]chan struct{}
}

type turns struct{ due, next uint64 }

var committerSeed = maphash.MakeSeed()

// Reserve returns the turn of an OffsetCommit that cannot be served at once. The caller passes it in a [Call], or ends it. It does not block.
func (l *Loop) Reserve(group, memberID, clientID string) Turn {
	o, committer := &l.commitOrder, maphash.Comparable(committerSeed, [...]string{group, memberID, clientID})
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.lines == nil {
		o.lines = make(map[uint64]turns)
		o.ended = make(map[Turn]bool)
		o.waiting = make(map[Turn]chan struct{})
	}
	line := o.lines[committer]
	o.lines[committer] = turns{line.due, line.next + 1}
	return Turn{o, committer, line.next}
}

// turnOf gives a TxnOffsetCommit no turn: its verification refuses a stalled copy, which must not hold up the next transaction.
func (l *Loop) turnOf(c *Call) Turn {
	if c.Turn != (Turn{}) {
		return c.Turn
	}
	switch m := c.Msg.(type) {
	case *kmsg.OffsetCommitRequest:
		return l.Reserve(m.Group, m.MemberID, c.ClientID)
	case protocol.FramedCommit:
		return l.Reserve(m.Commit().Group, m.Commit().MemberID, c.ClientID)
	case protocol.FineCommit:
		head, _ := m.Fine()
		return l.Reserve(head.Group, head.MemberID, c.ClientID)
	}
	return Turn{}
}

// await returns when all earlier turns have ended. Their waits for Kafka are bounded.
func (t Turn) await() {
	o := t.order
	if o == nil {
		return
	}
	o.mu.Lock()
	if o.lines[t.committer].due == t.number {
		o.mu.Unlock()
		return
	}
	due := make(chan struct{})
	o.waiting[t] = due
	o.mu.Unlock()
	<-due
}

// End lets later commits pass. It is called once.
func (t Turn) End() {
	o := t.order
	if o == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	line := o.lines[t.committer]
	if line.due != t.number {
		o.ended[t] = true
		return
	}
	next := t
	for next.number++; o.ended[next]; next.number++ {
		delete(o.ended, next)
	}
	if next.number == line.next {
		delete(o.lines, t.committer)
		return
	}
	o.lines[t.committer] = turns{next.number, line.next}
	if due := o.waiting[next]; due != nil {
		delete(o.waiting, next)
		close(due)
	}
}
