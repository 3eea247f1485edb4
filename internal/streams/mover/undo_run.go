package mover

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/streams/mover/journal"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logread"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logwrite"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// This file carries out "streams undo". Kafka cannot shrink a topic, so each internal topic with too many partitions is deleted and created
// again under its name. Its future content waits meanwhile on a *shelf*, a topic of this run. The command may be killed at any point.
//
//  1. shelve fills the shelves, and writes the *manifest*, which has the offsets and says how to create each topic.
//  2. lockOut takes the group at Kafka (undo_lock.go), and fences the writer of any earlier command.
//  3. pause stores the phase Draining, and checks that the application has not run since the plan. Then it stores Undoing, with the token that
//     names the manifest. From here on the undo can only be finished.
//  4. replaceAll creates and fills the topics, commits the offsets at the daemon and at Kafka, and notes that in the manifest.
//  5. removeTraces deletes the witnesses and the journal, and removes the record.
//  6. clearUp leaves the group at Kafka, and deletes the shelves and the backup.
//
// The invariants are:
//
//   - Before Undoing nothing of the application has changed. In Undoing the daemons give it no task, and Kafka does not let it join.
//   - Step 4 needs nothing but the shelves, the backup and the manifest. A command that resumes repeats all of it, unless the manifest says
//     that it is done. From then on the application may have run, and its topics and offsets are never touched again.
//   - A new changelog begins above the end of the old one. A disk has only an offset as its checkpoint, and would otherwise resume in the
//     middle of another log. Now it finds its offset out of range, and restores all of the log. Without exactly_once_v2 it keeps its entries
//     meanwhile, so the log has a tombstone for each key that it must lose.
//   - The manifest stays until "streams end-retention". Until then a disk may have the directory of a task that no longer exists, whose
//     checkpoint would point into the new partition of a later scaling. So that scaling is refused.

var errUndoing = errors.New("its undo is not finished: run the same streams undo again")

// Run undoes the scaling. The error says whether the application can run. A new [Application.PlanUndo] and Run go on from there.
func (u *Undo) Run(ctx context.Context) error {
	if u.state == undoRecorded {
		return u.clearUp(ctx)
	}
	plain, err := newCopier(u.client, "", u.stepBytes)
	if err != nil {
		return err
	}
	defer plain.close()
	fenced, err := newCopier(u.client, transactionalID(u.name), u.stepBytes)
	if err != nil {
		return err
	}
	defer fenced.close()
	r := &undoRun{Undo: u, plain: plain, fenced: fenced}
	if u.state == undoDue {
		if err := inOrder(ctx, r.shelve, r.lockOut, r.pause); err != nil {
			return r.abandon(ctx, err)
		}
		err = r.begin(ctx)
	} else if !u.manifest.Replaced {
		err = inOrder(ctx, r.lockOut, r.refuseOvertaken)
	}
	if err == nil {
		err = inOrder(ctx, r.replaceAll, u.removeTraces, u.clearUp)
	}
	if err != nil {
		return fmt.Errorf("%w\nThe application is DOWN until the undo is finished: run the same command again", err)
	}
	return nil
}

// An undoRun has the writers of [Undo.Run].
type undoRun struct {
	*Undo
	plain  *copier // for the topics of this run
	fenced *copier // for those of the application
}

func (r *undoRun) shelve(ctx context.Context) error {
	var done, total int64
	for _, replacement := range r.replacements {
		for _, t := range replacement.fillings {
			total += logread.Remaining(t.extents, logread.Starts(t.extents))
		}
	}
	r.plain.progress = func(offsets int64) error {
		done += offsets
		r.request.Observer.Progress("Saving the state", done, total)
		return nil
	}
	for i, replacement := range r.replacements {
		if err := r.createShelf(ctx, replacement.shelf, replacement.topic, execute); err != nil {
			return err
		}
		for _, t := range replacement.fillings {
			if err := r.plain.copy(ctx, t); err != nil {
				return err
			}
		}
		part := &r.manifest.Parts[i]
		part.Sources = []journal.Source{replacement.shelf.source()}
		if replacement.backup != nil {
			part.Sources = append(part.Sources, *replacement.backup)
		}
	}
	if err := r.createManifest(ctx, r.manifest.Topic, r.replicas(), execute); err != nil {
		return err
	}
	return r.plain.writeManifest(ctx, r.manifest)
}

func (r *undoRun) lockOut(ctx context.Context) error {
	if err := r.lock.take(ctx); err != nil || len(r.manifest.Parts) == 0 {
		return err
	}
	return retry(ctx, func() error {
		_, _, err := r.fenced.writer.Producer.ProducerID(ctx)
		return err
	})
}

// refuseOvertaken reads the manifest again, since another command could change it until this one had the lock.
func (r *undoRun) refuseOvertaken(ctx context.Context) error {
	now, err := r.status(ctx)
	if err == nil && sequenceOf(now.App) != r.App.Sequence {
		return errors.Join(scale.ErrStale, r.lock.release(ctx))
	}
	if err != nil {
		return err
	}
	return r.resume(ctx)
}

// pause holds the application, and fails if the plan no longer fits it.
func (r *undoRun) pause(ctx context.Context) error {
	if err := r.enter(ctx, scale.Draining); err != nil {
		return err
	}
	r.request.Observer.Phase(scale.Draining)
	errRan := errors.New("its state or its offsets have changed since the plan: stop all instances")
	committed, err := r.TaskOffsets(ctx, r.App)
	if err != nil {
		return err
	}
	for topic, planned := range r.move.Committed {
		if !r.request.Rewind && !reflect.DeepEqual(planned, committed[topic]) {
			return errRan
		}
	}
	for i := range r.topics {
		t := &r.topics[i]
		logs, err := logread.Extents(ctx, r.client, t.Name, t.before())
		if err != nil {
			return fmt.Errorf("cannot read %s: %w", t.Name, err)
		}
		if !slices.Equal(logread.Ends(logs), logread.Ends(t.extents)) {
			return errRan
		}
	}
	return r.checkAllSources(ctx)
}

// begin stores the phase Undoing. If it fails, that phase may have been stored or not.
func (r *undoRun) begin(ctx context.Context) error {
	if err := r.enter(ctx, scale.Undoing); err != nil {
		return err
	}
	r.request.Observer.Phase(scale.Undoing)
	return nil
}

// enter stores a phase. When a response is lost, the token in the record tells whether the change was this run's.
func (u *Undo) enter(ctx context.Context, phase scale.Phase) error {
	change := &scale.Change{App: *u.App.Clone(), Undo: true}
	change.Phase, change.Note = phase, u.token
	return retry(ctx, func() error {
		failure := u.daemon.Change(ctx, change)
		now, err := u.daemon.Status(ctx, u.name)
		switch {
		case err != nil:
			return err
		case now.App != nil && now.App.Phase == phase && now.App.Note == u.token:
			u.Status = now
			return nil
		case failure != nil:
			return failure
		}
		return scale.ErrStale
	})
}

// abandon gives up an undo that has changed nothing. What it cannot clear up ends with a lease or a session, or by the next undo.
func (r *undoRun) abandon(ctx context.Context, cause error) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abandonTimeout)
	defer cancel()
	if r.App.Note == r.token {
		_ = r.enter(ctx, scale.Open)
	}
	// If another command has stored Undoing and this one has then taken its lock, the group must stay locked.
	if now, err := r.status(ctx); err == nil && r.lock.member.MemberID != "" && (now.App == nil || now.App.Phase != scale.Undoing) {
		_ = r.lock.release(ctx)
	}
	own := []string{r.manifest.Topic}
	for _, replacement := range r.replacements {
		own = append(own, replacement.shelf.name)
	}
	_ = remove(ctx, r.admin, own)
	return fmt.Errorf("%w\nThis command has not changed the application", cause)
}

func (r *undoRun) checkAllSources(ctx context.Context) error {
	for i := range r.manifest.Parts {
		if err := r.checkSources(ctx, &r.manifest.Parts[i]); err != nil {
			return err
		}
	}
	return nil
}

// checkSources fails unless the sources of a part still have all their records.
func (u *Undo) checkSources(ctx context.Context, part *journal.Part) error {
	for _, source := range part.Sources {
		logs, err := logread.Extents(ctx, u.client, source.Topic, part.Partitions)
		if err != nil {
			return fmt.Errorf("cannot read %s, which has the records of %s: %w", source.Topic, part.Topic, err)
		}
		if !slices.Equal(logs, extentsOf(source)) {
			return fmt.Errorf("%s no longer has the records of %s that were written to it", source.Topic, part.Topic)
		}
	}
	return nil
}

func (r *undoRun) replaceAll(ctx context.Context) (err error) {
	if r.manifest.Replaced {
		return nil
	}
	if err := r.checkAllSources(ctx); err != nil {
		return err
	}
	offsets := kadm.Offsets{}
	for _, o := range r.manifest.Offsets {
		offsets.Add(kadm.Offset{Topic: o.Topic, Partition: o.Partition, At: o.At, LeaderEpoch: -1, Metadata: o.Metadata})
	}
	for i := range r.manifest.Parts {
		part := &r.manifest.Parts[i]
		if part.Role == journal.OwnInput {
			err = r.skipToEnd(ctx, part, offsets[part.Topic])
		} else {
			err = r.recreate(ctx, part)
		}
		if err == nil {
			err = r.refill(ctx, part)
		}
		if err != nil {
			return err
		}
	}
	r.details, err = r.listTopics(ctx)
	if err != nil {
		return err
	}
	r.request.Observer.Progress("Committing the offsets", 0, 0)
	if err := r.lock.commit(ctx, offsets, r.details); err != nil {
		return fmt.Errorf("cannot commit the offsets at Kafka: %w", err)
	}
	if err := r.commitAt(ctx, r.admin, offsets); err != nil {
		return fmt.Errorf("cannot commit the offsets at the daemon, where no instance may wait: %w", err)
	}
	r.manifest.Replaced = true
	return r.plain.writeManifest(ctx, r.manifest)
}

// skipToEnd moves the offsets of a topic to its end, which is also past the records that an earlier command has appended.
func (r *undoRun) skipToEnd(ctx context.Context, part *journal.Part, offsets map[int32]kadm.Offset) error {
	logs, err := logread.Extents(ctx, r.client, part.Topic, part.Partitions)
	for p, log := range logs {
		o := offsets[int32(p)]
		o.At = log.End
		offsets[int32(p)] = o
	}
	return err
}

// recreate replaces a topic by an empty one.
func (r *undoRun) recreate(ctx context.Context, part *journal.Part) error {
	r.request.Observer.Progress("Deleting a topic", 0, 0)
	details, err := r.listTopics(ctx)
	if err != nil {
		return err
	}
	ends := make([]int64, part.Partitions)
	copy(ends, part.Ends)
	if d, ok := details[part.Topic]; ok { // the original, or the attempt of an earlier command, which an instance may have begun to restore
		logs, err := logread.Extents(ctx, r.client, part.Topic, min(part.Partitions, int32(len(d.Partitions))))
		if err != nil {
			return fmt.Errorf("cannot read %s: %w", part.Topic, err)
		}
		for p, log := range logs {
			ends[p] = max(ends[p], log.End)
		}
		if err := r.deleteByID(ctx, d); err != nil {
			return err
		}
	}
	r.request.Observer.Progress("Creating a topic", 0, 0)
	id, err := r.createTopic(ctx, part.Topic, part.Partitions, part.Replicas, whilePadded(part), execute)
	if err != nil || part.Role != journal.Changelog {
		return err
	}
	if err := r.pad(ctx, part, id, ends); err != nil {
		return fmt.Errorf("cannot move the start of %s past its former end: %w", part.Topic, err)
	}
	return nil
}

// deleteByID cannot hit the topic that a later command has created under the same name.
func (r *undoRun) deleteByID(ctx context.Context, d kadm.TopicDetail) error {
	if err := r.lock.confirm(ctx); err != nil {
		return err
	}
	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TimeoutMillis = int32(logwrite.StallTimeout.Milliseconds())
	req.TopicNames, req.Topics = []string{d.Topic}, []kmsg.DeleteTopicsRequestTopic{{TopicID: d.ID}}
	err := retry(ctx, func() error {
		resp, err := req.RequestWith(ctx, r.client)
		for i := 0; err == nil && i < len(resp.Topics); i++ {
			err = kerr.ErrorForCode(resp.Topics[i].ErrorCode)
		}
		if errors.Is(err, kerr.UnknownTopicID) || errors.Is(err, kerr.UnknownTopicOrPartition) { // the response to a first request was lost
			return nil
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("cannot delete %s: %w", d.Topic, err)
	}
	return nil
}

// paddingConfigs let the padding of a changelog be deleted, which Kafka refuses for a topic that is only compacted.
var paddingConfigs = map[string]*string{"cleanup.policy": new("compact,delete"), "retention.ms": new("-1")}

// whilePadded returns the settings with which a topic is created.
func whilePadded(part *journal.Part) map[string]*string {
	configs := map[string]*string{}
	maps.Copy(configs, part.Configs)
	if part.Role == journal.Changelog {
		maps.Copy(configs, paddingConfigs)
	}
	return configs
}

// pad makes each partition of an empty changelog begin above its former end, and then gives the topic its own settings.
func (r *undoRun) pad(ctx context.Context, part *journal.Part, id [16]byte, formerEnds []int64) error {
	topics := []Topic{{Name: part.Topic}}
	if err := retry(ctx, func() error { return configure(ctx, r.admin, topics) }); err != nil {
		return err
	}
	padding := &logwrite.Padding{Client: r.client, Topic: part.Topic, ID: id, MaxBatchBytes: topics[0].settings.maxBatchBytes}
	const batchesPerDeletion = 1000 // bounds the disk space
	for p, former := range formerEnds {
		for end, batches := int64(0), 1; end <= former; batches++ {
			r.request.Observer.Progress("Skipping the old offsets", end, former)
			err := r.lock.confirm(ctx)
			if err == nil {
				end, err = padding.Extend(ctx, int32(p), end, former+1)
			}
			if err == nil && (end > former || batches%batchesPerDeletion == 0) {
				err = r.deleteRecords(ctx, kadm.Offset{Topic: part.Topic, Partition: int32(p), At: end})
			}
			if err != nil {
				return err
			}
		}
	}
	var changes []kadm.AlterConfig
	for _, key := range slices.Sorted(maps.Keys(paddingConfigs)) {
		change := kadm.AlterConfig{Name: key, Value: part.Configs[key]}
		if change.Value == nil {
			change.Op = kadm.DeleteConfig
		}
		changes = append(changes, change)
	}
	return r.alter(ctx, part.Topic, changes, execute)
}

func (r *undoRun) deleteRecords(ctx context.Context, below kadm.Offset) error {
	return retry(ctx, func() error {
		resps, err := r.admin.DeleteRecords(ctx, kadm.OffsetsList{below}.Offsets())
		return errors.Join(err, resps.Error())
	})
}

// refill appends the records of a part's sources to its topic.
func (r *undoRun) refill(ctx context.Context, part *journal.Part) error {
	topics := []Topic{{Name: part.Topic}}
	if err := retry(ctx, func() error { return configure(ctx, r.admin, topics) }); err != nil {
		return err
	}
	for _, source := range part.Sources {
		t := &Topic{Name: source.Topic, Copy: part.Topic, Kind: Keep, Partitions: part.Partitions, settings: topics[0].settings, extents: extentsOf(source)}
		done, total := int64(0), logread.Remaining(t.extents, logread.Starts(t.extents))
		r.fenced.progress = func(offsets int64) error {
			done += offsets
			r.request.Observer.Progress("Writing the state", done, total)
			return r.lock.confirm(ctx)
		}
		if err := r.fenced.copy(ctx, t); err != nil {
			return err
		}
	}
	return nil
}

// traces returns the topics by which the daemons and the commands would take an application for scaled.
func (a Application) traces(details kadm.TopicDetails) []string {
	topics := a.witnesses(details)
	if details.Has(journal.Topic(a.name)) {
		topics = append(topics, journal.Topic(a.name))
	}
	return topics
}

func (u *Undo) removeTraces(ctx context.Context) error {
	if err := u.removeTopics(ctx, u.traces(u.details)); err != nil {
		return err
	}
	change := &scale.Change{App: *u.App.Clone()}
	change.Phase = scale.None
	return retry(ctx, func() error {
		failure := u.daemon.Change(ctx, change)
		if now, err := u.daemon.Status(ctx, u.name); err != nil || now.App == nil {
			return err
		}
		return failure
	})
}

// clearUp keeps only the manifest.
func (u *Undo) clearUp(ctx context.Context) error {
	u.request.Observer.Phase(scale.None)
	if err := u.lock.release(ctx); err != nil {
		return err
	}
	topics := slices.Concat(journal.ForUndo.Topics(u.name, u.details), journal.ForBackup.Topics(u.name, u.details))
	return u.removeTopics(ctx, slices.DeleteFunc(topics, func(name string) bool { return name == u.manifest.Topic }))
}

// Input returns the name and the id of a topic that the application reads; "" if none is left.
func (u *Undo) Input() (string, [16]byte) {
	for _, o := range u.manifest.Offsets {
		if u.details.Has(o.Topic) {
			return o.Topic, u.details[o.Topic].ID
		}
	}
	return "", [16]byte{}
}

// lastUndo returns the manifest of a finished undo whose old disks may still exist, or nil.
func (a Application) lastUndo(ctx context.Context, details kadm.TopicDetails) (*journal.Manifest, error) {
	return journal.ForUndo.Latest(ctx, a.client, a.name, details, func(m *journal.Manifest) bool { return m.Replaced })
}

// refuseOldDisks refuses a scaling while a disk may have tasks from before an undo.
func (s *Scaling) refuseOldDisks(ctx context.Context) error {
	undone, err := s.lastUndo(ctx, s.details)
	if undone == nil || !slices.ContainsFunc(undone.Parts, func(p journal.Part) bool { return p.Role == journal.Changelog }) {
		return err
	}
	return fmt.Errorf("its earlier scaling was undone, and a disk may still have the tasks of that time, which would return with their old entries. Wipe each state "+
		"directory whose instance has not run for state.cleanup.delay.ms (10 minutes) since, and run coordinatord streams end-retention %s first", s.name)
}
