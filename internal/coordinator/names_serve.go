package coordinator

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/protocol"
)

// logStartTimeout is how long a request waits for the log starts of partitions whose offsets come from another name.
const logStartTimeout = 3 * time.Second

// views returns the views that share positions with their topics; nil if there are none.
func (l *Loop) views() *view.Image {
	if l.cfg.Advancer == nil || l.cfg.Advancer.SeparateOffsets {
		return nil
	}
	if views := l.cfg.Advancer.Views(); len(views.Views) > 0 {
		return views
	}
	return nil
}

// viewedTopics returns the topics that have views, and to which any of some names belongs.
func (l *Loop) viewedTopics(views *view.Image, named []string) (topics []Topic) {
	for i := range views.Views {
		v := &views.Views[i]
		listed := slices.ContainsFunc(topics, func(t Topic) bool { return t.Name == v.Topic })
		if listed || !slices.Contains(named, v.Name) && !slices.Contains(named, v.Topic) {
			continue
		}
		switch t, cached := l.cfg.Topics.ByName(v.Topic); {
		case !cached:
			topics = append(topics, Topic{Name: v.Topic, ID: v.TopicID, Partitions: v.RealPartitions()})
		case t.ID == v.TopicID: // or the topic was recreated
			topics = append(topics, t)
		}
	}
	return topics
}

// storedNames returns the [topicNames] of each topic of which a group has offsets under several. It runs on the loop.
func (l *Loop) storedNames(st *image.State, group string) (topics []topicNames) {
	views, im := l.views(), st.Group(group)
	if views == nil || im == nil || len(im.Topics) < 2 {
		return nil
	}
	var stored []string
	for _, t := range im.Topics {
		stored = append(stored, t.Topic.Name)
	}
	for _, topic := range l.viewedTopics(views, stored) {
		if all := namesOf(st, views, group, topic, nil, nil); all != nil {
			topics = append(topics, all)
		}
	}
	return topics
}

// followNames prepares a join or an OffsetFetch of a group that may have read a topic under another name. False means that the request has
// been failed with a retriable error.
func (l *Loop) followNames(r *Request, msg kmsg.Request, clientID string) bool {
	views := l.views()
	if views == nil {
		return true
	}
	var err error
	switch m := msg.(type) {
	case *kmsg.JoinGroupRequest:
		subscribed := make(map[string]struct{})
		for i := 0; m.ProtocolType == consumerproto.Type && i < len(m.Protocols); i++ {
			consumerproto.ReadTopics(m.Protocols[i].Metadata, subscribed)
		}
		err = l.storePositions(views, m.Group, slices.Collect(maps.Keys(subscribed)))
	case *kmsg.ConsumerGroupHeartbeatRequest:
		// A regex may match further names, which the member would read beside these.
		if m.MemberEpoch == event.EpochJoin && (m.SubscribedTopicRegex == nil || *m.SubscribedTopicRegex == "") {
			err = l.storePositions(views, m.Group, m.SubscribedTopicNames)
		}
	case *kmsg.OffsetFetchRequest:
		err = l.fetchPositions(r, views, strings.HasPrefix(clientID, CopierClientID))
	}
	switch to, canRelay := r.To.(Decliner); {
	case err == nil:
		return true
	case canRelay && (errors.Is(err, ErrNotLeading) || errors.Is(err, ErrClosed)):
		to.Decline(r.Fail(image.NotCoordinator), true)
	case errors.Is(err, ErrNotLeading):
		l.refuse(r, image.NotCoordinator)
	default:
		groups, _ := groupsOf(nil, msg)
		n := event.Notice{Kind: event.RequestRefused, Group: strings.Clone(groups[0]), Reason: err.Error()}
		l.do(func(now time.Time) { l.notices.write(now, &n) })
		l.refuse(r, image.CoordinatorLoadInProgress)
	}
	return false
}

// positions returns the positions that a group has from other names in some partitions. For a join they are those of all partitions of
// the sets' names, unless the group has members.
func (l *Loop) positions(views *view.Image, group string, sets []image.PartitionSet, onKafka []image.OffsetTopic, join bool) (found []namedPosition, err error) {
	var wanted []string
	for _, set := range sets {
		wanted = append(wanted, set.Topic)
	}
	viewed := l.viewedTopics(views, wanted)
	if viewed == nil {
		return nil, nil
	}
	var topics []topicNames
	err = l.whileLeading(context.Background(), func(st *image.State) {
		if join && standingOf(st, group).HasMembers {
			return
		}
		for _, topic := range viewed {
			// A member that reads it through a view may be refused, and the lanes must then keep their progress.
			if join && !slices.Contains(wanted, topic.Name) && hasUnevenLanes(st.Group(group), topic.Name) {
				continue
			}
			topics = append(topics, namesOf(st, views, group, topic, wanted, onKafka))
		}
	})
	for _, all := range topics {
		found = append(found, all.positions(sets, wanted, join)...)
	}
	if err != nil || found == nil {
		return nil, err
	}
	return found, l.raiseToLogStarts(found)
}

// hasUnevenLanes counts a parked key too. The group may be nil.
func hasUnevenLanes(im *image.Group, topic string) bool {
	return im != nil && im.Ranges != nil && slices.ContainsFunc(im.Ranges.Partitions, func(pi *image.PartitionImage) bool {
		return pi.Topic == topic && (pi.HasParks() || pi.Lanes != nil && pi.Spread() > 0)
	})
}

// raiseToLogStarts keeps a consumer from following auto.offset.reset, which would skip the records of the keys that are further.
func (l *Loop) raiseToLogStarts(found []namedPosition) error {
	askOf := func(at *namedPosition) event.Ask {
		return event.Ask{Topic: at.of.Topic, ID: at.of.TopicID, Partition: at.of.Real(at.Partition), At: event.AskEarliest}
	}
	starts := make(map[event.Ask]int64)
	for i := range found {
		starts[askOf(&found[i])] = 0
	}
	ctx, cancel := context.WithTimeout(l.ctx, l.cfg.Topics.Patience(logStartTimeout))
	defer cancel()
	for _, listed := range l.cfg.Offsets.List(ctx, slices.Collect(maps.Keys(starts))) {
		lasting := listed.Code == image.TopicAuthorizationFailed || listed.Code == image.UnknownTopicID // a retry would fail too
		if listed.Code == image.None {
			starts[listed.Ask] = listed.Offset
		} else if !lasting {
			return fmt.Errorf("cannot read the log start offset of %s-%d: %s", listed.Topic, listed.Partition, listed.Code)
		}
	}
	for i := range found {
		if at := &found[i]; at.Offset >= 0 && at.Offset < starts[askOf(at)] {
			at.OffsetPartition = image.OffsetPartition{Partition: at.Partition, Offset: starts[askOf(at)], LeaderEpoch: -1}
		}
	}
	return nil
}

// storePositions commits the positions of an empty group under the names that its first member reads. They then outlast the other names,
// and lanes and workers begin at them.
func (l *Loop) storePositions(views *view.Image, group string, subscribed []string) error {
	sets := make([]image.PartitionSet, len(subscribed))
	for i, name := range subscribed {
		sets[i].Topic = name
	}
	found, err := l.positions(views, group, sets, nil, true)
	if err != nil {
		return err
	}
	now, byTime := l.cfg.Clock.Now().UnixMilli(), make(map[int64][]image.OffsetTopic)
	for _, at := range found {
		if at.unstable || at.uneven && at.Offset == at.replaces {
			continue
		}
		when := now
		if at.uneven { // if the member commits nothing, the keys that are further keep their progress
			when = at.since - 1
		}
		topics := byTime[when]
		if len(topics) == 0 || topics[len(topics)-1].Name != at.of.Name {
			topics = append(topics, image.OffsetTopic{Name: at.of.Name, ID: at.of.ID})
		}
		last := &topics[len(topics)-1]
		last.Partitions, byTime[when] = append(last.Partitions, at.OffsetPartition), topics
	}
	var records []image.Record
	for when, topics := range byTime {
		l.SeeTopics(topics)
		records = append(records, (&image.OffsetAdopt{Group: strings.Clone(group), CommitTime: when, Topics: topics}).Commit())
	}
	for _, err := range l.Replicate(l.ctx, records) {
		if err != nil && !errors.Is(err, ErrNotStored) { // another member was faster, and OffsetFetch tells the positions
			return err
		}
	}
	return nil
}

// fetchPositions makes an OffsetFetch return positions for the partitions that it names: a running group can store none, and a consumer
// that assigns partitions itself never joins. A request for all offsets gets the stored ones, unless it is to copy them.
func (l *Loop) fetchPositions(r *Request, views *view.Image, copies bool) error {
	ev, _ := r.Event(0).(event.Fetch)
	var onKafka map[string][]image.OffsetTopic
	if through, ok := r.Request.(*readThrough); ok {
		onKafka = through.onKafka
	}
	f := &positionedFetch{Request: r.Request, stable: ev.RequireStable, named: map[int][]namedPosition{}, all: map[int][]topicNames{}}
	for i, g := range ev.Groups {
		var err error
		switch {
		case !g.All:
			f.named[i], err = l.positions(views, g.Group, g.Topics, onKafka[g.Group], false)
		case copies:
			err = l.whileLeading(context.Background(), func(st *image.State) { f.all[i] = l.storedNames(st, g.Group) })
		}
		if err != nil {
			return err
		}
	}
	r.Request = f
	return nil
}

// positionedFetch is an OffsetFetch with the results of [Loop.fetchPositions], by the index of the group.
type positionedFetch struct {
	protocol.Request
	stable bool
	named  map[int][]namedPosition
	all    map[int][]topicNames
}

// Answer implements protocol.Request.
func (f *positionedFetch) Answer(res event.Result) kmsg.Response {
	fetched, _ := res.(event.FetchResult)
	for i := range fetched.Groups {
		if g := &fetched.Groups[i]; g.Code == image.None {
			for _, all := range f.all[i] {
				g.Topics = MergeOffsets(g.Topics, all.current())
			}
			f.fill(g.Topics, f.named[i])
		}
	}
	return f.Request.Answer(res)
}

func (f *positionedFetch) fill(topics []event.FetchedTopic, found []namedPosition) {
	if found == nil {
		return
	}
	type key struct {
		name      string
		partition int32
	}
	positions := make(map[key]position, len(found))
	for _, at := range found {
		positions[key{at.of.Name, at.Partition}] = at.position
	}
	for _, t := range topics {
		for i, p := range t.Partitions {
			switch at, ok := positions[key{t.Topic, p.Partition}]; {
			case !ok || p.Code != image.None:
			case at.unstable && f.stable:
				t.Partitions[i] = event.FetchedPartition{Partition: p.Partition, Offset: -1, LeaderEpoch: -1, Code: image.UnstableOffsetCommit}
			// A commit since then stands. But an advance looks the same, and must not hide a reset.
			case p.Offset == at.replaces || at.replaces >= 0 && at.Offset < p.Offset:
				t.Partitions[i] = fetchedOf(at.OffsetPartition)
			}
		}
	}
}
