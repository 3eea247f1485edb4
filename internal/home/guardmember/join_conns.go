package guardmember

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/kafka"
)

// A broker serves a connection's requests in turn, and holds the first JoinGroup of an empty group for its initial rebalance delay. So each
// classic join borrows a connection, and the number of connections follows the number of joins that wait:
//
//   - A connection that has been dialed or given back goes to the first join that waits for its broker. If none waits, it is closed.
//   - The connections stay within the daemon's files and the brokers' limits, and the brokers that have waiting joins get equal shares.
//   - Joins that will not be delayed go first, and some connections are kept for them: a group's members may be pausing.
//   - A failed dial fails the waiting joins only if the broker has no connection left that they could get.

const (
	// maxJoins bounds the connections at all brokers together. With Kafka's default delay, they guard 300 groups a second.
	maxJoins = 1024
	// brokerShare is the part of a broker's limit that joins may use. The daemon's clients need the rest.
	brokerShare = 4
	// maxDials bounds the handshakes in progress at one broker. It is below Kafka's default socket.listen.backlog.size, and spreads the
	// work of TLS and SCRAM on the broker's network threads.
	maxDials = 32
	// dialPause follows a failed dial. The broker may have reached a limit that it does not tell.
	dialPause = time.Second
	// promptShare is the part of each limit that delayed joins leave free.
	promptShare = 8
)

// joinKind says how long a join is expected to keep its connection.
type joinKind int

const (
	prompt  joinKind = iota // Kafka's group has members
	delayed                 // it is empty
	joinKinds
)

// joinConns lends connections to classic joins. It is safe for concurrent use.
type joinConns struct {
	directory *kafka.Directory
	limit     int // for all brokers
	ctx       context.Context
	cancel    context.CancelFunc
	dials     sync.WaitGroup

	mu      sync.Mutex
	open    int                    // dialing or lent
	brokers map[string]*joinBroker // by address; only those with connections or waiting joins
}

type joinBroker struct {
	addr    string
	open    int // dialing or lent
	dialing int
	window  int // the most dials at once: 0 for a dialPause, then 1, and one more after each success
	waiting [joinKinds][]chan loan
}

// loan is a connection, or why there is none.
type loan struct {
	*kafka.BareConn
	broker *joinBroker
	dialed time.Time
	err    error
}

func newJoinConns(d *kafka.Directory, limit int) *joinConns {
	ctx, cancel := context.WithCancel(context.Background())
	return &joinConns{directory: d, limit: limit, ctx: ctx, cancel: cancel, brokers: make(map[string]*joinBroker)}
}

// close fails the joins that wait. The others close their connections when they end.
func (j *joinConns) close() {
	j.mu.Lock()
	j.cancel()
	for _, b := range j.brokers {
		b.failAll(kgo.ErrClientClosed)
	}
	j.mu.Unlock()
	j.dials.Wait()
}

// with calls f with a connection that nobody else uses meanwhile.
func (j *joinConns) with(ctx context.Context, addr string, kind joinKind, f func(*kafka.BareConn) error) error {
	got := make(chan loan, 1)
	b := j.enqueue(addr, kind, got)
	if b == nil {
		return kgo.ErrClientClosed
	}
	select {
	case l := <-got:
		if l.err != nil {
			return l.err
		}
		defer j.giveBack(l)
		return f(l.BareConn)
	case <-ctx.Done():
		j.dequeue(b, kind, got)
		return ctx.Err()
	}
}

// enqueue returns nil after close.
func (j *joinConns) enqueue(addr string, kind joinKind, got chan loan) *joinBroker {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.ctx.Err() != nil {
		return nil
	}
	b := j.brokers[addr]
	if b == nil {
		b = &joinBroker{addr: addr, window: maxDials}
		j.brokers[addr] = b
	}
	b.waiting[kind] = append(b.waiting[kind], got)
	j.dialMore()
	return b
}

func (j *joinConns) dequeue(b *joinBroker, kind joinKind, got chan loan) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if i := slices.Index(b.waiting[kind], got); i >= 0 {
		b.waiting[kind] = slices.Delete(b.waiting[kind], i, i+1)
	} else if l := <-got; l.err == nil {
		j.passOn(l)
	}
	j.dialMore()
}

func (j *joinConns) giveBack(l loan) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.passOn(l)
	j.dialMore()
}

// passOn lends a connection to the next join, or closes it. It needs j.mu, as do the methods from here to dialMore.
func (j *joinConns) passOn(l loan) {
	b := l.broker
	b.open--
	j.open--
	usable := !l.Broken() && (l.Lifetime() == 0 || time.Since(l.dialed) < l.Lifetime()/2)
	for kind, queue := range b.waiting {
		if usable && len(queue) > 0 && j.allows(b, joinKind(kind)) && !j.owesAnother(b, joinKind(kind)) {
			b.open++
			j.open++
			queue[0] <- l
			b.waiting[kind] = queue[1:]
			return
		}
	}
	go l.Close() // the end of TLS is a write
}

// allows reports whether a broker may get one more connection for a join.
func (j *joinConns) allows(b *joinBroker, kind joinKind) bool {
	return j.open < kind.partOf(j.limit) && b.open < kind.partOf(max(j.directory.GroupSettings().Connections()/brokerShare, 1))
}

func (k joinKind) partOf(limit int) int {
	if k == prompt {
		return limit
	}
	return limit - limit/promptShare
}

// owesAnother reports whether the last free connection should go to a broker that has fewer.
func (j *joinConns) owesAnother(b *joinBroker, kind joinKind) bool {
	if j.open+1 < kind.partOf(j.limit) {
		return false
	}
	other := j.neediest()
	return other != nil && other.open < b.open
}

// neediest returns the broker with the fewest connections among those that need and may get another one; nil: there is none.
func (j *joinConns) neediest() (found *joinBroker) {
	for _, b := range j.brokers {
		kind := delayed
		if b.dialing < len(b.waiting[prompt]) {
			kind = prompt
		}
		if b.dialing < min(b.window, b.waiters()) && (found == nil || b.open < found.open) && j.allows(b, kind) {
			found = b
		}
	}
	return found
}

// dialMore starts the dials that are due, and forgets idle brokers.
func (j *joinConns) dialMore() {
	for b := j.neediest(); b != nil; b = j.neediest() {
		b.dialing++
		b.open++
		j.open++
		j.dials.Go(func() { j.dial(b) })
	}
	for addr, b := range j.brokers {
		if b.open == 0 && b.waiters() == 0 {
			delete(j.brokers, addr)
		}
	}
}

func (j *joinConns) dial(b *joinBroker) {
	conn, err := j.directory.DialBare(j.ctx, b.addr, ClientID)
	j.mu.Lock()
	defer j.mu.Unlock()
	defer j.dialMore()
	b.dialing--
	if err == nil {
		if b.window > 0 {
			b.window = min(b.window+1, maxDials)
		}
		j.passOn(loan{BareConn: conn, broker: b, dialed: time.Now()})
		return
	}
	b.open--
	j.open--
	if b.open == 0 {
		b.failAll(err)
	} else if b.window > 0 {
		b.window = 0
		time.AfterFunc(dialPause, func() { j.endPause(b) })
	}
}

func (j *joinConns) endPause(b *joinBroker) {
	j.mu.Lock()
	defer j.mu.Unlock()
	b.window = 1
	j.dialMore()
}

func (b *joinBroker) waiters() int { return len(b.waiting[prompt]) + len(b.waiting[delayed]) }

func (b *joinBroker) failAll(err error) {
	for kind, queue := range b.waiting {
		for _, got := range queue {
			got <- loan{err: err}
		}
		b.waiting[kind] = nil
	}
}
