package txn

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/coordinator/resolver"
)

// History is the state of a transactional id in this daemon's replica. A follower's replica may lack the latest entries.
type History struct {
	Staged bool  // offsets await a verdict
	Known  bool  // the id has recently committed offsets, or has tried to
	Start  int64 // the start time of the last transaction that has staged offsets; 0: not known
}

// GateConfig configures a [Gate]. Fields are required unless they say otherwise.
type GateConfig struct {
	Kafka Kafka
	Clock resolver.Clock
	// Alone says that the daemon is not a member of a cluster, so that its history is complete.
	Alone bool
	// Offered reports whether TxnOffsetCommit is offered.
	Offered func() bool
	// History does not wait for Raft.
	History func(id string) History
	// Settle sends an EndTxn or InitProducerId request to the leader, which calls [Tracker.Settle], and reports success.
	// It returns when ctx ends.
	Settle func(ctx context.Context, req kmsg.Request, broker int32) bool
	// Timeout is how long a producer with staged offsets waits for the leader.
	Timeout time.Duration
	// Isolated reports whether the daemon has had no leader for so long that requests should not wait for one. May be nil.
	Isolated func() bool
	// LeavesGroups reports whether some groups are left to Kafka. Their transactions must not depend on the leader. May be nil.
	LeavesGroups func() bool
}

const (
	// uncertainTimeout is how long a producer that may have staged offsets waits for the leader. It covers an election.
	uncertainTimeout = 2 * time.Second
	turnTimeout      = time.Second // how long to wait for another request of the same transactional id
	describeTimeout  = time.Second // for DescribeTransactions
	settlePause      = 20 * time.Millisecond
	deniedFor        = time.Minute // Kafka logs every denial
	// headStart is how long a producer waits for a DescribeTransactions that gives no verdict, and only has to reach Kafka before the
	// producer's next request. At a slow broker the two then overlap; the heartbeats of some clients wait behind EndTxn.
	headStart = 2 * overlapAfter
)

// Gate keeps a producer from overwriting the outcome of its transaction before the verdict on its offsets is replicated. A gate
// gives no verdict, so a gate that fails to hold a request can cause repeated records, but no loss. Its methods are safe for
// concurrent use.
type Gate struct {
	cfg GateConfig

	mu    sync.Mutex
	turns map[string]chan struct{} // by transactional id; closed when the request in flight is answered
	notes recent[note]
}

// note caches Kafka's last response about a transactional id.
type note struct {
	grouplessStart int64     // the start of the last transaction that had no group
	deniedAt       time.Time // when Kafka last denied the daemon DescribeTransactions
}

// NewGate returns a gate, which needs no closing.
func NewGate(cfg GateConfig) *Gate { return &Gate{cfg: cfg, turns: map[string]chan struct{}{}} }

// EndTxn calls forward, which passes the request to Kafka and reports whether Kafka responded with success. It returns false if that
// response must not reach the client yet. broker is the id of the port's broker, or [AnyBroker].
func (g *Gate) EndTxn(ctx context.Context, id string, commit bool, broker int32, forward func() bool) bool {
	defer g.awaitTurn(ctx, id)()
	// Kafka forgets the partitions of a transaction that has ended, so DescribeTransactions goes first. If EndTxn overtakes it, a
	// commit counts as a repeated one.
	var n need
	found := make(chan struct{})
	go func() {
		n = g.need(ctx, id, commit, broker)
		close(found)
	}()
	await.Within(found, headStart)
	succeeded := forward()
	<-found
	return !succeeded || g.awaitVerdict(ctx, n, &kmsg.EndTxnRequest{TransactionalID: id}, broker)
}

// InitProducerID calls forward, which passes the request to Kafka and waits for the response. It returns false, without that call,
// if the request must not reach Kafka yet.
func (g *Gate) InitProducerID(ctx context.Context, id string, broker int32, forward func()) bool {
	defer g.awaitTurn(ctx, id)()
	if !g.awaitVerdict(ctx, g.need(ctx, id, false, broker), &kmsg.InitProducerIDRequest{TransactionalID: &id}, broker) {
		return false
	}
	forward()
	return true
}

// awaitTurn keeps a new producer's InitProducerId from reaching Kafka between the old producer's commit and the verdict. The wait is
// bounded, since the other request may hang at a deposed broker.
func (g *Gate) awaitTurn(ctx context.Context, id string) (done func()) {
	ctx, cancel := context.WithTimeout(ctx, g.cfg.Kafka.Patience(turnTimeout))
	defer cancel()
	mine := make(chan struct{})
	g.mu.Lock()
	before := g.turns[id]
	g.turns[id] = mine
	g.mu.Unlock()
	if before != nil {
		select {
		case <-before:
		case <-ctx.Done():
		}
	}
	return func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		close(mine)
		if g.turns[id] == mine {
			delete(g.turns, id)
		}
	}
}

// need says how a request depends on the leader.
type need uint8

const (
	needNone need = iota
	needTry       // the request is released after uncertainTimeout, even without a verdict
	needVerdict
)

// need finds out without Raft whether a transactional id has staged offsets. commit says that the request commits an open transaction.
func (g *Gate) need(ctx context.Context, id string, commit bool, broker int32) need {
	if !validID(id) {
		return needNone
	}
	history := g.cfg.History(id)
	g.mu.Lock()
	last, _ := g.notes.get(id)
	g.mu.Unlock()
	switch {
	case history.Staged:
		return needVerdict
	case !history.Known && (g.cfg.Alone || g.cfg.Clock.Now().Sub(last.deniedAt) < deniedFor || !g.cfg.Offered()):
		return needNone
	}
	ctx, cancel := context.WithTimeout(ctx, g.cfg.Kafka.Patience(describeTimeout))
	defer cancel()
	status, err := g.cfg.Kafka.Describe(ctx, id, broker) // also shows a single daemon that the coordinator has moved
	switch {
	case g.cfg.Alone || errors.Is(err, kerr.TransactionalIDNotFound):
		return needNone
	case Denied(err) && !history.Known:
		g.note(id, note{deniedAt: g.cfg.Clock.Now()})
		return needNone
	case err != nil:
	case status.State == StateOngoing && len(status.Partitions) == 0:
		g.note(id, note{grouplessStart: status.Start})
		return needNone
	case status.open() && commit && (history.Known || g.cfg.LeavesGroups == nil || !g.cfg.LeavesGroups()):
		return needVerdict
	case status.open():
		return needTry
	case !status.committed() || status.Start == last.grouplessStart || status.Start == history.Start:
		return needNone
	}
	if history.Known {
		return needVerdict
	}
	return needTry
}

func (g *Gate) note(id string, n note) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.notes.put(id, n, g.cfg.Clock.Now())
}

// awaitVerdict waits for the leader as far as n requires, and reports whether the request may proceed.
func (g *Gate) awaitVerdict(ctx context.Context, n need, req kmsg.Request, broker int32) bool {
	if n == needNone {
		return true
	}
	timeout := g.cfg.Timeout
	if n == needTry {
		timeout = min(timeout, uncertainTimeout)
	}
	ctx, cancel := context.WithTimeout(ctx, g.cfg.Kafka.Patience(timeout))
	defer cancel()
	for !g.cfg.Settle(ctx, req, broker) {
		if g.cfg.Isolated != nil && g.cfg.Isolated() || !await.Sleep(ctx, settlePause) {
			return n == needTry
		}
	}
	return true
}
