package image

// NeedsFold reports whether the slots of a partition are at different offsets, and its present or next reader takes it whole.
func (im *Group) NeedsFold(p *PartitionImage) bool {
	return (!im.IsRange() || p.Lanes == nil && im.Ranges.PlainHolds(p)) && p.Spread() > 0
}

// Spread returns the sum of [PartitionImage.Spread] over all partitions of a group, which may be nil.
func (im *Group) Spread() (spread int64) {
	if im == nil || im.Ranges == nil {
		return 0
	}
	for _, p := range im.Ranges.Partitions {
		spread += p.Spread()
	}
	return spread
}

// SplitPartitions returns a new list of the partitions that a group, which may be nil, has split into lanes.
func (im *Group) SplitPartitions() (split []*PartitionImage) {
	if im == nil || im.Ranges == nil {
		return nil
	}
	for _, p := range im.Ranges.Partitions {
		if p.Lanes != nil {
			split = append(split, p)
		}
	}
	return split
}

// LaneSpread returns the sum of [PartitionImage.Spread] over the split partitions of a group, which may be nil.
func (im *Group) LaneSpread() (spread int64) {
	for _, p := range im.SplitPartitions() {
		spread += p.Spread()
	}
	return spread
}

// Uneven reports whether one offset for the whole partition would repeat committed records, or end a park.
func (p *PartitionImage) Uneven() bool { return p.HasParks() || p.Spread() > 0 }
