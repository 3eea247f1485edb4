package daemon

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/raftstore"
)

// promptFetch is how soon after a grant a fetch counts as the first although a daemon is gone. That one may only be cut off from the others,
// and a member that appears later may have come from it.
const promptFetch = 15 * time.Second

// goneDaemons are the members of the cluster that an inquiry leaves out.
type goneDaemons []raftstore.Member

// goneDaemonsOf also returns the size of the cluster.
func goneDaemonsOf(p *process) (gone goneDaemons, size int) {
	if !p.cfg.clustered() {
		return nil, 1
	}
	im, members := p.membership()
	asked := surveyTargets(p.cfg.NodeID, im, members)
	for _, m := range members {
		if m.ID != p.cfg.NodeID && !slices.Contains(asked, m.ID) {
			gone = append(gone, m)
		}
	}
	return gone, len(members)
}

// mayHaveServed reports whether one of them may have had the first fetch of a grant that this leader made so long ago.
func (gone goneDaemons) mayHaveServed(age time.Duration) bool {
	return slices.ContainsFunc(gone, func(m raftstore.Member) bool { return age > promptFetch || m.Silent >= 0 && m.Silent <= age })
}
