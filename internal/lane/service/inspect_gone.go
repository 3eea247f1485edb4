package service

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/cluster/admin"
	"github.com/coordinatord/coordinatord/raftstore"
)

// promptFetch is how soon after a grant a fetch counts as the first although a daemon is gone. That one may only be cut off from the others,
// and a member that appears later may have come from it.
const promptFetch = 15 * time.Second

// goneDaemons are the members of the cluster that an inquiry leaves out.
type goneDaemons []raftstore.Member

// goneDaemons also returns the size of the cluster.
func (svc *Service) goneDaemons() (gone goneDaemons, size int) {
	if !svc.node.Clustered() {
		return nil, 1
	}
	_, members := svc.node.Membership()
	asked := svc.node.Peers()
	for _, m := range members {
		if m.ID != svc.node.ID() && !slices.ContainsFunc(asked, func(c *admin.Client) bool { return c.ID == m.ID }) {
			gone = append(gone, m)
		}
	}
	return gone, len(members)
}

// mayHaveServed reports whether one of them may have had the first fetch of a grant that this leader made so long ago.
func (gone goneDaemons) mayHaveServed(age time.Duration) bool {
	return slices.ContainsFunc(gone, func(m raftstore.Member) bool { return age > promptFetch || m.Silent >= 0 && m.Silent <= age })
}
