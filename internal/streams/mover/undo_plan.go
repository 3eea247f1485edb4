package mover

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/streams/fkjoin"
	"github.com/coordinatord/coordinatord/internal/streams/mover/journal"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logread"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/view"
)

// This file finds the topics of an application that is to be undone, and the sizes that they need on its real partitions. undo_releases.go
// says which topics and stores are its own, undo_merge.go and undo_rewind.go decide on their content, and undo_run.go has the steps.

// UndoRequest asks to take a stopped application back to its real partitions.
type UndoRequest struct {
	// Rewind takes state and offsets from the backup of the first scaling, instead of merging those of the tasks.
	Rewind bool
	// Declared has the operator's declarations: Stores, Repartitions, AcceptExpired, AcceptMisplaced, AcceptInexactFinals and AssumeReadCommitted.
	Declared Move
	// OwnTopics are the inputs that only the application writes. A rewind skips what it has written there since the scaling.
	OwnTopics []string
	// Lost are the stores without a changelog whose entries may be lost; see [Vouched].
	Lost []string
	// Removed are the sources of earlier releases that no rollback will read, so their offsets may be lost.
	Removed []string
	// AssumeWiped declares that no instance has a state directory.
	AssumeWiped bool
	Observer    Observer
}

// undoState says how far an earlier command has come.
type undoState uint8

const (
	undoDue      undoState = iota // the application is scaled
	undoBegun                     // the record has the phase Undoing
	undoRecorded                  // the record is removed, and at most the clearing up is left
)

// Undo takes an application back to one task for each real partition, and to plain Kafka.
type Undo struct {
	Application
	snapshot
	request  UndoRequest
	token    string
	lock     groupLock
	state    undoState
	manifest *journal.Manifest // complete once the shelves are filled

	move         Move
	topics       []Topic // the internal topics
	replacements []*replacement
	report       UndoReport
}

// A replacement is the plan for one topic.
type replacement struct {
	topic    *Topic
	role     journal.Role
	shelf    *shelf
	fillings []*Topic        // the copies that fill the shelf, in order
	backup   *journal.Source // follows the shelf; may be nil
	ends     []int64         // of all partitions that the topic has
	oldest   int64           // the lowest timestamp that it will get; 0: none
	records  int64           // that it will get, without tombstones for old disks
}

// UndoReport describes an undo to the operator.
type UndoReport struct {
	Application string `json:"application"`
	Rewind      bool   `json:"rewind"`
	// Factor is 1 if an earlier command has begun the undo, or finished it.
	Factor int32             `json:"previous_factor"`
	Topics []UndoTopicReport `json:"topics"`
	// BackupTime is the moment to which a rewind goes back, and Repeated what the application will process again.
	BackupTime time.Time      `json:"backup_time,omitzero"`
	Repeated   []RepeatReport `json:"repeated,omitempty"`
	Warnings   []string       `json:"warnings"`
}

// UndoTopicReport is a topic that an undo replaces.
type UndoTopicReport struct {
	Name       string `json:"name"`
	Before     int32  `json:"partitions_before"`
	Partitions int32  `json:"partitions"`
	Records    int64  `json:"records"`
}

// RepeatReport says that the application has processed the offsets of a partition from From up to To, and will again.
type RepeatReport struct {
	Input     string `json:"input"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"`
	To        int64  `json:"to"`
}

// Report describes the plan.
func (u *Undo) Report() UndoReport { return u.report }

// Begins reports whether [Undo.Run] will replace the application's state. Otherwise it finishes an earlier undo, or has nothing to do.
func (u *Undo) Begins() bool { return u.state == undoDue }

// PlanUndo checks an undo, or finds where an earlier command has left it, and changes nothing. kafka is connected to the brokers themselves.
func (a Application) PlanUndo(ctx context.Context, kafka *kgo.Client, q UndoRequest) (*Undo, error) {
	u := &Undo{Application: a, request: q, token: rand.Text(), lock: groupLock{kafka: kafka, group: a.name}}
	u.report = UndoReport{Application: a.name, Rewind: q.Rewind, Factor: 1, Topics: []UndoTopicReport{}, Warnings: []string{}}
	var err error
	u.snapshot, err = a.look(ctx)
	switch {
	case errors.Is(err, errUndoing):
		u.state = undoBegun
		return u, u.resume(ctx)
	case err != nil:
		return nil, err
	case u.App == nil:
		u.state = undoRecorded
		return u, u.resume(ctx)
	case !u.KnowsUndo:
		return nil, errors.New("a daemon is of v0.5.0, or the cluster has not noted the upgrade yet: upgrade all of them first")
	case u.pastCutover():
		return nil, errUnfinished(u.App)
	}
	return u, inOrder(ctx, u.refuseRunning, u.discover, u.planContent, u.validate)
}

// resume reads the manifest of the undo that an earlier command has begun. Nothing is decided again.
func (u *Undo) resume(ctx context.Context) (err error) {
	u.manifest, err = journal.ForUndo.Latest(ctx, u.client, u.name, u.details, func(m *journal.Manifest) bool {
		return u.App == nil && m.Replaced || u.App != nil && m.Topic == journal.ForUndo.Topic(u.name, u.App.Note)
	})
	switch {
	case err != nil:
		return err
	case u.manifest == nil && u.App == nil:
		return errors.New("it is not scaled: groups export copies its offsets to Kafka")
	case u.manifest == nil:
		return fmt.Errorf("the topic %s of its undo was deleted: reset the application, and run streams forget", journal.ForUndo.Topic(u.name, u.App.Note))
	case u.manifest.Rewind && !u.request.Rewind:
		return errors.New("an earlier command has begun its undo with --rewind: add that flag")
	case !u.manifest.Rewind && u.request.Rewind:
		return errors.New("an earlier command has begun its undo without --rewind: drop that flag")
	}
	return nil
}

func (u *Undo) refuseRunning(context.Context) error {
	switch {
	case u.Members > 0:
		return errMembers
	case u.Undrained != "":
		return errors.New(u.Undrained)
	}
	return nil
}

// discover sets the inputs and the internal topics. Each topic gets the size that the application will expect.
func (u *Undo) discover(ctx context.Context) (err error) {
	u.report.Factor = u.App.Factor
	u.manifest = &journal.Manifest{Topic: journal.ForUndo.Topic(u.name, u.token), Rewind: u.request.Rewind, Holds: map[string]*journal.TombstoneHold{}}
	u.move = u.request.Declared
	m := &u.move
	m.From, m.To, m.Record = u.name, u.name, u.App
	if err := u.refuseHidden(ctx); err != nil {
		return err
	}
	m.Committed, err = u.TaskOffsets(ctx, u.App)
	if err != nil {
		return err
	}
	var skipped []string
	err = retry(ctx, func() error {
		g, err := u.daemon.Describe(ctx, u.name)
		if err == nil {
			m.topology = g.Topology
			u.topics, skipped, err = u.ownTopics(ctx)
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("cannot describe its group: %w", err)
	}
	if err := errors.Join(m.refuseStrayFlags(u.topics), u.findInputs()); err != nil {
		return err
	}
	u.topics = slices.DeleteFunc(u.topics, func(t Topic) bool { return u.isForeign(&t) })
	if err := u.refuseDoubtful(skipped); err != nil || len(u.topics) == 0 {
		return err
	}
	for i := range u.topics {
		t := &u.topics[i]
		t.applyJournal(u.journal)
		t.obsolete = nil // an old disk needs the tombstones of the entries that have moved
		t.extents, err = logread.StableExtents(ctx, u.client, t.Name, t.before())
		if err != nil {
			return fmt.Errorf("cannot read %s: %w", t.Name, err)
		}
	}
	if err := retry(ctx, func() error { return configure(ctx, u.admin, u.topics) }); err != nil {
		return err
	}
	return u.sizeTopics(ctx)
}

// findInputs sets the source topics, each as its tasks read it and as it is.
func (u *Undo) findInputs() error {
	m := &u.move
	names := slices.Concat(sourcesOf(u.App), slices.Collect(maps.Keys(m.Committed)))
	if m.topology != nil {
		names = slices.Concat(sourcesOf(u.App), m.topology.Sources())
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		d, in := u.details[name], u.App.Input(name)
		if !u.details.Has(name) || find(u.topics, name) != nil || m.topology == nil && in != nil && in.Retired {
			continue
		}
		whole := view.Whole(name, int32(len(d.Partitions)))
		from := cmp.Or(u.App.View(name), whole)
		if from != whole && from.TopicID != d.ID {
			return fmt.Errorf("its input %s was recreated: reset the application, and run streams forget", name)
		}
		grown, err := from.Grow(whole.Partitions)
		if err != nil {
			return fmt.Errorf("its input %s: %w", name, err)
		}
		m.Inputs = append(m.Inputs, Input{From: &grown, To: whole})
	}
	return nil
}

func (u *Undo) sizeTopics(ctx context.Context) error {
	m, size := &u.move, u.move.sizeByCounts
	if m.topology != nil {
		size = u.sizeWithFormer
	}
	if u.App.Scaled() { // otherwise an abandoned attempt has at most grown the changelogs
		if err := size(ctx, u.admin, u.topics); err != nil {
			return err
		}
	}
	var unknown []error
	for i := range u.topics {
		t := &u.topics[i]
		if t.subtopology == nil && m.declared(t) == Keep && (u.App.TasksOf(t.Name) == 0 || u.isFormer(t)) {
			t.size = 0
		}
		t.Partitions = cmp.Or(t.size, t.before())
		if u.mayBeFixed(t) {
			unknown = append(unknown, fmt.Errorf("nothing shows whether the new topic %s has a fixed size. If not, add --repartition %s=resize; "+
				"otherwise add --repartition %[2]s=keep, and --store NAME=keep for each store behind it", t.Name, t.stem))
		}
	}
	return errors.Join(unknown...)
}

// mayBeFixed reports whether a repartition topic would shrink although it may have its size by the application's code.
func (u *Undo) mayBeFixed(t *Topic) bool {
	ofStore := func(store Topic) bool {
		return !store.repartition && slices.Contains(scale.NamedAfter(store.Name), t.Name)
	}
	return t.repartition && t.Partitions != t.before() && t.subtopology == nil && u.App.Input(t.Name) == nil && u.move.declared(t) == "" &&
		!fkjoin.IsRepartitionTopic(t.Name) && !slices.ContainsFunc(u.topics, ofStore)
}

func (u *Undo) planContent(ctx context.Context) error {
	if u.request.Rewind {
		return u.planRewind(ctx)
	}
	if len(u.request.OwnTopics) > 0 {
		return errors.New("--own-topic is for --rewind")
	}
	return u.planMerge(ctx)
}

// replace adds a replacement for a topic, with an empty shelf.
func (u *Undo) replace(ctx context.Context, t *Topic, role journal.Role) (*replacement, error) {
	logs, err := logread.Extents(ctx, u.client, t.Name, int32(len(u.details[t.Name].Partitions)))
	if err != nil {
		return nil, fmt.Errorf("cannot read %s: %w", t.Name, err)
	}
	r := &replacement{topic: t, role: role, shelf: newShelf(u.manifest.Topic, len(u.replacements), t.Partitions), ends: logread.Ends(logs)}
	copy(r.ends, logread.Ends(t.extents)) // a record after these is not in the plan
	u.replacements = append(u.replacements, r)
	return r, nil
}

// fill adds a copy to the shelf.
func (r *replacement) fill(from string, extents []logread.Extent, keep func(*kgo.Record) bool) *Topic {
	t := r.shelf.filling(from, r.topic, extents, keep)
	r.fillings = append(r.fillings, t)
	return t
}

func (r *replacement) count(record *kgo.Record) {
	r.records++
	r.oldest = min(cmp.Or(r.oldest, math.MaxInt64), record.Timestamp.UnixMilli())
}

// configsOf returns the settings with which a topic is created again, and notes in the manifest what stays raised.
func (u *Undo) configsOf(r *replacement, now time.Time) map[string]*string {
	t := r.topic
	configs := maps.Clone(t.settings.own)
	if r.role != journal.Changelog {
		return configs
	}
	hold := t.scaling.Held(t.settings.deleteRetention)
	if hold == nil {
		hold = &journal.TombstoneHold{Original: *cmp.Or(configs[deleteRetentionConfig], new(""))}
		hold.Raised = max(t.settings.deleteRetention, DefaultTombstoneRetention.Milliseconds())
		configs[deleteRetentionConfig] = new(strconv.FormatInt(hold.Raised, 10))
	}
	u.manifest.Holds[t.Name] = hold
	if needed := now.Add(RestoreTime).UnixMilli() - r.oldest; t.Retention >= 0 && r.oldest != 0 && needed-t.Retention > RestoreTime.Milliseconds()/2 {
		configs["retention.ms"] = new(strconv.FormatInt(needed, 10))
		u.warnf("%s gets a longer retention.ms for the restore. Set %d again when the application has caught up.", t.Name, t.Retention)
	}
	return configs
}

func (u *Undo) warnf(format string, args ...any) {
	u.report.Warnings = append(u.report.Warnings, fmt.Sprintf(format, args...))
}

// validate has Kafka check each change, since none can be taken back once a topic is deleted. It begins the manifest's parts.
func (u *Undo) validate(ctx context.Context) error {
	now := time.Now()
	refusals := []error{u.createManifest(ctx, u.manifest.Topic, u.replicas(), onlyValidate)}
	for i := range u.topics {
		if t := &u.topics[i]; t.scaling.Held(t.settings.deleteRetention) != nil {
			u.manifest.Holds[t.Name] = t.scaling.Held(t.settings.deleteRetention)
		}
	}
	for _, r := range u.replacements {
		t := r.topic
		part := journal.Part{
			Topic: t.Name, Role: r.role, ID: view.IDText(t.id), Partitions: t.Partitions, Ends: r.ends, Replicas: t.replicas, Configs: u.configsOf(r, now),
		}
		u.manifest.Parts = append(u.manifest.Parts, part)
		u.report.Topics = append(u.report.Topics, UndoTopicReport{t.Name, int32(len(r.ends)), t.Partitions, r.records})
		if r.oldest != 0 && (t.settings.appendTime && r.role == journal.Changelog || now.UnixMilli()-r.oldest > t.settings.maxAge) {
			refusals = append(refusals, fmt.Errorf("the message.timestamp settings of %s would refuse or replace the timestamps of its records: lift them first", t.Name))
		}
		refusals = append(refusals, u.createShelf(ctx, r.shelf, t, onlyValidate))
		if r.role == journal.OwnInput {
			refusals = append(refusals, needs(u.details[t.Name], kadm.OpWrite))
			continue
		}
		// Kafka would refuse the topic's own name before it looks at the settings.
		_, err := u.createTopic(ctx, r.shelf.name, t.Partitions, t.replicas, whilePadded(&part), onlyValidate)
		refusals = append(refusals, err, needs(u.details[t.Name], kadm.OpWrite, kadm.OpDelete, kadm.OpCreate, kadm.OpAlterConfigs))
	}
	for _, name := range u.traces(u.details) {
		refusals = append(refusals, needs(u.details[name], kadm.OpDelete))
	}
	if len(u.replacements) > 0 {
		refusals = append(refusals, u.validateTransactions(ctx))
		u.warnf("The changelogs keep their tombstones for old disks. Once each instance has run for state.cleanup.delay.ms (10 minutes), and all other "+
			"state directories are wiped, run: coordinatord streams end-retention %s", u.name)
	}
	check := &scale.Change{App: *u.App.Clone(), Undo: true, Check: true}
	check.Phase = scale.Draining
	return errors.Join(append(refusals, retry(ctx, func() error { return u.daemon.Change(ctx, check) }))...)
}

// replicas returns the replication factor for the manifest.
func (u *Undo) replicas() int16 {
	switch {
	case len(u.topics) > 0:
		return u.topics[0].replicas
	case len(u.move.Inputs) > 0:
		return int16(u.details[u.move.Inputs[0].To.Name].Partitions.NumReplicas())
	}
	return -1 // the brokers' default
}

// setOffsets puts the application's next offsets into the manifest.
func (u *Undo) setOffsets(offsets kadm.Offsets) {
	for _, o := range withStreamsMetadata(offsets).Sorted() {
		u.manifest.Offsets = append(u.manifest.Offsets, journal.Offset{Topic: o.Topic, Partition: o.Partition, At: o.At, Metadata: o.Metadata})
	}
}
