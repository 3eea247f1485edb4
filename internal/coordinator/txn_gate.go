package coordinator

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/coordinator/txn"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/raftstore"
)

// TxnHistory returns the state of a transactional id in this node's copy of the log. It does not wait for Raft.
func (l *Loop) TxnHistory(id string) txn.History {
	h := txn.History{Staged: true} // a closed loop cannot rule it out
	_ = l.call(func(time.Time) { h = l.txns.History(l.core.m.Image(), id) })
	return h
}

// serveGate takes the requests of a [txn.Gate], and returns false for all others. They have the form of the client's request that
// the gate holds, so that the relay carries them like any other. Only the transactional id is read, and only the code is set.
func (l *Loop) serveGate(c Call) bool {
	switch req := c.Msg.(type) {
	case *kmsg.EndTxnRequest:
		go l.awaitOutcome(c, req.TransactionalID, true, func(code image.Code) kmsg.Response {
			return &kmsg.EndTxnResponse{Version: req.Version, ErrorCode: int16(code)}
		})
	case *kmsg.InitProducerIDRequest:
		if req.TransactionalID == nil {
			return false
		}
		go l.awaitOutcome(c, *req.TransactionalID, false, func(code image.Code) kmsg.Response {
			return &kmsg.InitProducerIDResponse{Version: req.Version, ErrorCode: int16(code)}
		})
	default:
		return false
	}
	return true
}

// awaitOutcome responds to a gate once no ended transaction of the id has staged offsets. It is idempotent.
func (l *Loop) awaitOutcome(c Call, id string, ended bool, response func(image.Code) kmsg.Response) {
	var log Log
	_ = l.call(func(now time.Time) {
		if l.core.leading && l.cfg.Transactions != nil && (c.Term == 0 || c.Term == l.core.term) {
			log = l.log
			l.decideTransactions(now) // the tracker has to know every commit that was acknowledged
		}
	})
	err := txn.ErrResigned
	if log != nil {
		var applied bool
		if applied, err = l.txns.Settle(id, c.Broker, ended); err == nil && !applied {
			confirmed := make(chan error, 1)
			log.Confirm(func(err error) { confirmed <- err })
			err = <-confirmed
		}
	}
	to, canRelay := c.To.(Decliner)
	switch {
	case err == nil:
		c.To.Reply(response(image.None))
	case canRelay && (errors.Is(err, txn.ErrResigned) || errors.Is(err, raftstore.ErrNotLeader)):
		to.Decline(response(image.CoordinatorNotAvailable), true)
	default:
		c.To.Reply(response(image.CoordinatorNotAvailable))
	}
}
