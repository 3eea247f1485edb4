// Package pins ends the pins of a running group on Kafka: the offsets that [position.Metadata] marks.
//
// A member may commit at any time, and Kafka has no conditional commit. But an offset of a transaction never replaces one that was committed
// after it was staged. So the offset -1 is staged first, and the transaction is committed only if the pins are still there.
// [CommitIf] does the same for other offsets and conditions.
package pins

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/position"
)

// settleTime lets a member's transaction end that has staged its offsets just before. No request shows those beside the daemon's own.
const settleTime = time.Second

// ErrCommitted says that a commit has replaced a pin meanwhile, and that no pin was ended.
var ErrCommitted = errors.New("the group has just committed")

// List returns the pins of a group. Open transactions hide none, unless ctx is from [kadm.RequireStable].
func List(ctx context.Context, client *kgo.Client, group string) (kadm.OffsetResponses, error) {
	offsets, err := kadm.NewClient(client).FetchOffsets(ctx, group)
	offsets.KeepFunc(func(o kadm.OffsetResponse) bool { return position.Marked(o.At, &o.Metadata) })
	if errors.Is(err, kerr.GroupIDNotFound) {
		err = nil
	}
	return offsets, err
}

// End removes the pins of a group, which takes over a second. It needs WRITE on the [TransactionalID]. After an error it may be called again.
func End(ctx context.Context, client *kgo.Client, group string) error {
	txn, err := begin(ctx, client, group, TransactionalID(group))
	if err != nil {
		return err
	}
	err = stageRemoval(ctx, txn)
	return cmp.Or(err, txn.end(ctx, err == nil))
}

// stageRemoval returns nil if the transaction may be committed.
func stageRemoval(ctx context.Context, txn *transaction) error {
	before, err := List(kadm.RequireStable(ctx), txn.client, txn.group)
	if err != nil || len(before) == 0 {
		return cmp.Or(err, ErrCommitted)
	}
	none := kadm.Offsets{}
	before.Each(func(pin kadm.OffsetResponse) {
		none.Add(kadm.Offset{Topic: pin.Topic, Partition: pin.Partition, At: -1})
	})
	if err := txn.stage(ctx, none); err != nil {
		return err
	}
	await.Sleep(ctx, settleTime)
	after, err := List(ctx, txn.client, txn.group)
	before.Each(func(pin kadm.OffsetResponse) {
		if now, ok := after.Lookup(pin.Topic, pin.Partition); !ok || now.At != pin.At {
			err = cmp.Or(err, ErrCommitted)
		}
	})
	return err
}
