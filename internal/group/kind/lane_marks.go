package kind

import (
	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/mark"
	"github.com/coordinatord/coordinatord/keyrange"
)

// PlaceOf names a lane of the group for [LaneState.Marks].
func (g *Group) PlaceOf(pi *image.PartitionImage, slots keyrange.Range) mark.Place {
	return mark.Place{Topic: pi.Topic, ID: pi.ID, Lane: lane.Lane{Partition: pi.Partition, Range: slots}, Order: g.Image.Order}
}

// fenceTerms reads the terms of a mark from the image.
func (s *LaneState) fenceTerms(group string, p mark.Place) mark.Terms {
	memory := s.leader.Durable.LaneTrust(group)
	t := mark.Terms{
		Stored: -1,
		// A daemon of v0.5.0 serves lanes without reporting it.
		Lifted:       s.Options(group).Force || !s.leader.Config.Reached(version.V2),
		ResumesAfter: memory.ResumesAfter || !memory.Resumed,
		OwnOffsets:   s.ConfiguredMode(group) == lane.NoMerge,
	}
	if im := s.leader.Durable.Group(group); im != nil && im.Ranges != nil {
		if pi := im.Ranges.Partition(p.Topic, p.ID, p.Lane.Partition); pi != nil {
			low, _ := pi.Frontier.Low(p.Lane.Range)
			t.Stored, t.All = low.Offset, &pi.Frontier
		}
	}
	return t
}
