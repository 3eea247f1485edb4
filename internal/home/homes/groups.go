package homes

import (
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/home/guardmember"
	"github.com/coordinatord/coordinatord/internal/home/handover"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// classify completes a group that has members. It alone decides which groups can change their home while they run. userData says that an
// assignment has some.
func (d *Driver) classify(g handover.Group, protocolType string, userData bool) handover.Group {
	slices.SortFunc(g.Members, func(a, b handover.Member) int { return strings.Compare(a.ID, b.ID) })
	s := &g.Spec
	for _, names := range []*[]string{&s.Assignors, &s.Topics, &s.ClientIDs} {
		*names = distinct(*names)
	}
	isCustom := func(assignor string) bool { return !consumerproto.IsStandard(assignor) }
	switch {
	case protocolType == image.StreamsProtocolType || slices.Contains(s.Assignors, consumerproto.StreamsAssignor):
		g.Bound = "it is a Kafka Streams application"
	case protocolType == guardmember.ConnectType:
		g.Bound = "its members are workers of Kafka Connect"
	case protocolType != consumerproto.Type:
		g.Bound = "its members are not consumers"
	case slices.Contains(s.Assignors, krframe.ProtocolName):
		g.Bound = "it has workers on key ranges"
	case slices.ContainsFunc(s.Topics, d.isView):
		g.Bound = "it reads a view"
	case userData && slices.ContainsFunc(s.Assignors, isCustom):
		g.Bound = "its assignor sends data of its own"
	}
	return g
}

// distinct returns a new list without repeats, in the order of first occurrence.
func distinct(names []string) (list []string) {
	seen := make(map[string]bool)
	for _, name := range names {
		if !seen[name] {
			seen[name] = true
			list = append(list, name)
		}
	}
	return list
}

func memberOf(id string, instance *string) handover.Member {
	if instance == nil {
		return handover.Member{ID: id}
	}
	return handover.Member{ID: id, Instance: *instance}
}

func (d *Driver) kafkaGroup(described *guardmember.Group) handover.Group {
	g := handover.Group{Spec: home.Spec{Consumer: described.Consumer}, Rebalancing: described.State != "Stable" && described.State != "Empty"}
	if !described.Consumer && described.Protocol != "" {
		g.Spec.Assignors = []string{described.Protocol}
	}
	userData := false
	for _, m := range described.Members {
		if m.IsGuard() {
			g.HasGuard = true
			continue
		}
		g.Members = append(g.Members, memberOf(m.ID, m.Instance))
		g.Spec.Topics = append(g.Spec.Topics, m.Topics...)
		g.Spec.ClientIDs = append(g.Spec.ClientIDs, m.ClientID)
		g.HasRegex = g.HasRegex || m.HasRegex
		userData = userData || m.UserData
	}
	if len(g.Members) == 0 {
		return g
	}
	return d.classify(g, described.ProtocolType, userData)
}

// ownGroup runs on the loop.
func (d *Driver) ownGroup(im *image.Group) (g handover.Group) {
	if len(im.Members) == 0 {
		return g
	}
	if slices.ContainsFunc(im.Members[0].Protocols, func(p image.Protocol) bool { return p.Name == im.Protocol }) {
		g.Spec.Assignors = []string{im.Protocol}
	}
	if im.Streams != nil {
		g.Spec.Topics = im.Streams.Topology.Inputs()
	}
	userData := false
	for i := range im.Members {
		m := &im.Members[i]
		g.Members = append(g.Members, memberOf(m.MemberID, m.InstanceID))
		g.Spec.Topics = append(g.Spec.Topics, im.TopicsOf(i)...)
		g.Spec.ClientIDs = append(g.Spec.ClientIDs, m.Client.ID)
		g.Spec.Consumer = g.Spec.Consumer || len(m.Protocols) == 0
		for _, p := range m.Protocols {
			g.Spec.Assignors = append(g.Spec.Assignors, p.Name)
		}
		if im.IsWorker(i) {
			g.Spec.Assignors = append(g.Spec.Assignors, krframe.ProtocolName)
		}
		userData = userData || consumerproto.HasUserData(m.Assignment)
	}
	return d.classify(g, im.ProtocolType, userData)
}

// wouldDuplicate returns [handover.View.Duplicates] of a group, which may be nil. It runs on the loop.
func wouldDuplicate(st *image.State, im *image.Group) bool {
	if im == nil || len(im.Members) > 0 {
		return false
	}
	if st.LaneSwitch(im.Name).ForcedOff() {
		return false
	}
	if l := st.Link(im.Name); l != nil && l.Terms.Claim == image.ClaimNone { // it was exported
		return false
	}
	return slices.ContainsFunc(im.SplitPartitions(), func(pi *image.PartitionImage) bool {
		return pi.Lanes.Transactional && (pi.Spread() > 0 || len(im.Staged) > 0)
	})
}

// neverMirrored returns [handover.View.NeverMirrored] of a group, which may be nil. It runs on the loop.
//
// The link has the offsets that were last seen at Kafka, which may be another client's. If one of those was the first of its partition
// and ahead of the daemon's, the link has no time of the mirror's last write.
func neverMirrored(st *image.State, im *image.Group, isView func(string) bool, subscribed []string) bool {
	if im == nil || len(im.Topics) == 0 {
		return false
	}
	l := st.Link(im.Name)
	if l == nil {
		return true
	}
	differs := false
	for _, t := range im.Topics {
		own := make(map[int32]int64)
		t.Each(func(partition int32, o image.Offset) { own[partition] = o.Offset })
		missing, other := compareWithKafka(l, t.Topic.Name, own)
		if missing && slices.Contains(subscribed, t.Topic.Name) && !isView(t.Topic.Name) { // Kafka has a view's offsets under its topic
			return true
		}
		differs = differs || missing || other
	}
	return differs && l.Terms.RetainedSince == 0
}

// compareWithKafka reports whether Kafka's group is not known to have an offset in one of a topic's committed partitions, and whether it
// has another offset in one.
func compareWithKafka(l *image.Link, topic string, own map[int32]int64) (missing, other bool) {
	seen := make(map[int32]int64)
	if i := slices.IndexFunc(l.Topics, func(t image.LinkedTopic) bool { return t.Name == topic }); i >= 0 {
		for _, p := range l.Topics[i].Partitions {
			seen[p.Partition] = p.Seen
		}
	}
	for partition, offset := range own {
		switch at, linked := seen[partition]; {
		case offset < 0:
		case !linked || at < 0:
			missing = true
		case at != offset:
			other = true
		}
	}
	return missing, other
}

func (d *Driver) isView(topic string) bool { return d.cfg.Directory.Views().Named(topic) != nil }

// joiningGroup returns the group that the sender of a join would form. It shares no memory with the request.
func (d *Driver) joiningGroup(msg kmsg.Request) (g handover.Group) {
	protocolType, topics := image.StreamsProtocolType, []string(nil)
	switch req := msg.(type) {
	case *kmsg.JoinGroupRequest:
		subscribed := make(map[string]struct{})
		for _, p := range req.Protocols {
			g.Spec.Assignors = append(g.Spec.Assignors, strings.Clone(p.Name))
			consumerproto.ReadTopics(p.Metadata, subscribed)
		}
		protocolType, topics = req.ProtocolType, slices.Collect(maps.Keys(subscribed))
	case *kmsg.ConsumerGroupHeartbeatRequest:
		g.Spec.Consumer = true
		protocolType, topics = consumerproto.Type, req.SubscribedTopicNames
	case *kmsg.StreamsGroupHeartbeatRequest:
		if t := joiningKind(req).topology; t != nil {
			topics = t.Inputs()
		}
	}
	for _, topic := range topics {
		g.Spec.Topics = append(g.Spec.Topics, strings.Clone(topic))
	}
	return d.classify(g, protocolType, false)
}
