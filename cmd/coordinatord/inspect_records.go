package main

import (
	"fmt"
	"strings"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// recordText formats a record as one line.
func recordText(rec image.Record) string {
	switch r := rec.(type) {
	case *image.OffsetCommit:
		n := 0
		for _, t := range r.Topics {
			n += len(t.Partitions)
		}
		return fmt.Sprintf("OffsetCommit group=%q generation=%d member=%q topics=%d partitions=%d", r.Group, r.Precondition.Generation, r.Precondition.MemberID, len(r.Topics), n)
	case *image.OffsetDelete:
		return fmt.Sprintf("OffsetDelete group=%q topics=%d expired=%t", r.Group, len(r.Topics), r.Expired)
	case *image.GroupMeta:
		return fmt.Sprintf("GroupMeta group=%q sequence=%d state=%s generation=%d members=%d", r.Group, r.Sequence, stateNames[r.Phase], r.Generation, len(r.Members))
	case *image.GroupDelete:
		return fmt.Sprintf("GroupDelete group=%q", r.Group)
	case *image.TopicUpsert:
		return fmt.Sprintf("TopicUpsert topic=%q id=%x partitions=%d", r.Name, r.ID, r.Partitions)
	case *image.ScaledApp:
		return fmt.Sprintf("ScaledApp group=%q sequence=%d phase=%s factor=%d target=%d", r.Name, r.Sequence, r.Phase, r.Factor, r.Target)
	case *image.Home:
		return fmt.Sprintf("Home group=%q epoch=%d phase=%s from_kafka=%t", r.Group, r.Epoch, r.Phase, r.FromKafka)
	case *image.Link:
		return fmt.Sprintf("Link group=%q sequence=%d mirrored=%t deleted=%t drop=%t topics=%d", r.Group, r.Sequence, r.Mirrored, r.Deleted, r.Drop, len(r.Topics))
	case *image.OffsetAdopt:
		return fmt.Sprintf("OffsetAdopt group=%q topics=%d", r.Group, len(r.Topics))
	case *image.TopicDrop:
		return fmt.Sprintf("TopicDrop topic=%q id=%x", r.Name, r.ID)
	case *image.OffsetRest:
		return fmt.Sprintf("OffsetRest group=%q topics=%d", r.Group, len(r.Topics))
	case *image.ViewGrowth:
		return fmt.Sprintf("ViewGrowth view=%q id=%x first=%d partitions=%d", r.Name, r.ID, r.First, r.Size)
	case *image.ViewUpdate:
		return fmt.Sprintf("ViewUpdate view=%q from=%x id=%x partitions=%d", r.Name, r.From, r.ID, r.Size)
	case *image.GroupImage:
		return fmt.Sprintf("GroupImage group=%q", r.Meta.Group)
	case *image.TxnStage:
		return txnStageText(r)
	case *image.TxnEnd:
		return txnEndText(r)
	case *image.ConsumerUpdate:
		return fmt.Sprintf("ConsumerUpdate group=%q sequence=%d epoch=%d target=%d begin=%t end=%t members=%d removed=%d",
			r.Group, r.Sequence, r.Epoch, r.TargetEpoch, r.Begin, r.End, len(r.Members), len(r.Removed))
	case *image.StreamsUpdate:
		return fmt.Sprintf("StreamsUpdate group=%q sequence=%d epoch=%d target=%d begin=%t topology=%t members=%d removed=%d",
			r.Group, r.Sequence, r.Epoch, r.TargetEpoch, r.Begin, r.Topology != nil, len(r.Members), len(r.Removed))
	case *image.ParkUpdate:
		return parkUpdateText(r)
	case *image.LaneOrder:
		return fmt.Sprintf("LaneOrder group=%q order=%q", r.Group, r.Rule)
	case *image.LaneLevel:
		return fmt.Sprintf("LaneLevel group=%q topic=%q partition=%d from=%v to=%d", r.Group, r.Topic, r.Partition, r.From, r.To)
	case *image.PauseUpdate:
		return fmt.Sprintf("PauseUpdate group=%q ends=%t reason=%q until=%d", r.Group, r.Ends, r.Reason, r.Until)
	case *image.ViewStarts:
		return fmt.Sprintf("ViewStarts group=%q partitions=%d", r.Group, len(r.Starts))
	case *image.PositionUpdate:
		return fmt.Sprintf("PositionUpdate group=%q positions=%d secured=%t awaited=%d", r.Group, len(r.List), r.AnySecured(), r.Awaited)
	case *image.LaneTrust:
		return fmt.Sprintf("LaneGuard group=%q state=%s findings=%d merges=%d", r.Group, r.Memory.State, len(r.Memory.Kept), len(r.Memory.Merges))
	case *image.LaneSwitch:
		return strings.TrimSpace(fmt.Sprintf("LaneSwitch group=%q mode=%s %s", r.Group, r.Mode, optionWords(r.Switch().Options)))
	case *image.LaneTable:
		return fmt.Sprintf("LaneTable topic=%q id=%x sequence=%d first=%d lanes=%d scope=%d holds=%d",
			r.Topic, r.ID, r.Sequence, r.First, len(r.Lanes)+len(r.Numbered), len(r.Scope), len(r.Holds))
	case *image.LaneDiff:
		return laneDiffText(r)
	case *image.RangeUpdate:
		return rangeUpdateText(r)
	case *image.RangeCommit:
		return rangeCommitText(r)
	}
	return fmt.Sprintf("%T", rec)
}
