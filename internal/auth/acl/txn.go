package acl

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// txnTopicIDs is the first version of TxnOffsetCommit that names topics by their ids.
const txnTopicIDs = 6

// txnCodes returns the error code for each topic of a TxnOffsetCommit.
func (d decider) txnCodes(req *kmsg.TxnOffsetCommitRequest, topics []topicRef) ([]int16, error) {
	codes, err := d.codes(Transaction, d.rule.Transaction, []string{req.TransactionalID}, codeTransactionDenied)
	if err != nil {
		return nil, err
	}
	whole := codes[0]
	if whole == 0 {
		if whole, err = d.group(req.Group); err != nil {
			return nil, err
		}
	}
	if whole == 0 {
		if codes, whole, err = d.refs(topics, req.Version >= txnTopicIDs); err != nil || whole == 0 {
			return codes, err
		}
	}
	return slices.Repeat([]int16{whole}, len(topics)), nil
}

func (d decider) txnOffsetCommit(req *kmsg.TxnOffsetCommitRequest) (Decision, error) {
	topics := make([]topicRef, len(req.Topics))
	for i := range req.Topics {
		topics[i] = topicRef{req.Topics[i].Topic, req.Topics[i].TopicID}
	}
	codes, err := d.txnCodes(req, topics)
	if err != nil || countAllowed(codes) == len(codes) {
		return Decision{}, err
	}
	refused := req.ResponseKind().(*kmsg.TxnOffsetCommitResponse)
	remaining := *req
	remaining.Topics = nil
	for i, t := range req.Topics {
		if codes[i] == 0 {
			remaining.Topics = append(remaining.Topics, t)
			continue
		}
		out := kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID}
		for j := range t.Partitions {
			out.Partitions = append(out.Partitions, kmsg.TxnOffsetCommitResponseTopicPartition{Partition: t.Partitions[j].Partition, ErrorCode: codes[i]})
		}
		refused.Topics = append(refused.Topics, out)
	}
	if remaining.Topics == nil {
		return Decision{Resp: refused}, nil
	}
	return Decision{Remaining: &remaining, Finish: func(partial kmsg.Response) (kmsg.Response, error) {
		out := partial.(*kmsg.TxnOffsetCommitResponse)
		out.Topics = mergeRefused(topics, refused.Topics, out.Topics, func(t *kmsg.TxnOffsetCommitResponseTopic) (topicRef, bool) {
			return topicRef{t.Topic, t.TopicID}, len(t.Partitions) > 0 && refusedEarly(t.Partitions[0].ErrorCode)
		})
		return out, nil
	}}, nil
}

// transactionProbe checks WRITE on a transactional id. No producer has the id -1, so no transaction ends.
func transactionProbe(id string) kmsg.Request {
	req := kmsg.NewPtrEndTxnRequest()
	req.Version, req.TransactionalID, req.ProducerID, req.ProducerEpoch = endTxnVersion, id, -1, -1
	return req
}
