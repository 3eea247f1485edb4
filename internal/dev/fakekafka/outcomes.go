package fakekafka

import (
	"context"
	"fmt"
	"sync"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/coordinator/txn"
)

// ownTag marks the DescribeTransactions requests that are left to kfake.
const ownTag = 10000

// endTxnRaisesEpoch is the first version of EndTxn that raises the producer epoch.
const endTxnRaisesEpoch = 5

type state = kmsg.DescribeTransactionsResponseTransactionState

// outcomes remembers how the last transaction of each transactional id ended.
type outcomes struct {
	cluster *kfake.Cluster
	client  *kgo.Client

	mu   sync.Mutex
	last map[string]state // Ongoing as it was last seen, or as its EndTxn leaves it
}

func reportOutcomes(cluster *kfake.Cluster, like *kgo.Client) error {
	client, err := kgo.NewClient(like.Opts()...) // a request that blocks another must not share its connection
	if err != nil {
		return fmt.Errorf("the fake Kafka cannot connect to itself: %w", err)
	}
	context.AfterFunc(like.Context(), client.Close)
	o := &outcomes{cluster: cluster, client: client, last: map[string]state{}}
	cluster.ControlKey(int16(kmsg.EndTxn), o.endTxn)
	cluster.ControlKey(int16(kmsg.DescribeTransactions), o.describe)
	return nil
}

// describeRaw returns kfake's own response at the broker whose request is being controlled; nil if there is none.
func (o *outcomes) describeRaw(ids ...string) (resp *kmsg.DescribeTransactionsResponse) {
	req := &kmsg.DescribeTransactionsRequest{TransactionalIDs: ids}
	req.UnknownTags.Set(ownTag, nil)
	broker := o.client.Broker(int(o.cluster.CurrentNode()))
	responses := make(chan *kmsg.DescribeTransactionsResponse, 1)
	o.cluster.SleepControl(func() {
		ctx, cancel := context.WithTimeout(o.client.Context(), requestTimeout)
		defer cancel()
		resp, _ := req.RequestWith(ctx, broker)
		responses <- resp
	})
	select {
	case resp = <-responses:
	default: // the cluster is closing
	}
	return resp
}

//nolint:revive // The order of the results is kfake's.
func (o *outcomes) endTxn(req kmsg.Request) (kmsg.Response, error, bool) {
	o.cluster.KeepControl()
	end := req.(*kmsg.EndTxnRequest)
	resp := o.describeRaw(end.TransactionalID)
	if resp == nil || len(resp.TransactionStates) == 0 {
		return nil, nil, false
	}
	s := resp.TransactionStates[0]
	if s.State != txn.StateOngoing || s.ProducerID != end.ProducerID || s.ProducerEpoch != end.ProducerEpoch {
		return nil, nil, false
	}
	s.State, s.Topics = txn.StateCompleteAbort, nil
	if end.Commit {
		s.State = txn.StateCompleteCommit
	}
	if end.Version >= endTxnRaisesEpoch {
		s.ProducerEpoch++
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.last[s.TransactionalID] = s
	return nil, nil, false
}

//nolint:revive // The order of the results is kfake's.
func (o *outcomes) describe(req kmsg.Request) (kmsg.Response, error, bool) {
	o.cluster.KeepControl()
	describe := req.(*kmsg.DescribeTransactionsRequest)
	if describe.UnknownTags.Len() > 0 {
		return nil, nil, false
	}
	resp := o.describeRaw(describe.TransactionalIDs...)
	if resp == nil {
		return nil, nil, false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	for i := range resp.TransactionStates {
		s := &resp.TransactionStates[i]
		switch last, known := o.last[s.TransactionalID]; {
		case s.State == txn.StateOngoing:
			if !known || last.StartTimestamp != s.StartTimestamp {
				o.last[s.TransactionalID] = *s
			}
		case s.ErrorCode != 0 || !known || last.ProducerID != s.ProducerID:
		case last.State != txn.StateOngoing && last.ProducerEpoch == s.ProducerEpoch:
			*s = last
		case last.State == txn.StateOngoing && last.ProducerEpoch+1 == s.ProducerEpoch: // it has timed out, or was fenced
			s.State, s.StartTimestamp = txn.StateCompleteAbort, last.StartTimestamp
		}
	}
	return resp, nil, true
}
