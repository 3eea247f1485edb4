package coordinator

import (
	"errors"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/coordinator/txn"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/protocol"
)

// transactions is the loop's link to the tracker. Only the loop touches changes and due.
type transactions struct {
	*txn.Tracker
	changes uint64 // the image's count of staged changes at the last decision
	due     bool   // decide even if that count is unchanged
}

func (l *Loop) startTransactions() {
	wake := func(time.Time) { l.txns.due = true }
	l.txns.Tracker = txn.New(l.ctx, txn.Config{
		Kafka: l.cfg.Transactions, Version: l.cfg.TransactionVersion, Clock: l.cfg.Clock, Logger: l.cfg.Logger,
		Wake: func() { l.do(wake) }, Failed: l.cfg.Metrics.txns.failed.Inc,
	})
	if l.cfg.Transactions != nil {
		l.core.staged = l.txns.Applied
		l.done.Go(l.txns.Run)
	}
}

// serveTxnCommit has Kafka confirm the transaction of a commit, on the caller's goroutine, and passes the commit to the loop.
func (l *Loop) serveTxnCommit(r *Request, c *protocol.TxnOffsetCommit) {
	refuse := func(code image.Code) { // partitions that do not exist keep their own code
		l.cfg.Metrics.countResponse(r.Key, code)
		r.To.Reply(r.Answer(&event.CommitResult{Code: code}))
	}
	var verified txn.Verified
	stage := func(now time.Time) {
		var open bool
		c.Txn, open = l.txns.Admit(verified, l.core.index)
		if l.core.leading && !open {
			refuse(image.CoordinatorNotAvailable) // the retry is verified again
			return
		}
		l.core.Serve(now, r)
	}
	if !l.leading.Load() {
		_ = l.call(func(time.Time) {}) // Lead may be waiting in the inbox
	}
	if l.leading.Load() {
		var code image.Code
		if verified, code = l.txns.Verify(c.Msg); code != image.None {
			refuse(code)
			return
		}
		if l.do(stage) {
			return
		}
	}
	if to, ok := r.To.(Decliner); ok {
		to.Decline(r.Fail(image.NotCoordinator), true)
		return
	}
	refuse(image.CoordinatorLoadInProgress)
}

// decideTransactions proposes the verdicts that are known. It runs on the loop, so the image has every transaction whose commit was
// acknowledged before Kafka was asked.
func (l *Loop) decideTransactions(now time.Time) {
	state := l.core.m.Image()
	if !l.core.leading || !l.txns.due && l.txns.changes == state.StagedChanges() || l.cfg.Transactions == nil {
		return
	}
	l.txns.due, l.txns.changes = false, state.StagedChanges()
	decisions, fresh := l.txns.Decide(state.Transactions())
	for _, verdict := range fresh {
		l.cfg.Metrics.txns.ended.WithLabelValues(verdict.String()).Inc()
	}
	if len(decisions) > 0 {
		l.core.step(now, event.TxnsEnded{Decisions: decisions})
	}
}

// ErrStaged means that a group has offsets in a transaction that has not ended.
var ErrStaged = errors.New("coordinator: offsets are staged")

// stagerOf returns a group with staged offsets of a topic; "" if there is none.
func stagerOf(state *image.State, topic string) string {
	for _, g := range state.Staging() {
		for i := range g.Staged {
			if slices.ContainsFunc(g.Staged[i].Partitions, func(p image.StagedPartition) bool { return p.Topic == topic }) {
				return g.Name
			}
		}
	}
	return ""
}
