package gateway

import (
	"errors"
	"fmt"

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

var errTxnLevelRaised = errors.New("the transaction.version has risen since the client asked for the API versions")

// checkTxnCommit returns an error if a version of TxnOffsetCommit does not fit the level.
//
// A producer learns of level 2 on any connection, and then stops adding its group to its transactions. But on an older connection it
// still sends the newest version of level 1, which would abort each of them. On a new connection it repeats the commit as it should.
func (u *upstream) checkTxnCommit(version int16) error {
	switch level := u.srv.dir.transactionLevel(); {
	case version > newestTxnCommit(level):
		return fmt.Errorf("api key %d is not served in version %d at this transaction.version", keyTxnOffsetCommit, version)
	case version == txnCommitLastOfLevel1 && u.toldTxnLevel == 1 && level > 1:
		return errTxnLevelRaised
	}
	return nil
}
