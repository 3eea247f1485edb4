package worker

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/worker/internal/engine"
	"github.com/coordinatord/coordinatord/worker/internal/scheduler"
)

// The coordinator checks a log only now and then, and a log that shrinks and regrows in between leaves no trace. So a process whose
// position Kafka refuses does not wait for the coordinator, but applies the same rule by itself.

// relocate begins a lookup for each scan whose position Kafka has refused, once the scan has taken the records fetched before.
func (f *fetcher) relocate(ctx context.Context, scans []engine.Scan) {
	for _, s := range scans {
		p := f.at[s.Part]
		if p.refused == nil || p.locating || len(p.waiting) > 0 || f.pauses.backsOff(s.Part) {
			continue
		}
		p.locating = true
		from := keyrange.Position{Offset: s.Pos, LeaderEpoch: s.Epoch}
		if p.loss != nil {
			from = keyrange.Position{Offset: p.loss.ConsumedTo, LeaderEpoch: p.loss.ConsumedToEpoch}
		}
		f.background(func() func() {
			to, err := f.locate(ctx, s.Part, from)
			return func() {
				if err != nil {
					p.locating = false
					f.pauses.fail(f.log, s.Part, fmt.Errorf("finding offset %d in the log: %w", from.Offset, err))
					return
				}
				if to.Offset == from.Offset {
					f.pauses.fail(f.log, s.Part, p.refused)
				}
				f.e.Relocate(s.Part, f.catchUp, s.Gen, from.Offset, to)
			}
		})
	}
}

// locate returns where to continue from a refused position: at the log start if that is higher, and otherwise at the offset below which
// the log is unchanged. The log end says nothing about that, as new records may have taken the offsets of lost ones.
func (f *fetcher) locate(ctx context.Context, k scheduler.Part, from keyrange.Position) (keyrange.Position, error) {
	id, topic, err := f.leader(ctx, k)
	if err != nil {
		return from, err
	}
	leader := leaderLog{f.cl.Broker(id), k, topic.Partitions[0].CurrentLeaderEpoch}
	start, err := leader.start(ctx)
	if err != nil || start >= from.Offset || leader.epoch <= 0 {
		return keyrange.Position{Offset: start, LeaderEpoch: keyrange.NoLeaderEpoch}, err
	}
	trusted := leader.epoch - 1 // Unless an election explains the loss, any record of this leader may be new.
	if from.LeaderEpoch >= 0 {
		trusted = min(trusted, from.LeaderEpoch)
	}
	end, err := leader.endOf(ctx, trusted)
	if end.Offset <= start {
		return keyrange.Position{Offset: start, LeaderEpoch: keyrange.NoLeaderEpoch}, err
	}
	end.Offset = min(end.Offset, from.Offset)
	return end, err
}

// leaderLog is a partition on its leader. Its requests fail unless the broker has the same leader epoch.
type leaderLog struct {
	broker kmsg.Requestor
	part   scheduler.Part
	epoch  int32
}

func (l leaderLog) start(ctx context.Context) (int64, error) {
	const earliest = -2
	part := kmsg.NewListOffsetsRequestTopicPartition()
	part.Partition, part.CurrentLeaderEpoch = l.part.Partition, l.epoch
	part.Timestamp = earliest
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: l.part.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{part}}}
	resp, err := req.RequestWith(ctx, l.broker)
	if err != nil {
		return 0, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return 0, kerr.UnknownServerError
	}
	p := &resp.Topics[0].Partitions[0]
	if p.ErrorCode == 0 && p.Offset < 0 {
		return 0, kerr.OffsetNotAvailable
	}
	return p.Offset, kerr.ErrorForCode(p.ErrorCode)
}

// endOf returns the end of a former epoch. The offset is -1 if the log has no epochs.
func (l leaderLog) endOf(ctx context.Context, epoch int32) (keyrange.Position, error) {
	part := kmsg.OffsetForLeaderEpochRequestTopicPartition{Partition: l.part.Partition, CurrentLeaderEpoch: l.epoch, LeaderEpoch: epoch}
	req := kmsg.NewPtrOffsetForLeaderEpochRequest()
	req.ReplicaID = -1
	req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: l.part.Topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{part}}}
	resp, err := req.RequestWith(ctx, l.broker)
	if err != nil {
		return keyrange.Position{}, err
	}
	if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != 1 {
		return keyrange.Position{}, kerr.UnknownServerError
	}
	p := &resp.Topics[0].Partitions[0]
	return keyrange.Position{Offset: p.EndOffset, LeaderEpoch: p.LeaderEpoch}, kerr.ErrorForCode(p.ErrorCode)
}
