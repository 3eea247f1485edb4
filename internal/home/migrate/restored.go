package migrate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Suppose that a broker's disk is copied while the group's offset and the log end are 500. The group goes on to 1,000. Then the broker
// returns from the copy, and 800 new records arrive. Kafka's offset is 500 again, and the daemon's 1,000 would skip 500 of them.
//
// A reset at Kafka gives the same lower offset, and must rewind nobody. Only the log can tell the two apart. The steps are:
//
//  1. Before the mirror or the patrol changes the link of a running group, fallen lists the offsets that Kafka has lost or lowered.
//  2. lostRecords asks whether the log has lost records below such an offset. While Kafka cannot tell, nothing is written.
//  3. If it has, the finding is kept with the link, which stays as it is. [Bridge.Restored] has the group's members revoked.
//  4. Once the group is empty, rewind gives it Kafka's offsets, and only then updates the link. It spares the partitions in which the
//     group has gone back by itself (restored_readers.go).
//
// The link is the only evidence that has to last: a new leader finds the restore again by the same steps.

// clockSlack allows for producers whose clocks are ahead of the daemon's. No broker returns from a copy that fast.
const clockSlack = 2 * time.Second

var (
	errRestored  = fmt.Errorf("%w: Kafka was restored, and the group goes back once its members have revoked", coordinator.ErrNotStored)
	errGoingBack = fmt.Errorf("%w: Kafka was restored, and the group's lanes or workers have yet to go back", coordinator.ErrNotStored)
)

// restore is the finding that Kafka has returned from a copy. It holds for one link, since the log may regrow and hide the evidence.
type restore struct {
	link *image.Link
	// intact has the offset below which a partition's log is unchanged, for those that have lost records.
	intact  map[Partition]int64
	readers readership
}

// Restored reports whether a group with this link has to go back to the offsets of a restored Kafka. It does not block.
func (b *Bridge) Restored(group string, link *image.Link) bool {
	found, ok := b.restores.Load(group)
	return ok && found.(*restore).link == link
}

// fallen returns those of the offsets that Kafka has had, and that are lower or missing there now. covered is [Bridge.covered].
func fallen(link *image.Link, covered, onKafka Offsets) Offsets {
	had := make(Offsets)
	if link == nil || !link.Mirrored || link.Deleted {
		return had
	}
	for p, l := range partitionsOf(link) {
		own, has := covered[p]
		now, present := onKafka[p]
		if has && l.Seen > 0 && (!present || now.At < l.Seen && now.At != l.Sent) {
			had[p] = Offset{At: l.Seen, LeaderEpoch: -1, TopicID: own.TopicID}
		}
	}
	return had
}

// findRestore returns nil if there is no evidence of a restore. After an error the question is open.
func (b *Bridge) findRestore(ctx context.Context, own *coordinator.LinkedGroup, onKafka Offsets) (*restore, error) {
	if found, ok := b.restores.Load(own.Name); ok && found.(*restore).link == own.Link {
		return found.(*restore), nil
	}
	b.restores.Delete(own.Name)
	covered := b.covered(own)
	had := fallen(own.Link, covered, onKafka)
	if len(had) == 0 || !b.cfg.Adopts() || isCopy(own) {
		return nil, nil
	}
	b.topics.dropRecreated(own.Link, had, onKafka)
	if retention, since := b.cfg.Directory.GroupSettings().Retention(), own.Link.Terms.RetainedSince; retention > 0 && since > 0 &&
		b.cfg.Clock.Now().Sub(time.UnixMilli(since)) >= retention { // an offset that Kafka lacks may simply have expired
		maps.DeleteFunc(had, func(p Partition, _ Offset) bool { _, present := onKafka[p]; return !present })
	}
	for p, epoch := range b.epochsOf(own.Link) {
		if o, ok := had[p]; ok {
			o.LeaderEpoch = epoch
			had[p] = o
		}
	}
	readers := b.readershipOf(own.Name)
	readers.dropGoneBack(had, covered)
	if len(had) == 0 {
		return nil, nil
	}
	if err := b.cfg.Directory.RefreshTopics(ctx, had.Topics(), nil); err != nil {
		return nil, fmt.Errorf("cannot look up the group's topics: %w", err)
	}
	had.keepPresent(b.topicID)
	intact, err := b.lostRecords(ctx, had, covered, onKafka, own.Link.Terms.Confirmed)
	if len(intact) == 0 {
		if err != nil {
			return nil, fmt.Errorf("cannot tell whether a restore has lowered the offsets on Kafka: %w", err)
		}
		return nil, nil
	}
	if own.HasMembers && readers.willGoBack(had, intact, b.cfg.Watch) {
		return nil, errGoingBack
	}
	found := &restore{own.Link, intact, readers}
	b.restores.Store(own.Name, found)
	b.cfg.Logger.Warn("Kafka's offsets and logs have gone back, as after a restore; the group goes back too", zap.String("group", own.Name))
	return found, nil
}

// lostRecords finds the partitions whose logs have lost records below the offsets in had, which the group had reached at the time
// confirmed, in Unix milliseconds; 0: not known. Any of these is evidence:
//
//   - The log ends below the offset, or the watch has seen it shrink or get a lower leader epoch since that time.
//   - The leader epoch that the log had at that time, if had has it, ends before the offset, but not before Kafka's.
//   - The leader epoch of the group's commit ends before the commit's offset, but not before Kafka's. Some clients commit stale epochs,
//     which fail that second test, and a tool's reset has none.
//   - A record below the offset was produced after that time. Only this shows a log that has regrown under the same epoch.
//
// An error concerns a partition that could not be judged.
func (b *Bridge) lostRecords(ctx context.Context, had, covered, onKafka Offsets, confirmed int64) (intact map[Partition]int64, err error) {
	partitions, seen := had.Sorted(), b.cfg.Clock.Now()
	logs := make([]fetch.Log, len(partitions))
	for i, p := range partitions {
		logs[i] = fetch.Log{Topic: p.Topic, TopicID: had[p].TopicID, Partition: p.Number}
	}
	intact = make(map[Partition]int64)
	judge := func(i int, p keyrange.Position, since time.Time, from int64) {
		verdict := b.cfg.Watch.Judge(ctx, logs[i], p, since)
		err = cmp.Or(err, openQuestion(verdict.Code))
		if verdict.Code == 0 && verdict.Truncated && verdict.At >= from {
			intact[partitions[i]] = verdict.At
		}
	}
	b.cfg.Watch.BoundsOf(ctx, logs, watch.Need{Since: seen, Start: true}, func(int, watch.Bounds) {}) // one request for each broker
	if confirmed != 0 {
		seen = time.UnixMilli(confirmed)
	}
	for i, p := range partitions {
		if _, count, _ := b.cfg.Directory.LookupName(p.Topic); p.Number >= count { // it was added after the copy
			intact[p] = 0
			continue
		}
		judge(i, keyrange.Position{Offset: had[p].At, LeaderEpoch: keyrange.NoLeaderEpoch}, seen, 0)
		if epoch := had[p].LeaderEpoch; epoch >= 0 {
			judge(i, keyrange.Position{Offset: had[p].At, LeaderEpoch: epoch}, seen, onKafka[p].At)
		}
		if own, theirs := covered[p], onKafka[p]; own.LeaderEpoch >= 0 && theirs.LeaderEpoch >= 0 {
			judge(i, keyrange.Position{Offset: own.At, LeaderEpoch: own.LeaderEpoch}, seen, theirs.At)
		}
	}
	if confirmed == 0 {
		return intact, err
	}
	later, listErr := b.client().firstRecordsAfter(ctx, partitions, seen.Add(clockSlack))
	for p, record := range later {
		_, known := intact[p]
		inFuture := time.UnixMilli(record.Timestamp).After(b.cfg.Clock.Now().Add(clockSlack)) // its timestamp is not when it was produced
		if !known && !inFuture && record.Offset < had[p].At && record.Offset >= onKafka[p].At {
			intact[p] = record.Offset
		}
	}
	return intact, cmp.Or(err, listErr)
}

// openQuestion returns the error of a code about a log, unless waiting would not help.
func openQuestion(code int16) error {
	if code == kerr.TopicAuthorizationFailed.Code || code == kerr.UnsupportedForMessageFormat.Code {
		return nil
	}
	return kerr.ErrorForCode(code)
}

// firstRecordsAfter returns the first record with a later timestamp, of each partition that has one. partitions are sorted.
func (c Client) firstRecordsAfter(ctx context.Context, partitions []Partition, t time.Time) (map[Partition]kmsg.ListOffsetsResponseTopicPartition, error) {
	req := kmsg.NewPtrListOffsetsRequest()
	for i, p := range partitions {
		if i == 0 || p.Topic != partitions[i-1].Topic {
			req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: p.Topic})
		}
		topic := &req.Topics[len(req.Topics)-1]
		topic.Partitions = append(topic.Partitions, kmsg.ListOffsetsRequestTopicPartition{
			Partition: p.Number, CurrentLeaderEpoch: -1, Timestamp: t.UnixMilli(), MaxNumOffsets: 1,
		})
	}
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	records := make(map[Partition]kmsg.ListOffsetsResponseTopicPartition)
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			err = cmp.Or(err, openQuestion(p.ErrorCode))
			if p.ErrorCode == 0 && p.Offset >= 0 {
				records[Partition{topic.Topic, p.Partition}] = p
			}
		}
	}
	return records, err
}

// followRestore returns nil if a job may go on. A group that has stopped is left to its next look, which takes any changed offset.
func (m *Mirror) followRestore(ctx context.Context, j *job, onKafka *Group) error {
	stopped := j.standing < guarded && !j.HasMembers && !j.final
	if onKafka.Err != nil || stopped && !m.Restored(j.Name, j.Link) {
		return nil //nolint:nilerr // the job reports that error itself
	}
	found, err := m.findRestore(ctx, j.LinkedGroup, onKafka.Offsets)
	switch {
	case found == nil:
		return err
	case j.HasMembers:
		return errRestored
	}
	if err := m.rewind(ctx, j, onKafka.Offsets, found); err != nil {
		return err
	}
	own, err := m.linked(ctx, j.Name)
	if err != nil {
		return err
	}
	j.LinkedGroup = own
	return m.realOffsets(ctx, j)
}

// rewind lowers each fallen offset of an empty group to Kafka's, or without one to the end of the unchanged records. It stores them as an
// adoption does, so they also apply to the group's lanes and views.
func (m *Mirror) rewind(ctx context.Context, j *job, onKafka Offsets, found *restore) error {
	lowered, linked := make(Offsets), partitionsOf(j.Link)
	had := fallen(j.Link, j.want, onKafka)
	names, stored := m.namesOf(j.LinkedGroup, had), ownOffsets(j.LinkedGroup)
	gone := m.goneBack(ctx, j.LinkedGroup, found.readers, had, names, func(p Partition) int64 { return max(onKafka[p].At, found.intact[p]) })
	for p := range had {
		own := j.want[p]
		to, present := onKafka[p]
		if present {
			linked[p] = image.LinkedPartition{Seen: to.At, Sent: to.At}
		} else {
			delete(linked, p)
			end, lost := found.intact[p]
			if !lost {
				continue
			}
			to = Offset{At: end, LeaderEpoch: -1}
		}
		to.TopicID = own.TopicID
		if own.At < to.At { // only its slowest keys may have gone back, so it is stored all the same
			to = own
		}
		lowered.lower(p, to, names[p], stored, gone)
	}
	if topics := lowered.ByTopic(); topics != nil {
		adoption := &image.OffsetAdopt{Group: j.Name, CommitTime: m.cfg.Clock.Now().UnixMilli(), Topics: topics}
		m.loop.SeeTopics(topics)
		if err := m.loop.Replicate(ctx, []image.Record{adoption.Commit()})[0]; err != nil { // a member may have joined
			return err
		}
	}
	next := successor(j.Name, j.Link)
	next.Topics = linked.link(j.Name).Topics
	if err := m.loop.Replicate(ctx, []image.Record{next})[0]; err != nil {
		return err
	}
	m.restores.Delete(j.Name)
	m.cfg.Logger.Info("the group has gone back to the offsets of a restored Kafka", zap.String("group", j.Name), zap.Int("partitions", len(lowered)))
	return nil
}

// mayBeRestored is findRestore for the patrol, whose new baseline would hide a restore.
func (b *Bridge) mayBeRestored(ctx context.Context, own *coordinator.LinkedGroup, onKafka Offsets) bool {
	found, err := b.findRestore(ctx, own, onKafka)
	return found != nil || err != nil
}
