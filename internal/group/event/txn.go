package event

import "github.com/coordinatord/coordinatord/internal/group/image"

// TxnCommit is a TxnOffsetCommit request (key 28) whose transaction Kafka has confirmed as open. The version is that of key 28, and
// the retention is ignored. The response is a [CommitResult].
type TxnCommit struct {
	Commit
	Txn image.Txn
}

// Anonymous reports whether the request names no member and no generation, as all do before v3.
func (c *TxnCommit) Anonymous() bool {
	return c.Generation < 0 && c.MemberID == "" && c.InstanceID == nil
}

// TxnsEnded carries verdicts on staged transactions. It has no response: the caller repeats it while the image lists them.
type TxnsEnded struct{ Decisions []image.Decision }

func (*TxnCommit) event() {}
func (TxnsEnded) event()  {}
