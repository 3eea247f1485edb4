package image

import "slices"

// transactionalSection stores [LaneImage.Transactional], as one flag for each split partition.
var transactionalSection = section{
	tag: 3,
	present: func(g *GroupImage) bool {
		return slices.ContainsFunc(laneImages(g), func(l *LaneImage) bool { return l.Transactional })
	},
	append: func(dst []byte, g *GroupImage) []byte {
		for _, l := range laneImages(g) {
			dst = appendFlag(dst, l.Transactional)
		}
		return dst
	},
	read: func(r *reader, g *GroupImage) {
		for _, l := range laneImages(g) {
			l.Transactional = r.flag()
		}
	},
}

func laneImages(g *GroupImage) (all []*LaneImage) {
	if g.Shared == nil {
		return nil
	}
	for _, p := range g.Shared.Partitions {
		if p != nil && p.Lanes != nil {
			all = append(all, p.Lanes)
		}
	}
	return all
}
