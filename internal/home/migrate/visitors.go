package migrate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home/guardmember"
	"github.com/coordinatord/coordinatord/internal/home/proof"
)

// Another application may use Kafka's group for other topics; its members are visitors. Adoption and the mirror neither read nor write the
// offsets of those topics. They see Kafka's group as if those were still at the link's baseline, so the baseline stays as it is. The
// visitors' commits therefore remain news, and the daemon's group takes them if it ever reads such a topic.
//
// A topic is the group's own if its members subscribe to it, or if Kafka lacks progress in it ([image.State.Unsettled]).

// ErrVisited means that Kafka refuses the offsets of a group without a guard member, because it has members of other topics.
var ErrVisited = errors.New("without a guard member Kafka takes no offsets beside the members of other topics")

var errUnknownTopics = fmt.Errorf("%w, whose topics show once their rebalance has ended", errMembersOnKafka)

// others is what a read has found of the members and the transactions of Kafka's group.
type others struct {
	members     []guardmember.Member // those that it lists, with guard members
	rebalancing bool                 // it is a classic group of consumers, and shows no topics now
	unstable    []string             // the topics with offsets in an open transaction

	// Set by [Bridge.hideVisitors]:
	visited bool     // it has members, and all are visitors or the guard member
	theirs  []string // the topics that are hidden
}

func noteClassicMembers(resp *kmsg.DescribeGroupsResponse, groups map[string]*Group) {
	for _, d := range resp.Groups {
		g := groups[d.Group]
		if g == nil || d.ProtocolType != consumerproto.Type {
			continue
		}
		g.members, g.rebalancing = nil, d.State == "PreparingRebalance" || d.State == "CompletingRebalance"
		for _, m := range d.Members {
			topics := make(map[string]struct{})
			consumerproto.ReadTopics(m.ProtocolMetadata, topics)
			g.members = append(g.members, guardmember.Member{ID: m.MemberID, Topics: slices.Collect(maps.Keys(topics))})
		}
	}
}

func noteConsumerMembers(resp *kmsg.ConsumerGroupDescribeResponse, groups map[string]*Group) {
	for _, d := range resp.Groups {
		g := groups[d.Group]
		if g == nil || d.ErrorCode != 0 {
			continue
		}
		g.members, g.rebalancing = nil, false
		for _, m := range d.Members {
			member := guardmember.Member{ID: m.MemberID, Topics: slices.Clone(m.SubscribedTopics), HasRegex: orEmpty(m.SubscribedTopicRegex) != ""}
			for _, t := range m.Assignment.TopicPartitions {
				member.Topics = append(member.Topics, t.Topic)
			}
			g.members = append(g.members, member)
		}
	}
}

func unstableTopics(fetched *kmsg.OffsetFetchResponseGroup) (topics []string) {
	isUnstable := func(p kmsg.OffsetFetchResponseGroupTopicPartition) bool {
		return p.ErrorCode == kerr.UnstableOffsetCommit.Code
	}
	for _, t := range fetched.Topics {
		if slices.ContainsFunc(t.Partitions, isUnstable) {
			topics = append(topics, t.Topic)
		}
	}
	return topics
}

// hideVisitors removes the visitors and their topics from Kafka's group. requested are the topics of a request for an empty group. With
// departed it also hides the topics of visitors that have left, which are those that a client has changed.
//
// A group that is not mirrored has no visitors: it gets no guard member, which would notice when one becomes a reader.
func (b *Bridge) hideVisitors(g coordinator.Standing, onKafka *Group, requested []string, departed bool) {
	if !hasBaseline(g.Link) || b.cfg.Follows == nil || !b.cfg.Follows(g.Name) {
		return
	}
	var changed []string
	if departed {
		changed = slices.Concat(partitionsOf(g.Link).unexplained(onKafka.Offsets).Topics(), onKafka.unstable)
	}
	if !onKafka.HasMembers && len(changed) == 0 {
		return
	}
	isGuard := func(id string) bool {
		return slices.Contains(onKafka.guards, id) && (b.cfg.Owns == nil || b.cfg.Owns(g.Name, id))
	}
	onKafka.hide(g.Link, b.ownTopics(g.Name, requested), changed, isGuard)
}

// hide is [Bridge.hideVisitors] once the group's own topics are known.
func (g *Group) hide(link *image.Link, own, changed []string, isGuard func(memberID string) bool) {
	if len(own) == 0 {
		return
	}
	theirs := append(slices.DeleteFunc(changed, func(topic string) bool { return slices.Contains(own, topic) }), g.theirs...)
	visitors, readers := 0, 0
	for _, m := range g.members {
		switch {
		case isGuard(m.ID):
		case m.Visits(own):
			theirs = append(theirs, m.Topics...)
			visitors++
		default:
			readers++
		}
	}
	g.visited = g.HasMembers && visitors > 0 && readers == 0
	g.HasMembers = g.HasMembers && !g.visited
	slices.Sort(theirs)
	g.theirs = slices.Compact(theirs)

	maps.DeleteFunc(g.Offsets, func(p Partition, _ Offset) bool { return g.isTheirs(p) })
	for p, l := range partitionsOf(link) {
		if g.isTheirs(p) && l.Seen >= 0 {
			g.Offsets[p] = Offset{At: l.Seen, LeaderEpoch: -1}
		}
	}
	isOwn := func(topic string) bool { return !slices.Contains(g.theirs, topic) }
	if errors.Is(g.Err, kerr.UnstableOffsetCommit) && len(g.unstable) > 0 && !slices.ContainsFunc(g.unstable, isOwn) {
		g.Err = nil
	}
}

func (o *others) isTheirs(p Partition) bool { return slices.Contains(o.theirs, p.Topic) }

// ownTopics returns the real topics of a group. An empty one has those that are requested, or else those of its last members or of its
// offsets.
func (b *Bridge) ownTopics(group string, requested []string) []string {
	own := slices.Clone(requested)
	b.loop.ReadImage(func(st *image.State) {
		im, home := st.Group(group), st.Home(group)
		switch {
		case im != nil && len(im.Members) > 0:
			own = append(own, im.Subscribed().Topics()...)
		case len(own) > 0:
		case home != nil && len(home.Spec.Topics) > 0:
			own = slices.Clone(home.Spec.Topics)
		default:
			own = slices.Collect(maps.Keys(im.Begun()))
			for p, l := range partitionsOf(st.Link(group)) {
				if l.Sent >= 0 && !slices.Contains(own, p.Topic) { // its deletion may be pending
					own = append(own, p.Topic)
				}
			}
		}
		own = append(own, st.Unsettled(group, own)...)
	})
	return b.cfg.Directory.RealTopics(own)
}

// hideVisitors prepares Kafka's group for a look. It fails while a rebalance hides whether a stopped group has gone on there. A new group
// or a copy has no visitors, since it loses nothing by running on Kafka beside them.
func (l *look) hideVisitors(g coordinator.Standing, onKafka *Group) error {
	if g.Link == nil || g.Link.Terms.Claim == image.ClaimNone {
		return nil
	}
	l.Bridge.hideVisitors(g, onKafka, l.requestedTopics(g.Name), false)
	if onKafka.HasMembers && onKafka.rebalancing && !onKafka.Guarded && g.Exists && l.use.Starts() && l.cfg.Follows != nil && l.cfg.Follows(g.Name) {
		return errUnknownTopics
	}
	return nil
}

// requestedTopics returns those of the request, or none if it has only an id for one.
func (l *look) requestedTopics(group string) []string {
	topics := proof.TopicsOf(l.request, group)
	if slices.ContainsFunc(topics, func(name string) bool { _, isID := proof.IDOfName(name); return isID }) {
		return nil
	}
	return topics
}

// hideVisitors prepares Kafka's group for the plan of a job. Beside the guard member it also hides another client's commit in a partition
// of which the daemon has no offset: Kafka has given that to a member that waits, and [Bridge.News] has to find the commit later.
func (m *Mirror) hideVisitors(j *job, onKafka *Group) {
	m.Bridge.hideVisitors(coordinator.Standing{Name: j.Name, Link: j.Link}, onKafka, nil, true)
	if (j.standing == guarded || j.standing == handingOver) && hasBaseline(j.Link) && !m.cfg.AtKafka(j.Name) {
		for p := range partitionsOf(j.Link).unexplained(onKafka.Offsets) {
			if !j.want.has(p) {
				delete(onKafka.Offsets, p)
			}
		}
	}
	if j.standing == guarded && j.HasMembers && hasBaseline(j.Link) {
		m.hideUnassigned(j, onKafka)
	}
	for p, o := range j.want { // the link has no metadata
		if onKafka.isTheirs(p) && onKafka.Offsets.has(p) {
			onKafka.Offsets[p] = o
		}
	}
	onKafka.Exists = onKafka.Exists && len(onKafka.theirs) == 0 // a deletion then removes only the group's own offsets
}

// hideUnassigned also hides a visitor's topic to which a member has just subscribed. The group takes Kafka's commits before it assigns it.
func (m *Mirror) hideUnassigned(j *job, onKafka *Group) {
	changed := partitionsOf(j.Link).unexplained(onKafka.Offsets).Topics()
	if len(changed) == 0 {
		return
	}
	var own []string
	m.loop.ReadImage(func(st *image.State) {
		for _, set := range st.Group(j.Name).Owned() {
			if !slices.Contains(own, set.Topic) {
				own = append(own, set.Topic)
			}
		}
		if own != nil {
			own = append(own, st.Unsettled(j.Name, own)...)
		}
	})
	onKafka.hide(j.Link, m.cfg.Directory.RealTopics(own), changed, func(string) bool { return true })
}

// spareVisitors takes the visitors' topics out of a job's step.
func (j *job) spareVisitors(onKafka *Group) {
	if len(onKafka.theirs) == 0 {
		return
	}
	commit := maps.Clone(j.commit)
	maps.DeleteFunc(commit, func(p Partition, _ Offset) bool { return onKafka.isTheirs(p) })
	j.commit, j.remove = commit, slices.DeleteFunc(j.remove, onKafka.isTheirs)
	if len(j.commit) == 0 {
		j.commit = nil
	}
	if len(j.remove) == 0 {
		j.remove = nil
	}
}

// News returns the commits that other clients have made on Kafka in some topics, and that the daemon's group has not taken. An offset is
// -1 while an open transaction may change it.
func (b *Bridge) News(ctx context.Context, group string, topics []string) (Offsets, error) {
	commits, _, err := b.Urgent(b.client()).Positions(ctx, group, topics)
	if err != nil {
		return nil, err
	}
	standings, err := b.loop.Standings([]string{group})
	if err != nil || !hasBaseline(standings[0].Link) { // Kafka's offsets may be of any age
		return nil, err
	}
	news := partitionsOf(standings[0].Link).unexplained(commits)
	for p, o := range commits {
		if o.At < 0 {
			news[p] = o
		}
	}
	return news, nil
}

// DropOlder deletes the daemon's offsets in the partitions of [Bridge.News], which no member may have. Kafka keeps its own.
func (b *Bridge) DropOlder(ctx context.Context, group string, news Offsets) error {
	if !b.locks.lock(group, ctx.Done()) {
		return ctx.Err()
	}
	defer b.locks.unlock(group)
	own, err := b.linked(ctx, group)
	if err != nil {
		return err
	}
	older, linked := ownOffsets(own), partitionsOf(own.Link)
	maps.DeleteFunc(older, func(p Partition, o Offset) bool { return !news.has(p) || news[p].At == o.At })
	if len(older) == 0 {
		return nil
	}
	maps.DeleteFunc(linked, func(p Partition, _ image.LinkedPartition) bool { return older.has(p) })
	next := successor(group, own.Link)
	next.Topics = linked.link(group).Topics
	if err := b.replicateOne(ctx, next); err != nil { // the mirror deletes only offsets that the link has
		return err
	}
	// A group with parked keys ignores an expiry.
	return b.replicateOne(ctx, &image.OffsetDelete{Group: group, Topics: older.partitionSets(), Expired: !own.HasParks, Before: own.LastCommit})
}
