package protocol

// TxnOffsetCommit, key 28.
//
//	v1   throttling after the response
//	v2   leader epoch (KIP-320); clients know COORDINATOR_LOAD_IN_PROGRESS
//	v3   flexible; generation, member id and group instance id (KIP-447)
//	v4   TRANSACTION_ABORTABLE (KIP-890)
//	v5   adds the group to the transaction (transaction.version 2)
//	v6   topic ids instead of names, in both directions; GROUP_ID_NOT_FOUND for a missing group; STALE_MEMBER_EPOCH

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

const (
	txnCommitLoading    = 2
	txnCommitTopicIDs   = 6
	txnCommitStaleEpoch = 6
)

// TxnOffsetCommit is a request that needs a topic lookup (a [Questioner]). Its topics, frames and response order are those of an
// OffsetCommit.
type TxnOffsetCommit struct {
	Msg *kmsg.TxnOffsetCommitRequest
	// Txn is the transaction as Kafka has confirmed it. The caller sets it between Accept and Event, unless the request is Empty.
	Txn image.Txn

	commit *offsetCommit
}

func newTxnOffsetCommit(msg *kmsg.TxnOffsetCommitRequest) *TxnOffsetCommit {
	plain := &kmsg.OffsetCommitRequest{
		Version: offsetCommitTopicIDs - 1, Group: msg.Group, Generation: msg.Generation, MemberID: msg.MemberID, InstanceID: msg.InstanceID,
		Topics: make([]kmsg.OffsetCommitRequestTopic, len(msg.Topics)),
	}
	if msg.Version >= txnCommitTopicIDs {
		plain.Version = offsetCommitTopicIDs
	}
	for i, t := range msg.Topics {
		partitions := make([]kmsg.OffsetCommitRequestTopicPartition, len(t.Partitions))
		for j, p := range t.Partitions {
			partitions[j] = kmsg.OffsetCommitRequestTopicPartition{
				Partition: p.Partition, Offset: p.Offset, LeaderEpoch: p.LeaderEpoch, Metadata: p.Metadata, UnknownTags: p.UnknownTags,
			}
		}
		plain.Topics[i] = kmsg.OffsetCommitRequestTopic{Topic: t.Topic, TopicID: t.TopicID, Partitions: partitions}
	}
	commit := newOffsetCommit(plain)
	commit.transactional = true
	return &TxnOffsetCommit{Msg: msg, commit: commit}
}

// Question implements [Questioner].
func (c *TxnOffsetCommit) Question(q *Question, isRange func(group string) bool) {
	c.commit.Question(q, isRange)
}

// Accept implements [Questioner].
func (c *TxnOffsetCommit) Accept(a Answer) { c.commit.Accept(a) }

// Empty reports, after Accept, that none of the partitions exists. Kafka then checks neither the transaction nor the group.
func (c *TxnOffsetCommit) Empty() bool { return len(c.commit.ev.Topics) == 0 }

// Event implements [Request].
func (c *TxnOffsetCommit) Event(id event.ReqID) event.Event {
	if c.Empty() {
		return nil
	}
	ev := &event.TxnCommit{Commit: c.commit.ev, Txn: c.Txn}
	ev.Req, ev.Version = id, c.Msg.Version
	return ev
}

// Answer implements [Request].
func (c *TxnOffsetCommit) Answer(res event.Result) kmsg.Response {
	return c.response(c.commit.Answer(res))
}

// Fail implements [Request].
func (c *TxnOffsetCommit) Fail(code image.Code) kmsg.Response { return c.response(c.commit.Fail(code)) }

func (c *TxnOffsetCommit) response(plain kmsg.Response) kmsg.Response {
	topics := plain.(*kmsg.OffsetCommitResponse).Topics
	resp := &kmsg.TxnOffsetCommitResponse{Version: c.Msg.Version, Topics: make([]kmsg.TxnOffsetCommitResponseTopic, len(topics))}
	for i, t := range topics {
		partitions := make([]kmsg.TxnOffsetCommitResponseTopicPartition, len(t.Partitions))
		for j, p := range t.Partitions {
			code := image.Code(p.ErrorCode)
			if code != image.StaleMemberEpoch || c.Msg.Version < txnCommitStaleEpoch {
				code = code.InTransaction()
			}
			if code == image.CoordinatorLoadInProgress && c.Msg.Version < txnCommitLoading {
				code = image.CoordinatorNotAvailable
			}
			partitions[j] = kmsg.TxnOffsetCommitResponseTopicPartition{Partition: p.Partition, ErrorCode: int16(code)}
		}
		resp.Topics[i] = kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID, Partitions: partitions}
	}
	return resp
}
