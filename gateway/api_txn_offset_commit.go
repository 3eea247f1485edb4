package gateway

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire"
)

const (
	keyTxnOffsetCommit = int16(kmsg.TxnOffsetCommit)
	// txnCommitLastOfLevel1 is the newest TxnOffsetCommit before which the client itself adds the group to its transaction.
	txnCommitLastOfLevel1 = 4
)

// transactionLevel returns the transaction.version up to which TxnOffsetCommit is served; 0: not at all.
func (d *Directory) transactionLevel() int16 {
	if d.cfg.TransactionVersion == nil {
		return 0
	}
	return d.cfg.TransactionVersion()
}

// newestTxnCommit returns the newest version of TxnOffsetCommit at a level; -1: none.
func newestTxnCommit(level int16) int16 {
	switch level {
	case 0:
		return -1
	case 1:
		return txnCommitLastOfLevel1
	}
	all, _ := wire.OwnVersions(keyTxnOffsetCommit)
	return all.Max
}
