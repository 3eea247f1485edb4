package cuts

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

const (
	aborterGroup = "aborter"
	// All transactions stage an offset of partition 0. Those that abort also stage one of abortedPartition, which no later commit hides.
	abortedPartition = 1
	aborterTimeout   = time.Minute // of a transaction
	aborterPause     = 200 * time.Millisecond
)

// An aborter is a transactional producer that commits an even offset, then stages the next odd one and aborts. Successive transactions
// share producer id and epoch, as under transaction.version 1.
type aborter struct {
	name            string // the transactional id
	client          *kgo.Client
	acked, seen     atomic.Int64 // the last offset whose commit was acknowledged; the last that was seen committed
	commits, aborts atomic.Int64

	mu     sync.Mutex // held for a pair of transactions
	id     int64
	epoch  int16
	sound  bool // no request of this epoch can still be on its way; Kafka itself could count one for a later transaction
	offset int64
}

// newAborter chooses a transactional id whose coordinator does not lead __consumer_offsets. A deposed coordinator would end no
// transaction, and the row "controller" would test nothing.
func (r *rig) newAborter(ctx context.Context) (*aborter, error) {
	var name string
	tries := 0
	err := await(ctx, patience, func(ctx context.Context) error {
		tries++
		name = fmt.Sprint(aborterGroup, "-", tries)
		admin := kadm.NewClient(r.direct)
		admin.FindGroupCoordinators(ctx, aborterGroup) // makes Kafka create __consumer_offsets
		found := admin.FindTxnCoordinators(ctx, name)[name]
		leader, err := r.markerLeader(ctx, 1)
		if int(found.NodeID) == leader {
			err = errors.Join(err, fmt.Errorf("broker %d coordinates %s", leader, name))
		}
		return errors.Join(err, found.Err)
	})
	if err != nil {
		return nil, err
	}
	client, err := newClient(bootstrap(), kgo.MaxVersions(kversion.V3_9_0()), kgo.RequestRetries(0), kgo.DialTimeout(2*time.Second))
	return &aborter{name: name, client: client}, err
}

func (a *aborter) run(ctx context.Context) error {
	for ctx.Err() == nil {
		_ = a.pair(ctx, func() {}, func() {}) // Cuts fail transactions; the judge requires that some succeed afterwards.
		// The next commit would hide the loss of this one.
		if err := a.awaitVisible(ctx); err != nil {
			return err
		}
		lab.Pause(ctx, aborterPause)
	}
	return nil
}

func (a *aborter) awaitVisible(ctx context.Context) error {
	acked := a.acked.Load()
	return await(ctx, patience, func(context.Context) error {
		if seen := a.seen.Load(); seen < acked {
			return fmt.Errorf("an acknowledged commit is lost: the transaction with offset %d has committed, and the group has %d", acked, seen)
		}
		return nil
	})
}

// see takes in the group's committed offsets.
func (a *aborter) see(committed map[int32]int64) error {
	if offset := committed[abortedPartition]; offset > 0 || committed[0] > 0 && committed[0]%2 == 1 {
		return fmt.Errorf("an aborted offset is committed: the group %s has %v", aborterGroup, committed)
	}
	if before := a.seen.Swap(max(0, committed[0])); before > max(0, committed[0]) {
		return fmt.Errorf("an acknowledged commit is lost: the group %s has offset %d after %d", aborterGroup, committed[0], before)
	}
	return nil
}

// pair runs a transaction that commits and one that aborts, and calls each function when the offsets of one are staged.
func (a *aborter) pair(ctx context.Context, beforeCommit, beforeAbort func()) (err error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	defer func() { a.sound = a.sound && err == nil }()
	a.offset += 2
	if err := a.stage(ctx, a.offset, 0); err != nil {
		return err
	}
	beforeCommit()
	if err := a.end(ctx, true); err != nil {
		return err
	}
	a.acked.Store(a.offset)
	a.commits.Add(1)
	if err := a.stage(ctx, a.offset+1, 0, abortedPartition); err != nil {
		return err
	}
	beforeAbort()
	if err := a.end(ctx, false); err != nil {
		return err
	}
	a.aborts.Add(1)
	return nil
}

func (a *aborter) init(ctx context.Context) error {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &a.name, int32(aborterTimeout.Milliseconds())
	a.sound = true
	return a.retry(ctx, func() (int16, error) {
		resp, err := req.RequestWith(ctx, a.client)
		if err != nil {
			return 0, err
		}
		a.id, a.epoch = resp.ProducerID, resp.ProducerEpoch
		return resp.ErrorCode, nil
	})
}

func (a *aborter) stage(ctx context.Context, offset int64, partitions ...int32) error {
	if !a.sound {
		if err := a.init(ctx); err != nil {
			return err
		}
	}
	add := &kmsg.AddOffsetsToTxnRequest{TransactionalID: a.name, ProducerID: a.id, ProducerEpoch: a.epoch, Group: aborterGroup}
	err := a.retry(ctx, func() (int16, error) {
		resp, err := add.RequestWith(ctx, a.client)
		if err != nil {
			return 0, err
		}
		return resp.ErrorCode, nil
	})
	if err != nil {
		return err
	}
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID, req.ProducerID, req.ProducerEpoch, req.Group = a.name, a.id, a.epoch, aborterGroup
	req.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: topic}}
	for _, p := range partitions {
		req.Topics[0].Partitions = append(req.Topics[0].Partitions, kmsg.TxnOffsetCommitRequestTopicPartition{Partition: p, Offset: offset, LeaderEpoch: -1})
	}
	return a.retry(ctx, func() (int16, error) {
		resp, err := req.RequestWith(ctx, a.client)
		if err != nil {
			return 0, err
		}
		return resp.Topics[0].Partitions[0].ErrorCode, nil
	})
}

func (a *aborter) end(ctx context.Context, commit bool) error {
	req := &kmsg.EndTxnRequest{TransactionalID: a.name, ProducerID: a.id, ProducerEpoch: a.epoch, Commit: commit}
	return a.retry(ctx, func() (int16, error) {
		resp, err := req.RequestWith(ctx, a.client)
		if err != nil {
			return 0, err
		}
		return resp.ErrorCode, nil
	})
}

// retry repeats a request after retriable errors, for half of a transaction's time.
func (a *aborter) retry(ctx context.Context, request func() (code int16, err error)) error {
	var fatal error
	err := await(ctx, aborterTimeout/2, func(context.Context) error {
		code, err := request()
		if _, answered := errors.AsType[*kerr.Error](err); err != nil && !answered {
			a.sound = false
			return err
		}
		if err == nil {
			err = kerr.ErrorForCode(code)
		}
		if kerr.IsRetriable(err) || errors.Is(err, kerr.ConcurrentTransactions) {
			return err
		}
		fatal = err
		return nil
	})
	return errors.Join(err, fatal)
}
