package daemon

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/raftstore"
)

// A feature is a capability that a daemon announces to the cluster, as a setting with the feature as its key and "1" as its value.
// During a rolling upgrade, the record types and APIs of a feature are used only once the other daemons have announced it. A release
// ignores the keys that it does not know. Keys are stored in the log and must never change.
//
// To add a feature, add a constant here and to [Config.features]. Check it with [process.allSupport] before writing a new record
// type, and with [support.offers] before offering a new API.
type feature string

const (
	// featureViews: the records of views.
	featureViews feature = "feature.views"
	// featureViewGrowth: the records of views that have grown or have settings.
	featureViewGrowth feature = "feature.view-growth"
	// featureAdvance: the records that advance committed offsets. Only a leader of v0.2.0 checks it; later ones check featureSummaries.
	featureAdvance feature = "feature.offset-rest"
	// featureSummaries: the records of summaries, and those that create or lower offsets of views.
	featureSummaries feature = "feature.summaries"
	// featureLinks: the records that link a group to Kafka's group of the same name, for adoption and the mirror.
	featureLinks feature = "feature.links"
	// featureFailover: the daemon responds to pings and knows the aliases of brokers (ADR 22).
	featureFailover feature = "feature.failover"
	// featureShareGroups: the daemon passes share groups through and accepts redirects (ADR 25).
	featureShareGroups feature = "feature.share-groups"
	// featureConsumer: the requests and records of the consumer protocol (KIP-848).
	featureConsumer feature = "feature.consumer-protocol"
	// featureGate: the daemon holds back EndTxn and InitProducerId, and as the leader responds to the gates of other daemons (ADR 23).
	featureGate feature = "feature.transaction-gate"
	// featureRacks: the daemon places a broker at a daemon of the broker's rack, as the leader and when it anticipates a placement.
	featureRacks feature = "feature.racks"
	// featureLanes: the records of lanes. The daemon serves lane numbers and responds to surveys.
	featureLanes feature = "feature.lanes"
	// featureStreams: the requests and records of streams groups (KIP-1071).
	featureStreams feature = "feature.streams-protocol"
	// featureOrigins: the records that store, with an advanced offset, the commit that it replaces.
	featureOrigins feature = "feature.advance-origins"
	// featureLanes2: the records of lanes that v0.3.0 lacks (docs/internals/format.md).
	featureLanes2 feature = "feature.lanes.2"
	// featureHomes: the records and peer messages by which a group moves between Kafka and the daemon.
	featureHomes feature = "feature.homes"
	// featureScale: the records of scaled Kafka Streams applications. The daemon serves their scopes.
	featureScale feature = "feature.streams-scale"
	// featureParks: the records and peer messages of parked keys and of the probe.
	featureParks feature = "feature.parks"
	// featurePositions: the records and peer messages that v0.4.0 lacks (docs/internals/format.md).
	featurePositions feature = "feature.positions"
)

// featureTransactions means that the daemon serves a transaction.version. Each level has its own key, because all daemons that
// announce a key must agree on its value.
func featureTransactions(level int16) feature {
	return feature("feature.transactions." + strconv.Itoa(int(level)))
}

// features returns the features that a daemon with this configuration announces.
func (c *Config) features() (settings []nodes.Setting) {
	all := []feature{
		featureViews, featureViewGrowth, featureAdvance, featureSummaries, featureLinks, featureFailover, featureShareGroups,
		featureConsumer, featureGate, featureRacks, featureLanes, featureStreams, featureOrigins, featureLanes2, featureHomes,
		featureScale, featureParks, featurePositions,
	}
	for level := range int16(c.TransactionVersion) {
		all = append(all, featureTransactions(level+1))
	}
	for _, f := range all {
		settings = append(settings, nodes.Setting{Key: string(f), Value: "1"})
	}
	return settings
}

// support is how far a set of daemons supports a feature: the lowest value of any of them.
type support int

const (
	unsupported    support = iota // a daemon has announced itself without the feature
	voterPending                  // a voter has not announced itself yet, or the members are not known
	learnerPending                // a learner has not announced itself yet
	supported                     // every daemon has announced the feature
)

// supportBy returns how far members support f, according to their announcements in im.
func (f feature) supportBy(im *nodes.Image, members ...raftstore.Member) support {
	if len(members) == 0 {
		return voterPending
	}
	lowest := supported
	for _, m := range members {
		switch n, announced := im.Node(m.ID); {
		case !announced && m.Voter:
			lowest = min(lowest, voterPending)
		case !announced:
			lowest = min(lowest, learnerPending)
		case !f.announcedBy(n):
			return unsupported
		}
	}
	return lowest
}

func (f feature) announcedBy(n nodes.Node) bool {
	return slices.ContainsFunc(n.Settings, func(s nodes.Setting) bool { return s.Key == string(f) })
}

// announcedByAll reports whether every daemon in im has f. A node that is joining is not in im yet, and so withdraws nothing. It is
// for features that write no records, and needs no open log.
func (f feature) announcedByAll(im *nodes.Image) bool {
	return !slices.ContainsFunc(im.Nodes, func(n nodes.Node) bool { return !f.announcedBy(n) })
}

// offers reports whether the API of a feature is offered to clients, given whether it was offered before. A node that is joining
// must not withdraw an API, which is fatal to Java clients: until it has announced itself, a learner does not count and a voter
// leaves the offer as it was.
func (s support) offers(before bool) bool { return s > voterPending || s == voterPending && before }

// support returns how far the members of the cluster support f.
func (p *process) support(f feature) support {
	if !p.cfg.clustered() {
		return supported
	}
	im, members := p.membership()
	return f.supportBy(im, members...)
}

// allSupport reports whether the records of f may be written. A member without f would stop at the first of them.
func (p *process) allSupport(f feature) bool { return p.support(f) == supported }

// membersWithout describes, for error messages, the members that have not announced f.
func (p *process) membersWithout(f feature) (described []string) {
	if !p.cfg.clustered() {
		return nil
	}
	im, members := p.membership()
	for _, m := range members {
		switch f.supportBy(im, m) {
		case voterPending, learnerPending:
			described = append(described, fmt.Sprintf("node %d, which has not announced its release,", m.ID))
		case unsupported:
			n, _ := im.Node(m.ID)
			described = append(described, fmt.Sprintf("node %d (release %s)", m.ID, n.Release))
		case supported:
		}
	}
	return described
}

// membership returns the announcements and the members of the Raft configuration; no members until the log is open.
func (p *process) membership() (im *nodes.Image, members []raftstore.Member) {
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
