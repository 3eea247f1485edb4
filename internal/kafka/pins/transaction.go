package pins

import (
	"cmp"
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka/commitsize"
)

// timeoutMillis is short, since a member's OffsetFetch waits for a transaction that a daemon has left open.
const timeoutMillis = 5000

// TransactionalID returns the id under which the pins of a group are ended.
func TransactionalID(group string) string { return "coordinatord-pins-" + group }

// CommitIf commits offsets beside the members of a group, if check returns nil after they are staged. It fences the producer with this
// transactional id. After an error it may be called again.
func CommitIf(ctx context.Context, client *kgo.Client, group, id string, offsets kadm.Offsets, check func() error) error {
	txn, err := begin(ctx, client, group, id)
	if err != nil {
		return err
	}
	err = txn.stage(ctx, offsets)
	if err == nil {
		err = check()
	}
	return cmp.Or(err, txn.end(ctx, err == nil))
}

// transaction has only offsets of one group.
type transaction struct {
	client     *kgo.Client
	group, id  string
	producerID int64
	epoch      int16
}

// versionOne is a request as in transaction.version 1, which every cluster serves. The client cannot route it.
type versionOne struct{ kmsg.Request }

// MaxVersion implements kmsg.Request.
func (versionOne) MaxVersion() int16 { return 3 }

// begin also aborts the transaction of an earlier attempt.
func begin(ctx context.Context, client *kgo.Client, group, id string) (*transaction, error) {
	t := &transaction{client: client, group: group, id: id}
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &t.id, timeoutMillis
	producer, err := req.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(producer.ErrorCode); err != nil {
		return nil, err
	}
	t.producerID, t.epoch = producer.ProducerID, producer.ProducerEpoch
	add := &kmsg.AddOffsetsToTxnRequest{TransactionalID: t.id, ProducerID: t.producerID, ProducerEpoch: t.epoch, Group: group}
	added, err := add.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	return t, kerr.ErrorForCode(added.ErrorCode)
}

// stage names no member, which Kafka accepts in a transaction even if the group has some.
func (t *transaction) stage(ctx context.Context, offsets kadm.Offsets) error {
	size := func(o kadm.Offset) int { return commitsize.Of(t.group, o.Topic, o.Metadata) }
	return commitsize.Commit(new(commitsize.Limit), offsets.Sorted(), size, func(part []kadm.Offset) error { return t.stageAtOnce(ctx, part) })
}

// stageAtOnce takes offsets that are sorted by topic.
func (t *transaction) stageAtOnce(ctx context.Context, offsets []kadm.Offset) error {
	req := &kmsg.TxnOffsetCommitRequest{TransactionalID: t.id, ProducerID: t.producerID, ProducerEpoch: t.epoch, Group: t.group, Generation: -1}
	for i, o := range offsets {
		if i == 0 || o.Topic != offsets[i-1].Topic {
			req.Topics = append(req.Topics, kmsg.TxnOffsetCommitRequestTopic{Topic: o.Topic})
		}
		topic := &req.Topics[len(req.Topics)-1]
		topic.Partitions = append(topic.Partitions, kmsg.TxnOffsetCommitRequestTopicPartition{Partition: o.Partition, Offset: o.At, LeaderEpoch: -1, Metadata: &o.Metadata})
	}
	resp, err := t.send(ctx, kadm.NewClient(t.client).FindGroupCoordinators(ctx, t.group)[t.group], req)
	if err != nil {
		return err
	}
	for _, topic := range resp.(*kmsg.TxnOffsetCommitResponse).Topics {
		for _, p := range topic.Partitions {
			err = commitsize.Decisive(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return err
}

func (t *transaction) end(ctx context.Context, commit bool) error {
	req := &kmsg.EndTxnRequest{TransactionalID: t.id, ProducerID: t.producerID, ProducerEpoch: t.epoch, Commit: commit}
	resp, err := t.send(ctx, kadm.NewClient(t.client).FindTxnCoordinators(ctx, t.id)[t.id], req)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.(*kmsg.EndTxnResponse).ErrorCode)
}

func (t *transaction) send(ctx context.Context, to kadm.FindCoordinatorResponse, req kmsg.Request) (kmsg.Response, error) {
	if to.Err != nil {
		return nil, to.Err
	}
	return t.client.Broker(int(to.NodeID)).Request(ctx, versionOne{req})
}
