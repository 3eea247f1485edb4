// Package feature names the capabilities that daemons announce to each other, and says how far a cluster supports one.
package feature

import (
	"slices"
	"strconv"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/raftstore"
)

// A Feature is a capability that a daemon announces to the cluster, as a setting with the feature as its key and "1" as its value.
// During a rolling upgrade, the record types and APIs of a feature are used only once the other daemons have announced it. A release
// ignores the keys that it does not know. Keys are stored in the log and must never change.
//
// To add a feature, add a constant here and to the daemon's Config.features. Check it with the daemon's AllSupport before writing a new record
// type, and with [Support.Offers] before offering a new API.
type Feature string

// The features.
const (
	// Views: the records of views.
	Views Feature = "feature.views"
	// ViewGrowth: the records of views that have grown or have settings.
	ViewGrowth Feature = "feature.view-growth"
	// Advance: the records that advance committed offsets. Only a leader of v0.2.0 checks it; later ones check Summaries.
	Advance Feature = "feature.offset-rest"
	// Summaries: the records of summaries, and those that create or lower offsets of views.
	Summaries Feature = "feature.summaries"
	// Links: the records that link a group to Kafka's group of the same name, for adoption and the mirror.
	Links Feature = "feature.links"
	// Failover: the daemon responds to pings and knows the aliases of brokers (ADR 22).
	Failover Feature = "feature.failover"
	// ShareGroups: the daemon passes share groups through and accepts redirects (ADR 25).
	ShareGroups Feature = "feature.share-groups"
	// Consumer: the requests and records of the consumer protocol (KIP-848).
	Consumer Feature = "feature.consumer-protocol"
	// Gate: the daemon holds back EndTxn and InitProducerId, and as the leader responds to the gates of other daemons (ADR 23).
	Gate Feature = "feature.transaction-gate"
	// Racks: the daemon places a broker at a daemon of the broker's rack, as the leader and when it anticipates a placement.
	Racks Feature = "feature.racks"
	// Lanes: the records of lanes. The daemon serves lane numbers and responds to surveys.
	Lanes Feature = "feature.lanes"
	// Streams: the requests and records of streams groups (KIP-1071).
	Streams Feature = "feature.streams-protocol"
	// Origins: the records that store, with an advanced offset, the commit that it replaces.
	Origins Feature = "feature.advance-origins"
	// Lanes2: the records of lanes that v0.3.0 lacks (docs/internals/format.md).
	Lanes2 Feature = "feature.lanes.2"
	// Homes: the records and peer messages by which a group moves between Kafka and the daemon.
	Homes Feature = "feature.homes"
	// Scale: the records of scaled Kafka Streams applications. The daemon serves their scopes.
	Scale Feature = "feature.streams-scale"
	// Parks: the records and peer messages of parked keys and of the probe.
	Parks Feature = "feature.parks"
	// Positions: the records and peer messages that v0.4.0 lacks (docs/internals/format.md).
	Positions Feature = "feature.positions"
	// NoMerge: the record of lanes that are off and remember the mode no-merge.
	NoMerge Feature = "feature.lanes.no-merge"
)

// Transactions means that the daemon serves a transaction.version. Each level has its own key, because all daemons that
// announce a key must agree on its value.
func Transactions(level int16) Feature {
	return Feature("feature.transactions." + strconv.Itoa(int(level)))
}

// Support is how far a set of daemons supports a feature: the lowest value of any of them.
type Support int

// The degrees of support, from the lowest.
const (
	Unsupported    Support = iota // a daemon has announced itself without the feature
	VoterPending                  // a voter has not announced itself yet, or the members are not known
	LearnerPending                // a learner has not announced itself yet
	Supported                     // every daemon has announced the feature
)

// SupportBy returns how far members support f, according to their announcements in im.
func (f Feature) SupportBy(im *nodes.Image, members ...raftstore.Member) Support {
	if len(members) == 0 {
		return VoterPending
	}
	lowest := Supported
	for _, m := range members {
		switch n, announced := im.Node(m.ID); {
		case !announced && m.Voter:
			lowest = min(lowest, VoterPending)
		case !announced:
			lowest = min(lowest, LearnerPending)
		case !f.announcedBy(n):
			return Unsupported
		}
	}
	return lowest
}

func (f Feature) announcedBy(n nodes.Node) bool {
	return slices.ContainsFunc(n.Settings, func(s nodes.Setting) bool { return s.Key == string(f) })
}

// AnnouncedByAll reports whether every daemon in im has f. A node that is joining is not in im yet, and so withdraws nothing. It is
// for features that write no records, and needs no open log.
func (f Feature) AnnouncedByAll(im *nodes.Image) bool {
	return !slices.ContainsFunc(im.Nodes, func(n nodes.Node) bool { return !f.announcedBy(n) })
}

// Offers reports whether the API of a feature is offered to clients, given whether it was offered before. A node that is joining
// must not withdraw an API, which is fatal to Java clients: until it has announced itself, a learner does not count and a voter
// leaves the offer as it was.
func (s Support) Offers(before bool) bool { return s > VoterPending || s == VoterPending && before }
