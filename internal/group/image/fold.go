package image

import (
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Fold returns the one position that stands for all slots of a partition: the lowest, but not below the log start offset unless all
// unparked slots are. Below the log start a consumer follows auto.offset.reset, and latest would skip the records of keys that have lost none.
func (p *PartitionImage) Fold(logStart int64) keyrange.Position {
	low := p.Frontier.LowWatermark()
	if high, _ := p.UnparkedFrontier().High(keyrange.Whole()); low.Offset < logStart && logStart <= high.Offset && !plant.FoldBelowStart {
		return keyrange.Position{Offset: logStart, LeaderEpoch: keyrange.NoLeaderEpoch}
	}
	return low
}

// Spread returns by how many offsets the foremost slot of a partition is ahead of the lowest. It bounds the processed records that come
// again if the partition is read as a whole.
func (p *PartitionImage) Spread() int64 {
	high, _ := p.Frontier.High(keyrange.Whole())
	return high.Offset - p.Frontier.LowWatermark().Offset
}
