package txn

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// ProbeMarkers returns nil if markers can be read, and makes Kafka create a missing [OffsetsTopic]. It tries until Kafka refuses or ctx
// ends.
func ProbeMarkers(ctx context.Context, k Kafka) error {
	return retry(ctx, func() error {
		if _, err := k.Partitions(ctx); err != nil {
			return err
		}
		end, err := k.End(ctx, 0)
		if err == nil {
			_, _, err = k.Read(ctx, 0, end, false)
		}
		return err
	})
}

// ProbeProducer returns nil if the daemon may verify the transactions of a transactional id in a group, at a transaction.version.
// It changes no transaction, and tries until Kafka refuses or ctx ends.
func ProbeProducer(ctx context.Context, k Kafka, id, group string, level int16) error {
	return retry(ctx, func() (err error) {
		if level < 2 {
			_, err = k.Describe(ctx, id, AnyBroker)
		} else {
			err = k.AddGroup(ctx, image.Txn{TransactionalID: id, ProducerID: -1, ProducerEpoch: -1}, group)
		}
		if errors.Is(err, kerr.TransactionalIDNotFound) || errors.Is(err, kerr.InvalidProducerIDMapping) {
			return nil
		}
		return err
	})
}

// retry calls try until it succeeds, is denied or ctx ends. It returns the last error that the end of ctx did not cause.
func retry(ctx context.Context, try func() error) error {
	err := try()
	for pause := retryPause; err != nil && !Denied(err) && await.Sleep(ctx, pause); pause = min(2*pause, tickEvery) {
		if next := try(); next == nil || ctx.Err() == nil {
			err = next
		}
	}
	return err
}
