package observe

import (
	"maps"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// maxCasualMembers bounds the groups without lanes whose grants are noted at OffsetFetch, which costs a pass over all assignments.
const maxCasualMembers = 32

// maxUnstored is the room for the client ids of static members whose first rebalance has not ended.
const maxUnstored = 256

// Group is the knowledge of one group of any kind. The zero value is that of a group without members. Times are on the machine's clock.
type Group struct {
	inherited map[string]bool   // the members that this leader has not seen join
	asked     map[string]bool   // the client ids of members under which OffsetFetch was sent
	renamed   map[string]string // by instance id: the client id of a static member's last join, which the image may lack

	// As of the image with this sequence number, if members is not nil.
	sequence  uint64
	members   map[string]*member
	holdings  map[part]*holding // also those that no member has taken from their last owner yet
	held      []*holding
	fromStart map[string]bool // that of all members together
	behind    bool            // an assignment was not followed

	askedAt, foundAt time.Duration // of the last inspection, and of the last one with a result
	inspected        bool          // there was a result
	unguarded        bool
	resumes          resumption
	changedAt        time.Duration // the last join or grant

	after      *bool    // whether the latest member that began as expected did so after the committed offset; nil: none has
	laneStray  string   // the evidence of the latest lane that was begun below its committed offset
	wholeStray *holding // the latest whole partition that was not begun at its committed offset
}

type member struct {
	id         string
	client     image.Client
	generation int32           // of an eager member's assignment; else 0
	access     map[string]bool // READ by topic; missing: not known
	unchecked  bool            // access may lack a subscribed topic
	fetches    bool            // an inspection has found a fetch under its client id
	oldFetch   bool
	version    int16         // of Fetch, if oldFetch
	reached    time.Duration // it has committed a record that it fetched after this look; see queue.go

	unknownLibrary bool
	fromStart      map[string]bool // by topic: without an offset it has always begun at the log start; missing: not known
}

// part is a lane or a whole partition.
type part struct {
	topic     string
	partition int32
	slots     keyrange.Range
}

// holding is one grant of a part.
type holding struct {
	part
	event.Reading
	id         image.TopicID // of the topic at the grant; zero until it is known
	member     *member
	number     int32
	generation int32
	sequence   uint64 // of the last image that had it

	queued    fetchedBy
	timing    timing
	kept      bool // the member was also its last owner, and may have kept its position
	judged    bool
	told      bool // the member has got its offset from OffsetFetch
	connected bool // at the last look
	withheld  bool // it is a whole partition that was granted under a hold
	// The lowest and the highest of the committed offset at the grant and those that OffsetFetch has returned since.
	low  keyrange.Position
	high int64

	chosen       int64 // the offset of the challenge under which it was granted; 0: none
	answer       Answer
	answerOffset int64
}

// timing says whether the GrantedAt of a holding precedes the member's first fetch.
type timing uint8

const (
	late timing = iota
	timelyIfTold
	timely
)

// Inherit begins with the members of an image, which may be nil.
func (g *Group) Inherit(im *image.Group) {
	if im == nil || len(im.Members) == 0 {
		return
	}
	g.behind = true
	g.inherited = make(map[string]bool, len(im.Members))
	for i := range im.Members {
		g.inherited[im.Members[i].MemberID] = true
	}
}

// Changed takes each change of the image. Unless the group has lanes, it costs nothing.
func (g *Group) Changed(st *image.State, im *image.Group, lanes bool, now time.Duration) {
	switch {
	case im == nil || len(im.Members) == 0:
		*g = Group{renamed: g.renamed}
	case !lanes:
		g.behind = g.behind || im.Phase == image.PhaseStable // no other phase has grants
	case g.behind:
		g.follow(st, im, late, now)
	default:
		g.follow(st, im, timely, now)
	}
}

// Told takes the response to an OffsetFetch. The host does not count: a client may use several connections.
func (g *Group) Told(st *image.State, im *image.Group, clientID string, topics []event.FetchedTopic, now time.Duration) {
	if im == nil || (!g.asked[clientID] || len(g.renamed) > 0) && !g.noteAsked(im, clientID) {
		return
	}
	if len(im.Members) <= maxCasualMembers {
		g.follow(st, im, timelyIfTold, now)
	}
	for _, t := range topics {
		for _, p := range t.Partitions {
			h := g.holdings[partOf(st, t.Topic, p.Partition)]
			if h == nil || h.member.client.ID != clientID || p.Code != image.None {
				continue
			}
			h.told = true
			if h.judged {
				continue
			}
			h.low.Offset = min(h.low.Offset, p.Offset)
			h.high = max(h.high, p.Offset)
			if h.timing == timelyIfTold {
				h.timing = timely
			}
		}
	}
}

// Rejoins takes the JoinGroup of a static member. As in Kafka, a replacement keeps the client id of its predecessor in the image,
// even if that was not stored yet.
func (g *Group) Rejoins(im *image.Group, instanceID, clientID string) {
	if im == nil || slices.ContainsFunc(im.Members, func(mi image.MemberImage) bool {
		return mi.InstanceID != nil && *mi.InstanceID == instanceID && mi.Client.ID == clientID
	}) {
		return
	}
	g.forgetFormer(im)
	if g.renamed == nil {
		g.renamed = make(map[string]string)
	}
	g.renamed[instanceID] = clientID
}

// joinedAs returns the client id of a member's last join.
func (g *Group) joinedAs(mi *image.MemberImage) string {
	if mi.InstanceID != nil {
		if id, ok := g.renamed[*mi.InstanceID]; ok {
			return id
		}
	}
	return mi.Client.ID
}

// noteAsked adds a client id to those that have asked, and reports false if it is no member's.
func (g *Group) noteAsked(im *image.Group, clientID string) (member bool) {
	g.forgetFormer(im)
	for i := range im.Members {
		mi := &im.Members[i]
		if mi.InstanceID != nil && g.joinedAs(mi) == mi.Client.ID {
			delete(g.renamed, *mi.InstanceID)
		}
		if mi.Client.ID == clientID || g.joinedAs(mi) == clientID {
			g.asked[mi.Client.ID], g.asked[clientID] = true, true
			member = true
		}
	}
	return member
}

// forgetFormer drops the client ids of former members, once they outnumber the present ones.
func (g *Group) forgetFormer(im *image.Group) {
	if g.asked != nil && len(g.asked)+len(g.renamed) <= 6*len(im.Members)+maxUnstored {
		return
	}
	asked, present := make(map[string]bool), make(map[string]bool)
	for i := range im.Members {
		mi := &im.Members[i]
		if g.asked[mi.Client.ID] {
			asked[mi.Client.ID], asked[g.joinedAs(mi)] = true, true
		}
		if mi.InstanceID != nil {
			present[*mi.InstanceID] = true
		}
	}
	g.asked = asked
	maps.DeleteFunc(g.renamed, func(instanceID, _ string) bool { return !present[instanceID] })
}

func partOf(st *image.State, topic string, number int32) part {
	p := part{topic: topic, partition: number, slots: keyrange.Whole()}
	if table := st.LaneTable(topic); table != nil && table.ID == st.PresentID(topic, image.TopicID{}) {
		if l, ok := table.Lane(number); ok {
			p.partition, p.slots = l.Partition, l.Range
		}
	}
	return p
}

// committed returns the committed offset of a part; -1 if there is none.
func (p *part) committed(st *image.State, im *image.Group) keyrange.Position {
	id := st.PresentID(p.topic, image.TopicID{})
	at, ok := im.Committed(p.topic, id, p.partition)
	if !ok {
		return keyrange.Position{Offset: -1, LeaderEpoch: keyrange.NoLeaderEpoch}
	}
	if im.Ranges != nil {
		if pi := im.Ranges.Partition(p.topic, id, p.partition); pi != nil && pi.Lanes != nil {
			at, _ = pi.Frontier.Low(p.slots)
			if pi.LaneCommit(p.slots).Offset < 0 { // its member starts by its reset policy
				at.Offset = -1
			}
		}
	}
	return at
}

// follow brings members and holdings up to the image. New grants get the timing.
func (g *Group) follow(st *image.State, im *image.Group, t timing, now time.Duration) {
	if im.Phase != image.PhaseStable || im.ProtocolType != consumerproto.Type {
		return
	}
	g.behind = false
	first, before := g.members == nil, g.sequence
	if !first && before == im.Sequence {
		return
	}
	if first {
		g.holdings = make(map[part]*holding)
	}
	g.sequence = im.Sequence
	members := g.followMembers(im, now)
	g.held = make([]*holding, 0, len(g.held))
	st.EachHeld(im, func(i int, topic string, _, number int32) {
		if im.IsWorker(i) {
			return
		}
		m, p := members[i], partOf(st, topic, number)
		h := g.holdings[p]
		if h != nil && h.sequence == im.Sequence {
			return
		}
		kept := h != nil && h.member == m && h.number == number
		if !kept || h.sequence != before || h.generation != m.generation {
			// A conversion gives a member back the partition that it is revoking, which it may have had from the last leader.
			unseen := g.inherited[m.id] && (first || t == late || h == nil && p.slots == keyrange.Whole())
			h = &holding{
				part: p, GrantedAt: now, member: m, number: number, generation: m.generation,
				timing: t, kept: kept, low: p.committed(st, im),
			}
			h.id = st.PresentID(topic, image.TopicID{})
			h.high = h.low.Offset
			h.noteHolds(st, im.Name)
			if unseen && (first || !h.withheld && h.chosen == 0) { // a challenge is always this leader's grant
				h.timing = late
			}
			g.holdings[p], g.changedAt = h, now
		}
		h.sequence = im.Sequence
		g.held = append(g.held, h)
	})
	if len(g.holdings) == len(g.held) {
		return
	}
	maps.DeleteFunc(g.holdings, func(p part, h *holding) bool {
		return h.sequence != im.Sequence && (g.members[h.member.id] != h.member || partOf(st, p.topic, h.number) != p)
	})
}

// followMembers returns the members in the order of the image.
func (g *Group) followMembers(im *image.Group, now time.Duration) []*member {
	ordered := make([]*member, len(im.Members))
	if g.members == nil {
		g.members = make(map[string]*member, len(im.Members))
	}
	for i := range im.Members {
		mi := &im.Members[i]
		m := g.members[mi.MemberID]
		if m == nil {
			m = &member{id: mi.MemberID, unchecked: true}
			g.members[m.id] = m
			g.changedAt = now
		}
		m.client, m.generation = mi.Client, im.EagerGeneration(i)
		ordered[i] = m
	}
	if len(g.members) == len(im.Members) {
		return ordered
	}
	maps.DeleteFunc(g.members, func(id string, _ *member) bool { return im.MemberIndex(id) < 0 })
	clear(g.fromStart)
	for _, m := range g.members { // the order is not seen
		for topic, fromStart := range m.fromStart { // the order is not seen
			g.addPolicy(topic, fromStart)
		}
	}
	return ordered
}

// Reading returns how the owner of a lane or a whole partition fetches it.
func (g *Group) Reading(pi *image.PartitionImage, slots keyrange.Range) event.Reading {
	r, _ := g.ReadingOf(pi.Topic, pi.Partition, slots)
	return r
}

// ReadingOf is [Group.Reading] for a group of any kind. complete says that it covers all fetches since the grant.
func (g *Group) ReadingOf(topic string, partition int32, slots keyrange.Range) (r event.Reading, complete bool) {
	if h := g.holdings[part{topic, partition, slots}]; h != nil && h.sequence == g.sequence {
		return h.Reading, h.timing == timely
	}
	return event.Reading{}, false
}
