package homes

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// txnCoordinator describes one transaction, and counts the attempts to fence its producer.
type txnCoordinator struct {
	state  kmsg.DescribeTransactionsResponseTransactionState
	code   int16
	fences int
}

func (c *txnCoordinator) Request(_ context.Context, req kmsg.Request) (kmsg.Response, error) {
	if _, describes := req.(*kmsg.DescribeTransactionsRequest); describes {
		return &kmsg.DescribeTransactionsResponse{TransactionStates: []kmsg.DescribeTransactionsResponseTransactionState{c.state}}, nil
	}
	c.fences++
	return &kmsg.InitProducerIDResponse{ErrorCode: c.code}, nil
}

func TestOnlyTheStagedTransactionIsAborted(t *testing.T) {
	type state = kmsg.DescribeTransactionsResponseTransactionState
	txn := image.Txn{TransactionalID: "x", ProducerID: 7, ProducerEpoch: 2}
	for name, c := range map[string]struct {
		state  state
		fences int
	}{
		"it is open":                 {state{State: "Ongoing", ProducerID: 7, ProducerEpoch: 2}, 1},
		"it has committed":           {state{State: "CompleteCommit", ProducerID: 7, ProducerEpoch: 2}, 0},
		"the successor has one open": {state{State: "Ongoing", ProducerID: 7, ProducerEpoch: 4}, 0},
		"the id has a new producer":  {state{State: "Ongoing", ProducerID: 8, ProducerEpoch: 2}, 0},
	} {
		kafka := &txnCoordinator{state: c.state, code: kerr.ConcurrentTransactions.Code}
		aborted, err := abortTransaction(t.Context(), kafka, txn)
		require.NoError(t, err, name)
		require.Equal(t, c.fences, kafka.fences, name)
		require.Equal(t, c.fences > 0, aborted, name)
	}

	kafka := &txnCoordinator{state: state{State: "Ongoing", ProducerID: 7, ProducerEpoch: 2}, code: kerr.TransactionalIDAuthorizationFailed.Code}
	_, err := abortTransaction(t.Context(), kafka, txn)
	require.ErrorIs(t, err, kerr.TransactionalIDAuthorizationFailed)

	require.True(t, producer{instance: "pod-0", id: 7, epoch: 2}.isSuperseded(txn, []string{"pod-0"}))
	require.False(t, producer{instance: "pod-1", id: 7, epoch: 2}.isSuperseded(txn, []string{"pod-0"}))
	require.False(t, producer{instance: "pod-0", id: 7, epoch: 1}.isSuperseded(txn, []string{"pod-0"}))
}
