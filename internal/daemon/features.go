package daemon

import (
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/cluster/feature"
	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/raftstore"
)

// features returns the features that a daemon announces while it serves a transaction.version.
func features(transactionVersion int32) (settings []nodes.Setting) {
	all := []feature.Feature{
		feature.Views, feature.ViewGrowth, feature.Advance, feature.Summaries, feature.Links, feature.Failover, feature.ShareGroups,
		feature.Consumer, feature.Gate, feature.Racks, feature.Lanes, feature.Streams, feature.Origins, feature.Lanes2, feature.Homes,
		feature.Scale, feature.Parks, feature.Positions, feature.NoMerge,
	}
	for level := range int16(transactionVersion) {
		all = append(all, feature.Transactions(level+1))
	}
	for _, f := range all {
		settings = append(settings, nodes.Setting{Key: string(f), Value: "1"})
	}
	return settings
}

// support returns how far the members of the cluster support f.
func (p *process) support(f feature.Feature) feature.Support {
	if !p.cfg.clustered() {
		return feature.Supported
	}
	im, members := p.Membership()
	return f.SupportBy(im, members...)
}

// AllSupport reports whether the records of f may be written. A member without f would stop at the first of them.
func (p *process) AllSupport(f feature.Feature) bool { return p.support(f) == feature.Supported }

// MembersWithout describes, for error messages, the members that have not announced f.
func (p *process) MembersWithout(f feature.Feature) (described []string) {
	if !p.cfg.clustered() {
		return nil
	}
	im, members := p.Membership()
	for _, m := range members {
		switch f.SupportBy(im, m) {
		case feature.VoterPending, feature.LearnerPending:
			described = append(described, fmt.Sprintf("node %d, which has not announced its release,", m.ID))
		case feature.Unsupported:
			n, _ := im.Node(m.ID)
			described = append(described, fmt.Sprintf("node %d (release %s)", m.ID, n.Release))
		case feature.Supported:
		}
	}
	return described
}

// Membership returns the announcements and the members of the Raft configuration; no members until the log is open.
func (p *process) Membership() (im *nodes.Image, members []raftstore.Member) {
	im, _ = p.nodes.Image()
	if store := p.store.Load(); store != nil {
		members = store.Members()
	}
	return im, members
}

// firstAnnouncementsTimeout is how long the first clients of a daemon wait for the voters' announcements.
const firstAnnouncementsTimeout = 2 * time.Second

// awaitAnnouncements delays the first ApiVersions responses until all voters have announced themselves. That matters just after the
// first start of a cluster, because a client keeps the versions that it gets first.
func (p *process) awaitAnnouncements() {
	store := p.store.Load()
	if store == nil || !p.cfg.clustered() {
		return
	}
	p.announcements.Do(func() {
		for timeout := time.After(firstAnnouncementsTimeout); ; {
			im, changed := p.nodes.Image()
			pending := func(m raftstore.Member) bool { _, announced := im.Node(m.ID); return m.Voter && !announced }
			if len(im.Nodes) > 0 && !slices.ContainsFunc(store.Members(), pending) {
				return
			}
			select {
			case <-changed:
			case <-timeout:
				return
			}
		}
	})
}
