package coordinator

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/protocol"
)

// Adopter supplies the offsets that Kafka's own coordinator has for groups that are new here.
type Adopter interface {
	// Enabled reports whether groups adopt offsets at present.
	Enabled() bool
	// Offsets returns the offsets of those groups that have any, by topic and partition. After an error the client has to retry.
	Offsets(ctx context.Context, groups []string, use Use) (map[string][]image.OffsetTopic, error)
	// Upgraded returns an error while a daemon of the cluster does not know the records of links.
	Upgraded() error
	// Adopted is called for each group that has adopted offsets.
	Adopted(group string)
}

// Use is the kind of access that a request makes to a group.
type Use uint8

// The uses of a group.
const (
	ToRead    Use = iota // does not adopt: a monitor must not freeze the offsets of a group that still runs on Kafka
	ToConsume            // join, or commit without being a member
	ToDelete             // the group, or offsets of it
)

// groupsOf returns the groups for which a request may be the first. The commits of members are never first.
func groupsOf(msg kmsg.Request) (groups []string, use Use) {
	switch m := msg.(type) {
	case *kmsg.OffsetCommitRequest:
		if m.Generation < 0 {
			return []string{m.Group}, ToConsume
		}
	case *kmsg.TxnOffsetCommitRequest:
		return []string{m.Group}, ToConsume
	case *kmsg.JoinGroupRequest:
		return []string{m.Group}, ToConsume
	case *kmsg.ConsumerGroupHeartbeatRequest:
		if m.MemberEpoch == event.EpochJoin {
			return []string{m.Group}, ToConsume
		}
	case *kmsg.StreamsGroupHeartbeatRequest:
		if m.MemberEpoch == event.EpochJoin {
			return []string{m.Group}, ToConsume
		}
	case *kmsg.OffsetDeleteRequest:
		return []string{m.Group}, ToDelete
	case *kmsg.DeleteGroupsRequest:
		return slices.Clone(m.Groups), ToDelete
	case *kmsg.OffsetFetchRequest:
		if m.Version < 8 {
			return []string{m.Group}, ToRead
		}
		for i := range m.Groups {
			groups = append(groups, m.Groups[i].Group)
		}
	}
	return groups, ToRead
}

// admit lets the new groups of a request adopt Kafka's offsets first. False means that the request has been failed with a retriable
// error.
func (l *Loop) admit(r *Request, msg kmsg.Request) bool {
	if l.cfg.Adopter == nil || !l.cfg.Adopter.Enabled() {
		return true
	}
	groups, use := groupsOf(msg)
	groups = slices.DeleteFunc(groups, func(name string) bool {
		_, linked := l.core.linked.Load(name)
		return linked || name == ""
	})
	if len(groups) == 0 {
		return true
	}
	err := l.adopt(r, groups, use)
	if err == nil {
		return true
	}
	if to, ok := r.To.(Decliner); ok && (errors.Is(err, ErrNotLeading) || errors.Is(err, ErrClosed)) {
		to.Decline(r.Fail(image.NotCoordinator), true)
	} else {
		l.refuse(r, image.CoordinatorLoadInProgress)
	}
	return false
}

func (l *Loop) adopt(r *Request, groups []string, use Use) error {
	unseen, unlinked, err := l.withoutLink(groups)
	if err != nil {
		return err
	}
	var found map[string][]image.OffsetTopic
	if len(unseen) > 0 {
		if found, err = l.cfg.Adopter.Offsets(l.ctx, unseen, use); err != nil {
			return err
		}
	}
	if use == ToRead {
		r.Request = &readThrough{Request: r.Request, core: l.core, onKafka: found}
		return nil
	}
	var records []image.Record
	for name, topics := range found {
		for _, t := range topics {
			if known, ok := l.cfg.Topics.ByName(t.Name); ok {
				loopGroups{l}.TopicSeen(known)
			}
		}
		records = append(records, &image.OffsetAdopt{Group: name, CommitTime: l.cfg.Clock.Now().UnixMilli(), Topics: topics})
	}
	if use == ToDelete && l.cfg.Adopter.Upgraded() == nil {
		for _, name := range unlinked {
			records = append(records, &image.Link{Group: name, Sequence: 1})
		}
	}
	return l.link(records)
}

// link replicates records that each create a link. A record may fail if another request has created its link meanwhile.
func (l *Loop) link(records []image.Record) error {
	var failed []string
	errs := l.Replicate(l.ctx, records)
	for i, record := range records {
		switch a, adoption := record.(*image.OffsetAdopt); {
		case adoption && errs[i] == nil:
			l.cfg.Adopter.Adopted(a.Group)
		case adoption:
			failed = append(failed, a.Group)
		case errs[i] != nil:
			failed = append(failed, record.(*image.Link).Group)
		}
	}
	if failed == nil {
		return nil
	}
	unseen, unlinked, err := l.withoutLink(failed)
	if len(unseen)+len(unlinked) > 0 {
		return errors.Join(errs...)
	}
	return err
}

// withoutLink returns the groups that have no link: those that do not exist either, and those that do. The names are copies.
func (l *Loop) withoutLink(groups []string) (unseen, unlinked []string, err error) {
	slices.Sort(groups)
	err = l.whileLeading(context.Background(), func(st *image.State) {
		for _, name := range slices.Compact(groups) {
			switch link := st.Link(name); {
			case link != nil:
				l.core.linked.Store(link.Group, nil)
			case st.Group(name) != nil:
				unlinked = append(unlinked, strings.Clone(name))
			default:
				unseen = append(unseen, strings.Clone(name))
			}
		}
	})
	return unseen, unlinked, err
}

// readThrough is an OffsetFetch that returns Kafka's offsets for the groups that are unknown here.
type readThrough struct {
	protocol.Request
	core      *Core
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
	st, listed := r.core.m.Image(), make(map[string]bool)
	for i := range fetched.Groups {
		g := &fetched.Groups[i]
		switch topics := r.onKafka[g.Group]; {
		case topics == nil || g.Code != image.None || st.Group(g.Group) != nil || st.Link(g.Group) != nil:
		case !r.requested.Groups[i].All:
			fillOffsets(g.Topics, topics)
		case listed[g.Group]:
			g.Code = image.UnknownServerError // a small request must not get a response of unbounded size
		default:
			g.Topics, listed[g.Group] = listOffsets(topics), true
		}
	}
	return r.Request.Answer(res)
}

func fetchedOf(p image.OffsetPartition) event.FetchedPartition {
	return event.FetchedPartition{Partition: p.Partition, LeaderEpoch: p.LeaderEpoch, Offset: p.Offset, Metadata: p.Metadata}
}

func listOffsets(topics []image.OffsetTopic) []event.FetchedTopic {
	out := make([]event.FetchedTopic, len(topics))
	for i, t := range topics {
		out[i] = event.FetchedTopic{Topic: t.Name, ID: t.ID}
		for _, p := range t.Partitions {
			out[i].Partitions = append(out[i].Partitions, fetchedOf(p))
		}
	}
	return out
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
