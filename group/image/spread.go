package image

// NeedsFold reports whether the slots of a partition are at different offsets, and its present or next reader takes it whole.
func (im *Group) NeedsFold(p *PartitionImage) bool {
	return (!im.IsRange() || p.Lanes == nil && im.Ranges.PlainHolds(p)) && p.Spread() > 0
}
