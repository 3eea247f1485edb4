package load

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ErrBroken marks a broken promise of the coordinator, such as a lost commit. Other errors may be retried.
var ErrBroken = errors.New("a promise is broken")

// Ledger tracks the commits of a group that raises all partitions of a topic together. It is for one goroutine.
type Ledger struct {
	Group      string
	Topic      string
	Partitions int

	acked, sent int64 // offsets
}

// Next returns the next commit and counts it as sent.
func (l *Ledger) Next() *kmsg.OffsetCommitRequest {
	l.sent++
	return CommitRequest(l.Group, l.Topic, l.Partitions, l.sent)
}

// Acknowledge records that a commit from Next succeeded.
func (l *Ledger) Acknowledge(req *kmsg.OffsetCommitRequest) {
	l.acked = req.Topics[0].Partitions[0].Offset
}

// Verify fetches all offsets of the group. It returns [ErrBroken] unless all partitions hold the same offset, between the last
// acknowledged and the last sent.
func (l *Ledger) Verify(c *Conn) error { return l.verify(c, nil) }

// VerifyNamed is Verify with a request that names the partitions.
func (l *Ledger) VerifyNamed(c *Conn) error {
	t := kmsg.NewOffsetFetchRequestTopic()
	t.Topic = l.Topic
	for p := range int32(l.Partitions) {
		t.Partitions = append(t.Partitions, p)
	}
	return l.verify(c, []kmsg.OffsetFetchRequestTopic{t})
}

func (l *Ledger) verify(c *Conn, topics []kmsg.OffsetFetchRequestTopic) error {
	req := kmsg.NewPtrOffsetFetchRequest()
	req.SetVersion(5)
	req.Group, req.Topics = l.Group, topics
	resp, err := c.Request(req)
	if err != nil {
		return err
	}
	r := resp.(*kmsg.OffsetFetchResponse)
	if err := kerr.ErrorForCode(r.ErrorCode); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return err
	}
	if l.acked == 0 && len(r.Topics) == 0 {
		return nil
	}
	if len(r.Topics) != 1 || len(r.Topics[0].Partitions) != l.Partitions {
		return fmt.Errorf("%w: %d was acknowledged for %d partitions, and %v is there", ErrBroken, l.acked, l.Partitions, r.Topics)
	}
	for _, p := range r.Topics[0].Partitions {
		if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
			return err
		}
		// Where nothing is committed, the offset is -1.
		if have := max(0, p.Offset); have < l.acked || have > l.sent || p.Offset != r.Topics[0].Partitions[0].Offset {
			return fmt.Errorf("%w: partition %d holds %d; %d was acknowledged, %d sent", ErrBroken, p.Partition, p.Offset, l.acked, l.sent)
		}
	}
	return nil
}
