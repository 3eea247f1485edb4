package consumer

import (
	"fmt"
	"slices"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// Group is a KIP-848 consumer group on the Raft leader: the committed state (its image), and on top of it the changes that are not
// committed yet (the working copy).
type Group struct {
	*kind.Group
	kind.MemberSet[member]
	image.ConsumerEpochs
	kind.WorkingCopy[member] // refers to the three fields above

	// Indexes of the members, which [Group.count] maintains.
	owners         map[ownedPartition]*member
	subscribers    map[string]int // by topic
	votes          map[string]int // by assignor
	protocolCounts kind.Offers    // the protocols that classic members support
	classicMembers int

	assignor string             // the assignor of the current group epoch
	config   *event.GroupConfig // from the last heartbeat

	holdingsDue bool // the holdings have changed since the targets were last compared with them
	paused      bool // the group epoch is one of an operator's pause
}

// partition is a partition as classic members name it.
type partition struct {
	topic  string
	number int32
}

// ownedPartition has the topic id too: a recreated topic need not wait for the revocation of the deleted one's partitions.
type ownedPartition struct {
	partition
	id image.TopicID // zero: the image did not have the topic when a classic member was converted
}

func keyOf(p image.Grant) ownedPartition {
	return ownedPartition{partition{p.Topic, p.Partition}, p.ID}
}

// New returns a consumer group that is empty until [Group.Begin].
func New(base *kind.Group) *Group {
	g := &Group{
		Group: base, MemberSet: kind.NewMemberSet[member](),
		owners: make(map[ownedPartition]*member), subscribers: make(map[string]int), votes: make(map[string]int), protocolCounts: make(kind.Offers),
	}
	g.WorkingCopy = kind.NewWorkingCopy(base, &g.MemberSet, &g.ConsumerEpochs, kind.Hooks[member]{
		Common:     func(mb *member) *kind.EpochMember { return &mb.EpochMember },
		LoadGroup:  func() { g.ConsumerEpochs, g.assignor = g.Image.Consumers.ConsumerEpochs, g.Image.Protocol },
		LoadMember: func(mb *member, i int) { g.add(mb, &g.Image.Consumers.Members[i]) },
		Count:      g.count, Publish: g.publish, AfterLeaves: g.afterLeaves, Record: g.record,
	})
	return g
}

// Activate loads the members of the image, each with a fresh session timeout.
func (g *Group) Activate(from *kind.Conversion) {
	g.WorkingCopy.Activate(from != nil)
	if from != nil {
		g.Report(event.ConsumerGroupBegun, "", "")
	}
}

func (g *Group) publish() {
	g.State = kind.StateByEpochs(g.ConsumerEpochs, len(g.Members), g.Reconciling)
	g.Generation, g.ProtocolType = min(g.Epoch, g.Image.Generation), consumerproto.Type
}

// record returns the ConsumerUpdate of the pending changes. It converts the group to a classic one if only classic members are left.
func (g *Group) record(sequence uint64, changed []*member, removed []string) (image.Record, func()) {
	protocol := ""
	if len(removed) > 0 || g.MemberLeft {
		protocol = g.downgradeTo()
	}
	if protocol == "" && g.MemberLeft {
		g.bumpEpoch("") // a join has cancelled the downgrade
	}
	r := &image.ConsumerUpdate{Group: g.Name, Sequence: sequence, Time: g.Leader.Wall, ConsumerEpochs: g.ConsumerEpochs, Protocol: g.assignor, Removed: removed}
	if protocol != "" {
		stable := kind.StateByEpochs(g.ConsumerEpochs, len(g.Members), g.Reconciling) == kind.StateStable
		r.End, r.Protocol, r.Rebalance = true, protocol, g.MemberLeft || !stable ||
			slices.ContainsFunc(g.Members, func(mb *member) bool { return mb.Protocols[0].Name != protocol }) // the protocol of its JoinGroup response
	}
	for _, mb := range changed {
		r.Members = append(r.Members, mb.state)
	}
	return r, func() {
		for i, mb := range changed {
			mb.committedEpoch = r.Members[i].Epoch
		}
	}
}

// Deactivate drops the changes that were not proposed, and leaves their requests to the group type that replaces this one.
func (g *Group) Deactivate() kind.Conversion {
	conversion := kind.Conversion{Members: make(map[string]kind.FormerMember, len(g.Members)), Why: "the last member of the consumer protocol has left"}
	for _, mb := range g.Members {
		conversion.Members[mb.ID] = kind.FormerMember{Generation: mb.committedEpoch, SessionEnd: mb.Expiry.Due()}
	}
	conversion.Requests = g.WorkingCopy.Deactivate()
	return conversion
}

// Check verifies the invariants I6 (member index), I11 (timers) and I18 (single owner) of package group.
func (g *Group) Check() error {
	held, reconciling := 0, 0
	for _, mb := range g.Members {
		for _, p := range slices.Concat(mb.state.Assigned, mb.state.Revoking) {
			if held++; g.owners[keyOf(p)] != mb {
				return fmt.Errorf("invariant I18 (single owner): %s is not the only owner of %s-%d", mb.ID, p.Topic, p.Partition)
			}
		}
		if !mb.state.Reconciled(g.TargetEpoch) {
			reconciling++
		}
	}
	if held != len(g.owners) || reconciling != g.Reconciling {
		return fmt.Errorf("invariant I18 (single owner): members own %d partitions and the index has %d; %d members are reconciling and the counter is %d", held, len(g.owners), reconciling, g.Reconciling)
	}
	return g.CheckMembers()
}
