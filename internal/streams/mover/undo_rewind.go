package mover

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/fetch/scan"
	"github.com/coordinatord/coordinatord/internal/streams/mover/journal"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logread"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/view"
)

// This file plans an undo that goes back to the backup of the first scaling. Each internal topic gets the content that it had then, and one
// that a later release has added becomes empty. The inputs are read again from the offsets of that moment.

// rewind has the knowledge that a plan collects.
type rewind struct {
	*Undo
	backup  *journal.Manifest
	offsets kadm.Offsets
	writers map[int64]bool // the producer ids that the application has used since the backup
}

func (u *Undo) planRewind(ctx context.Context) error {
	backup, err := u.latestBackup(ctx, u.details)
	switch {
	case err != nil:
		return err
	case backup == nil:
		return errors.New("there is no backup to rewind to: its first scaling was made by v0.5.0 or with --no-backup, or streams end-retention has deleted the backup. " +
			"Without --rewind it keeps its present state")
	}
	u.report.BackupTime = time.UnixMilli(backup.Time).UTC()
	w := &rewind{Undo: u, backup: backup, offsets: kadm.Offsets{}, writers: map[int64]bool{}}
	for _, part := range backup.Parts {
		if part.ID != view.IDText(u.details[part.Topic].ID) {
			return fmt.Errorf("its topic %s was deleted after the backup, as by a reset. Without --rewind it keeps its present state", part.Topic)
		}
		if err := u.checkSources(ctx, &part); err != nil {
			return err
		}
	}
	if err := w.addRemoved(ctx); err != nil {
		return err
	}
	for _, name := range u.request.OwnTopics {
		if u.move.moving(name) == nil {
			return fmt.Errorf("--own-topic names %q, which is not among its source topics", name)
		}
	}
	refusals := []error{w.refuseUnloggedDisks()}
	for i := range u.topics {
		refusals = append(refusals, w.planTopic(ctx, &u.topics[i]))
	}
	for _, in := range u.move.Inputs {
		refusals = append(refusals, w.planInput(ctx, in))
	}
	u.setOffsets(w.offsets)
	u.warnf("The application writes its results since %s again, and the earlier ones stay in its output topics.", u.report.BackupTime.Format(time.RFC3339))
	u.warnf("Global tables keep their present content. A store without a changelog, or with an input as its changelog, goes back only if its disk is wiped.")
	return errors.Join(refusals...)
}

// refuseUnloggedDisks demands wiped disks for the stores that a description has shown, and that have no changelog of their own.
func (w *rewind) refuseUnloggedDisks() error {
	var stores []string
	for _, t := range w.unlogged() {
		stores = append(stores, t.Name)
	}
	for _, t := range w.App.Releases.Checked {
		store := strings.TrimSuffix(strings.TrimPrefix(t.Name, w.name+"-"), changelog)
		if t.Kind == scale.Stores && !w.details.Has(t.Name) && !w.App.Releases.Checked.Covers(scale.Trait{Kind: scale.Forgets, Name: store}) {
			stores = append(stores, store)
		}
	}
	if stores == nil || w.request.AssumeWiped {
		return nil
	}
	return fmt.Errorf("the store %s has no changelog of its own, so an old disk would keep its entries from after the backup, "+
		"unless its release was checked but never ran. %s", stores[0], wipe)
}

// addRemoved adds the topics of the backup that the last release no longer has, so that the application can also be rolled back.
func (w *rewind) addRemoved(ctx context.Context) (err error) {
	for _, part := range w.backup.Parts {
		if t := find(w.topics, part.Topic); t != nil {
			if w.isFormer(t) {
				t.Partitions = part.Partitions
			}
			continue
		}
		d := w.details[part.Topic]
		t := []Topic{{
			Name: d.Topic, Partitions: part.Partitions, repartition: part.Role == journal.Repartition, id: d.ID, replicas: int16(d.Partitions.NumReplicas()),
			stem: strings.TrimSuffix(strings.TrimPrefix(d.Topic, w.name+"-"), changelog), scaling: w.journal.Store(d.Topic),
		}}
		t[0].extents, err = logread.StableExtents(ctx, w.client, d.Topic, int32(len(d.Partitions)))
		if err != nil {
			return fmt.Errorf("cannot read %s: %w", d.Topic, err)
		}
		if err := retry(ctx, func() error { return configure(ctx, w.admin, t) }); err != nil {
			return err
		}
		w.topics = append(w.topics, t...)
	}
	for _, o := range w.backup.Offsets {
		if w.details.Has(o.Topic) && w.backup.Part(o.Topic) == nil && w.move.moving(o.Topic) == nil {
			whole := view.Whole(o.Topic, int32(len(w.details[o.Topic].Partitions)))
			w.move.Inputs = append(w.move.Inputs, Input{From: cmp.Or(w.App.View(o.Topic), whole), To: whole})
		}
	}
	return nil
}

func (w *rewind) planTopic(ctx context.Context, t *Topic) error {
	saved := w.backup.Part(t.Name)
	if saved != nil && saved.Partitions != t.Partitions {
		return fmt.Errorf("the backup has %d partitions of %s, but the application now needs %d, as after an input has grown. Without --rewind it keeps its present state",
			saved.Partitions, t.Name, t.Partitions)
	}
	r, err := w.replace(ctx, t, t.role())
	if err != nil {
		return err
	}
	if saved != nil {
		r.oldest = saved.Oldest
	}
	if t.repartition {
		return w.planRepartition(ctx, r, saved)
	}
	since := make([]int64, t.before())
	if saved != nil {
		copy(since, saved.Ends)
		r.backup = &saved.Sources[0]
		for _, end := range r.backup.Ends {
			r.records += end
		}
	}
	return w.planDisks(ctx, r, since)
}

// planRepartition restores the records that were unread at the backup. saved may be nil.
func (w *rewind) planRepartition(ctx context.Context, r *replacement, saved *journal.Part) error {
	t := r.topic
	then := w.backup.OffsetsOf(t.Name)
	for p := range t.Partitions {
		w.offsets.Add(kadm.Offset{Topic: t.Name, Partition: p, Metadata: then[p].Metadata})
	}
	if saved == nil {
		return nil
	}
	wasUnread := func(record *kgo.Record) bool {
		last := len(record.Headers) - 1
		if last < 0 || record.Headers[last].Key != offsetHeader {
			return false
		}
		offset, _ := binary.Varint(record.Headers[last].Value)
		record.Headers = record.Headers[:last]
		return offset >= then[record.Partition].At
	}
	source := saved.Sources[0]
	r.fill(source.Topic, extentsOf(source), wasUnread)
	for p, e := range extentsOf(source) {
		err := logread.EachRecord(ctx, w.client, source.Topic, int32(p), e, scan.ReadCommitted, func(record *kgo.Record) error {
			if wasUnread(record) {
				r.records++
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("cannot read %s: %w", source.Topic, err)
		}
	}
	return nil
}

// planDisks deletes the entries that a disk may have got since the backup, which begin at these offsets.
//
// An instance with exactly_once_v2 wipes its disk when it finds the new changelog. Any other restores on top of the disk, and needs a
// tombstone for each such key. A store that is ordered by time cannot have those: the tombstone of a later window would advance its time,
// and it would drop the records that are processed again as too old.
func (w *rewind) planDisks(ctx context.Context, r *replacement, since []int64) error {
	t := r.topic
	dead, atLeastOnce := make([][]int64, t.before()), false
	for task := range t.before() {
		keys := map[keyHash]int64{}
		e := logread.Extent{Start: max(t.extents[task].Start, since[task]), End: t.extents[task].End}
		err := t.eachPage(ctx, w.client, task, e, func(records []*kgo.Record, next int64) error {
			w.request.Observer.Progress(fmt.Sprintf("Reading task %d of %s", task, t.stem), next, e.End)
			for _, record := range records {
				w.writers[record.ProducerID] = record.ProducerID >= 0
				if task < t.Partitions {
					keys[hashOf(record.Key)] = record.Offset
					atLeastOnce = atLeastOnce || !record.Attrs.IsTransactional()
				}
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("cannot read the store %s: %w", t.stem, err)
		}
		for _, offset := range keys {
			dead[task] = append(dead[task], offset)
		}
	}
	switch {
	case !t.settings.deleted && !t.isVersioned():
		r.fillTombstones(dead)
	case atLeastOnce && !w.request.AssumeWiped:
		return fmt.Errorf("the store %s has windows or versions, and was written without transactions, so an old disk would keep those from after the backup. %s",
			t.stem, wipe)
	}
	return nil
}

// planInput sets the offsets of a source topic. One that a later release has added is read from its start.
func (w *rewind) planInput(ctx context.Context, in Input) error {
	name, then := in.To.Name, w.backup.OffsetsOf(in.To.Name)
	logs, err := logread.CommittedExtents(ctx, w.client, name, in.To.Partitions)
	switch {
	case err != nil:
		return fmt.Errorf("cannot read %s: %w", name, err)
	case len(then) > 0 && then[0].ID != view.IDText(w.details[name].ID):
		return fmt.Errorf("its input %s was recreated after the backup", name)
	case len(then) > 0 && len(then) != len(logs) && len(w.topics) > 0:
		return fmt.Errorf("its input %s has grown after the backup, so its records would miss the state of their keys. Without --rewind the state follows them", name)
	case w.isChangelog(name) && !w.request.AssumeWiped:
		return fmt.Errorf("its input %s is the changelog of a table, which an old disk would keep as it is now. %s", name, wipe)
	}
	own := slices.Contains(w.request.OwnTopics, name)
	unread := make([]logread.Extent, len(logs))
	for p := range in.To.Partitions {
		o, ok := then[p]
		if !ok {
			o.At, o.End = logs[p].Start, logs[p].Start
		}
		if o.At < logs[p].Start && (!own || o.At < o.End) {
			return fmt.Errorf("partition %d of %s begins at offset %d, but the backup needs its records from offset %d on. Without --rewind it keeps its present state",
				p, name, logs[p].Start, o.At)
		}
		w.offsets.Add(kadm.Offset{Topic: name, Partition: p, At: o.At, Metadata: o.Metadata})
		unread[p] = logread.Extent{Start: o.At, End: max(o.At, o.End)}
		if read := w.move.readUpTo(in.From, p); read > o.At && !own {
			w.report.Repeated = append(w.report.Repeated, RepeatReport{name, p, o.At, read})
		}
	}
	if own {
		return w.planOwnInput(ctx, name, unread)
	}
	return w.refuseWritten(ctx, name, logs, unread)
}

// refuseWritten demands a declaration for an input with new records, if a description has shown a sink to it, or if its last records have a
// producer of the application's changelogs.
func (w *rewind) refuseWritten(ctx context.Context, name string, logs, unread []logread.Extent) error {
	described := w.App.Releases.Checked.Covers(scale.Trait{Kind: scale.Writes, Name: name})
	for p, log := range logs {
		log.Start = max(log.Start, unread[p].End, log.End-partitionerOffsets)
		err := logread.EachRecord(ctx, w.client, name, int32(p), log, scan.ReadCommitted, func(r *kgo.Record) error {
			if described || w.writers[r.ProducerID] {
				return fmt.Errorf("the application writes its input %s itself, and would read each record since the backup twice. "+
					"If nobody else writes that topic, add --own-topic %[1]s", name)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// planOwnInput lets the application skip its own records since the backup, which it will write again. Those that were unread at the backup
// lie before them, so they are appended once more.
func (w *rewind) planOwnInput(ctx context.Context, name string, unread []logread.Extent) error {
	d := w.details[name]
	topics := []Topic{{Name: name, Partitions: int32(len(unread)), id: d.ID, replicas: int16(d.Partitions.NumReplicas())}}
	if err := retry(ctx, func() error { return configure(ctx, w.admin, topics) }); err != nil {
		return err
	}
	r, err := w.replace(ctx, &topics[0], journal.OwnInput)
	if err != nil {
		return err
	}
	r.fill(name, unread, func(*kgo.Record) bool { return true })
	for p, e := range unread {
		err := logread.EachRecord(ctx, w.client, name, int32(p), e, scan.ReadCommitted, func(record *kgo.Record) error {
			r.count(record)
			return nil
		})
		if err != nil {
			return fmt.Errorf("cannot read %s: %w", name, err)
		}
	}
	return nil
}

func extentsOf(s journal.Source) (extents []logread.Extent) {
	for _, end := range s.Ends {
		extents = append(extents, logread.Extent{End: end})
	}
	return extents
}
