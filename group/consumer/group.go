package consumer

import (
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
)

// Group is a KIP-848 consumer group on the Raft leader: the committed state (its image), and on top of it the changes that are not
// committed yet (the working copy).
type Group struct {
	*kind.Group
	kind.Roster[member]
	image.ConsumerEpochs
	active   bool   // between Begin and Retire
	sequence uint64 // of the image on which the working copy is based

	// Indexes of the members, which [Group.count] maintains.
	owners         map[ownedPartition]*member
	subscribers    map[string]int // by topic
	votes          map[string]int // by assignor
	protocolCounts kind.Offers    // the protocols that classic members support
	classicMembers int
	reconciling    int // members that have not reached the target

	assignor     string             // the assignor of the current group epoch
	topicChanges uint64             // one more than the image's count of topic changes when TopicsHash was last checked; 0: the subscribed topics have changed
	config       *event.GroupConfig // from the last heartbeat
	targetAt     time.Duration      // when the targets were last computed; negative: the next are computed at once

	next     batch  // changes that are not proposed yet
	proposed *batch // nil: this Group has no proposal in flight

	failedSequence uint64        // of the last record that was reported as failed
	retry          kind.Deadline // finds out whether that record was committed after all, unless a request does first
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
	return &Group{
		Group: base, Roster: kind.NewRoster[member](), targetAt: -1,
		owners: make(map[ownedPartition]*member), subscribers: make(map[string]int), votes: make(map[string]int), protocolCounts: make(kind.Offers),
	}
}

// Begin loads the members of the image, each with a fresh session timeout.
func (g *Group) Begin(from *kind.Legacy) {
	g.active = true
	g.retry = g.NewDeadline(func() {
		g.refresh()
		g.resolveOutcome()
		g.Proceed()
	})
	g.load(from != nil)
	if from != nil {
		g.notice(event.ConsumerGroupBegun, "", "")
	}
}

// load resets the working copy to the image. Sessions keep running. With resend, each member gets its assignment again.
func (g *Group) load(resend bool) {
	im := g.Image
	for _, mb := range g.Members {
		g.count(mb, -1)
		if im.MemberIndex(mb.ID) < 0 {
			g.disarm(mb)
		}
	}
	before := g.ByID
	g.Roster = kind.NewRoster[member]()
	g.sequence, g.ConsumerEpochs, g.assignor, g.topicChanges = im.Sequence, im.Consumers.ConsumerEpochs, im.Protocol, 0
	for i := range im.Consumers.Members {
		mb := before[im.Members[i].MemberID]
		if mb == nil {
			mb = g.newMember()
		}
		mb.dirty, mb.inFlight, mb.resend = false, false, resend
		g.add(mb, &im.Consumers.Members[i])
	}
	g.publish()
}

// refresh catches up with a record that was reported as failed but was committed. If changes are pending, their proposal is rejected
// for its old sequence number, and that causes the reload.
func (g *Group) refresh() {
	if g.sequence != g.Image.Sequence && g.proposed == nil && g.next.changes == 0 {
		g.load(true)
	}
}

// publish updates the state that ListGroups and metrics report.
func (g *Group) publish() {
	g.State, g.Generation, g.ProtocolType = stateOf(g.ConsumerEpochs, len(g.Members), g.reconciling), min(g.Epoch, g.Image.Generation), consumerproto.Type
}

func stateOf(e image.ConsumerEpochs, members, reconciling int) kind.State {
	switch {
	case members == 0:
		return kind.StateEmpty
	case e.TargetEpoch < e.Epoch:
		return kind.StateAssigning
	case reconciling > 0:
		return kind.StateReconciling
	}
	return kind.StateStable
}

func (g *Group) notice(what event.NoticeKind, memberID, reason string) {
	n := event.Notice{Kind: what, Group: g.Name, Generation: g.Epoch, Member: memberID, Reason: reason}
	if memberID == "" {
		n.Count = len(g.Members)
	}
	g.Notice(n)
}

// Retire drops the changes that were not proposed, and leaves their requests to the group type that replaces this one.
func (g *Group) Retire() kind.Legacy {
	g.active = false
	g.Timers.Disarm(&g.retry)
	legacy := kind.Legacy{Members: make(map[string]kind.FormerMember, len(g.Members)), Why: "the last member of the consumer protocol has left"}
	for _, mb := range g.Members {
		legacy.Members[mb.ID] = kind.FormerMember{Generation: mb.committedEpoch, SessionEnd: mb.Expiry.Due()}
		g.disarm(mb)
	}
	for _, a := range g.takeNext().responses {
		g.Parked--
		legacy.Requests = append(legacy.Requests, a.request)
	}
	return legacy
}

// Resign answers all delayed requests with NotCoordinator.
func (g *Group) Resign() { g.refuse(g.takeNext().responses, image.NotCoordinator) }

// Idle reports whether the group is empty and has no pending change.
func (g *Group) Idle() bool {
	return len(g.Members) == 0 && g.next.changes == 0 && g.proposed == nil && !g.retry.Armed()
}

// TicketGone does nothing: no member waits for another to join.
func (*Group) TicketGone(bool) {}

// TopicLost does nothing: the next heartbeat checks the topics.
func (*Group) TopicLost(string) {}

// OffsetsListed does nothing: a consumer group looks up no offsets.
func (*Group) OffsetsListed([]event.ListedOffset) {}

// Check verifies the invariants I6 (member index), I11 (timers) and I18 (single owner) of package group.
func (g *Group) Check() error {
	held, reconciling := 0, 0
	for _, mb := range g.Members {
		if !mb.Expiry.Armed() {
			return fmt.Errorf("invariant I11 (timers): member %s has no session timer", mb.ID)
		}
		for _, p := range slices.Concat(mb.state.Assigned, mb.state.Revoking) {
			if held++; g.owners[keyOf(p)] != mb {
				return fmt.Errorf("invariant I18 (single owner): %s is not the only owner of %s-%d", mb.ID, p.Topic, p.Partition)
			}
		}
		if !mb.state.Reconciled(g.TargetEpoch) {
			reconciling++
		}
	}
	if held != len(g.owners) || reconciling != g.reconciling {
		return fmt.Errorf("invariant I18 (single owner): members own %d partitions and the index has %d; %d members are reconciling and the counter is %d", held, len(g.owners), reconciling, g.reconciling)
	}
	return g.CheckIndex(func(mb *member) *kind.Member { return &mb.Member })
}
