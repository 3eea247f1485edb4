package assignment

import "slices"

// shedExcess frees the tail end of the load that the fullest workers hold beyond their shares, if other workers have nothing. Many workers
// have then joined at once, and that load is best divided as if it had never been assigned.
func (l *line) shedExcess() {
	if !slices.ContainsFunc(l.hold[1:], func(h holder) bool { return h.load == 0 }) {
		return
	}
	for w := int32(1); w < l.workers(); w++ {
		h := &l.hold[w]
		if h.level < shedAbove {
			continue
		}
		parts := make([]int32, len(h.has))
		for i := range h.has {
			parts[i] = h.has[i].partition
		}
		slices.Sort(parts)
		keep := h.share
		for _, p := range parts {
			for _, s := range slices.Clone(l.parts[p].spans) {
				if s.holder != w {
					continue
				}
				if s.load > keep {
					l.take(&window{partition: p, from: l.parts[p].cut(&s, keep), to: s.to}, unassigned)
				}
				keep -= min(keep, s.load)
			}
		}
	}
}
