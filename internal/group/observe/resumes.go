package observe

import "slices"

// SeenToResumeAfter reports whether this leader has seen a member begin one offset after the committed one.
func (g *Group) SeenToResumeAfter() bool { return g.resumes.after }

// ResumesAtCommit reports whether a present grant was begun exactly at its committed offset. That proves nothing of a member that may have
// kept its position, nor at offset 0, below which no client can commit.
func (g *Group) ResumesAtCommit() bool {
	return slices.ContainsFunc(g.held, func(h *holding) bool { return h.FirstKnown && !h.kept && h.low.Offset > 0 && h.First == h.low.Offset })
}
