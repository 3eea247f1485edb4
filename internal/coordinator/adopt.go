package coordinator

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/protocol"
)

// Adopter compares an empty group with Kafka's group of the same name, before a request uses it.
type Adopter interface {
	// Enabled reports whether it does so at present.
	Enabled() bool
	// Skips reports whether recent looks make another needless. It must be cheap.
	Skips(group string, use Use) bool
	// Look stores those of Kafka's offsets that replace the daemon's. For a read it returns them instead, by topic and partition. It
	// may keep the names, which are distinct, but not the request, which may be nil. After an error the client has to retry.
	Look(ctx context.Context, groups []string, use Use, request kmsg.Request) (map[string][]image.OffsetTopic, error)
	// NoteCopy notes that an empty group has just been exported or imported. It is called even if Enabled is false, and may keep the name.
	NoteCopy(ctx context.Context, group string) error
}

// ErrOnKafka means that the client has to look for the group's coordinator again, which is Kafka's.
var ErrOnKafka = errors.New("coordinator: the group runs on Kafka")

// CopierClientID begins the client id of groups import and groups export, which read only the offsets that the daemon has stored.
const CopierClientID = "coordinatord-cli-copy-"

// CopierMemberID is the member id of the commit by which an import or an export reports its end. The commit itself is refused.
const CopierMemberID = "coordinatord-cli-copied"

// Use is the kind of access that a request makes to a group.
type Use uint8

// The uses of a group.
const (
	ToRead       Use = iota // does not adopt: a monitor must not freeze the offsets of a group that still runs on Kafka
	ToReadStable            // the same, but waits for open transactions
	ToJoin
	ToRejoin // with a member id, as in the second half of a first join
	ToResume // any other request of a member, which may have joined at Kafka
	ToCommit // without being a member
	ToDelete // the group, or offsets of it
)

// Reads reports whether the request only reads offsets.
func (u Use) Reads() bool { return u == ToRead || u == ToReadStable }

// Joins reports whether the request may add a member.
func (u Use) Joins() bool { return u == ToJoin || u == ToRejoin }

// Starts reports whether the request may create the group.
func (u Use) Starts() bool { return u.Joins() || u == ToCommit }

// groupsOf appends the groups that a request uses.
func groupsOf(groups []string, msg kmsg.Request) ([]string, Use) {
	either := func(condition bool, then, otherwise Use) Use {
		if condition {
			return then
		}
		return otherwise
	}
	switch m := msg.(type) {
	case *kmsg.OffsetCommitRequest:
		return append(groups, m.Group), either(m.Generation < 0, ToCommit, ToResume)
	case *kmsg.TxnOffsetCommitRequest:
		return append(groups, m.Group), either(m.Generation < 0 || m.MemberID == "", ToCommit, ToResume)
	case *kmsg.JoinGroupRequest:
		return append(groups, m.Group), either(m.MemberID == "", ToJoin, ToRejoin)
	case *kmsg.ConsumerGroupHeartbeatRequest:
		return append(groups, m.Group), either(m.MemberEpoch == event.EpochJoin, ToJoin, ToResume)
	case *kmsg.StreamsGroupHeartbeatRequest:
		return append(groups, m.Group), either(m.MemberEpoch == event.EpochJoin, ToJoin, ToResume)
	case *kmsg.HeartbeatRequest:
		return append(groups, m.Group), ToResume
	case *kmsg.SyncGroupRequest:
		return append(groups, m.Group), ToResume
	case *kmsg.LeaveGroupRequest:
		return append(groups, m.Group), ToResume
	case *kmsg.OffsetDeleteRequest:
		return append(groups, m.Group), ToDelete
	case *kmsg.DeleteGroupsRequest:
		return append(groups, m.Groups...), ToDelete
	case *kmsg.OffsetFetchRequest:
		if m.Version < 8 {
			groups = append(groups, m.Group)
		}
		for i := range m.Groups {
			groups = append(groups, m.Groups[i].Group)
		}
		return groups, either(m.RequireStable, ToReadStable, ToRead)
	}
	return groups, ToRead
}

// admit has the adopter look at the groups of a request first. False means that the request has been failed with a retriable error.
func (l *Loop) admit(r *Request, msg kmsg.Request, clientID string) bool {
	if c, ok := msg.(*kmsg.OffsetCommitRequest); ok && c.MemberID == CopierMemberID && l.cfg.Adopter != nil {
		code := image.UnknownMemberID
		if l.cfg.Adopter.NoteCopy(l.ctx, strings.Clone(c.Group)) != nil {
			code = image.CoordinatorLoadInProgress
		}
		l.refuse(r, code)
		return false
	}
	if l.cfg.Adopter == nil || !l.cfg.Adopter.Enabled() {
		return true
	}
	named, use := groupsOf(make([]string, 0, 1), msg)
	var groups []string
	for _, name := range named {
		l.core.unheard.note(name, use, msg)
		if name != "" && (use != ToResume || !l.Stores(name)) && !l.cfg.Adopter.Skips(name, use) {
			groups = append(groups, strings.Clone(name))
		}
	}
	if groups == nil || use.Reads() && strings.HasPrefix(clientID, CopierClientID) {
		return true
	}
	slices.Sort(groups)
	found, err := l.cfg.Adopter.Look(l.ctx, slices.Compact(groups), use, msg)
	to, canRelay := r.To.(Decliner)
	switch {
	case err == nil:
		if len(found) > 0 {
			r.Request = &readThrough{Request: r.Request, onKafka: found}
		}
		return true
	case canRelay && (errors.Is(err, ErrNotLeading) || errors.Is(err, ErrClosed)):
		to.Decline(r.Fail(image.NotCoordinator), true)
	case errors.Is(err, ErrOnKafka) || use == ToResume: // Heartbeat and SyncGroup have no COORDINATOR_LOAD_IN_PROGRESS
		l.refuse(r, image.NotCoordinator)
	default:
		l.refuse(r, image.CoordinatorLoadInProgress)
	}
	return false
}

// refuseUnresolved fails a request whose topics cannot be looked up. The daemon's user may lack the right to, and then the adopter sends
// a new group to Kafka.
func (l *Loop) refuseUnresolved(r *Request, msg kmsg.Request, clientID string) {
	groups, _ := groupsOf(nil, msg)
	if slices.ContainsFunc(groups, func(group string) bool { return !l.Stores(group) }) && !l.admit(r, msg, clientID) {
		return
	}
	l.refuse(r, image.CoordinatorLoadInProgress) // librdkafka treats other codes as fatal here
}

// readThrough is an OffsetFetch that returns the offsets that its groups would take from Kafka.
type readThrough struct {
	protocol.Request
	onKafka   map[string][]image.OffsetTopic
	requested event.Fetch
}

// Event implements protocol.Request.
func (r *readThrough) Event(id event.ReqID) event.Event {
	ev := r.Request.Event(id)
	r.requested, _ = ev.(event.Fetch)
	return ev
}

// Answer implements protocol.Request.
func (r *readThrough) Answer(res event.Result) kmsg.Response {
	fetched, _ := res.(event.FetchResult)
	listed := make(map[string]bool)
	for i := range fetched.Groups {
		g := &fetched.Groups[i]
		switch topics := r.onKafka[g.Group]; {
		case topics == nil || g.Code != image.None:
		case !r.requested.Groups[i].All:
			fillOffsets(g.Topics, topics)
		case listed[g.Group]:
			g.Code = image.UnknownServerError // a small request must not get a response of unbounded size
		default:
			g.Topics, listed[g.Group] = MergeOffsets(g.Topics, topics), true
		}
	}
	return r.Request.Answer(res)
}

func fetchedOf(p image.OffsetPartition) event.FetchedPartition {
	return event.FetchedPartition{Partition: p.Partition, LeaderEpoch: p.LeaderEpoch, Offset: p.Offset, Metadata: p.Metadata}
}

// MergeOffsets returns topics, and the offsets that own has for other partitions.
func MergeOffsets(own []event.FetchedTopic, topics []image.OffsetTopic) []event.FetchedTopic {
	merged := slices.Clone(own)
	for _, t := range topics {
		topic := event.FetchedTopic{Topic: t.Name, ID: t.ID}
		for _, p := range t.Partitions {
			topic.Partitions = append(topic.Partitions, fetchedOf(p))
		}
		at := slices.IndexFunc(own, func(o event.FetchedTopic) bool { return o.Topic == t.Name })
		if at < 0 {
			merged = append(merged, topic)
			continue
		}
		topic.Partitions = append(topic.Partitions, own[at].Partitions...)
		slices.SortStableFunc(topic.Partitions, func(a, b event.FetchedPartition) int { return cmp.Compare(a.Partition, b.Partition) })
		topic.Partitions = slices.CompactFunc(topic.Partitions, func(a, b event.FetchedPartition) bool { return a.Partition == b.Partition })
		merged[at] = topic
	}
	return merged
}

func fillOffsets(requested []event.FetchedTopic, topics []image.OffsetTopic) {
	for _, t := range requested {
		at, ok := slices.BinarySearchFunc(topics, t.Topic, func(o image.OffsetTopic, name string) int { return cmp.Compare(o.Name, name) })
		if !ok {
			continue
		}
		have := topics[at].Partitions
		for i, p := range t.Partitions {
			if j, ok := slices.BinarySearchFunc(have, p.Partition, func(o image.OffsetPartition, n int32) int { return cmp.Compare(o.Partition, n) }); ok {
				t.Partitions[i] = fetchedOf(have[j])
			}
		}
	}
}
