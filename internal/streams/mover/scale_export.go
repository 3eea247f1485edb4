package mover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/fetch/scan"
	"github.com/coordinatord/coordinatord/internal/home/migrate"
	"github.com/coordinatord/coordinatord/internal/kafka/commitsize"
	"github.com/coordinatord/coordinatord/internal/streams/fence"
	"github.com/coordinatord/coordinatord/internal/streams/mover/journal"
	"github.com/coordinatord/coordinatord/internal/streams/mover/layout"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logread"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// Export takes a scaled application back to plain Kafka. Its changelogs are those of an application on as many real partitions as it has
// tasks, so its inputs grow to that size.
type Export struct {
	Application
	snapshot
	kafka           *kadm.Client
	acceptMisplaced bool
	offsets         kadm.Offsets
	atKafka         bool // an earlier command has committed the offsets, and the application may have run there since
}

// partitionerOffsets is how many of the last offsets of a partition are compared with the default partitioner.
const partitionerOffsets = 1000

// PlanExport checks an export, and changes nothing. kafka is connected to the brokers themselves. acceptMisplaced goes on although records
// will reach another task than the state of their key.
func (a Application) PlanExport(ctx context.Context, kafka *kgo.Client, acceptMisplaced bool) (*Export, error) {
	e := &Export{Application: a, kafka: kadm.NewClient(kafka), acceptMisplaced: acceptMisplaced}
	if err := e.plan(ctx); err != nil {
		return nil, err
	}
	if err := e.awaitGuardMember(ctx, kafka); err != nil {
		return nil, err
	}
	return e, errors.Join(e.refuseOthers(ctx), e.growInputs(ctx, onlyValidate), e.checkRemoval(ctx, e.snapshot, e.leftovers()))
}

// awaitGuardMember waits until Kafka's group is empty. The daemon's guard member leaves it a moment after the last instance's session has ended.
func (e *Export) awaitGuardMember(ctx context.Context, kafka *kgo.Client) error {
	const patience, pause = 30 * time.Second, 100 * time.Millisecond
	for range patience / pause {
		switch g := (migrate.Client{Client: kafka}).Read(ctx, e.name)[e.name]; {
		case g.HasMembers && !e.atKafka:
			return errors.New("its group has members at Kafka: stop them")
		case !g.HasMembers && g.Err != nil:
			return fmt.Errorf("cannot describe its group at Kafka: %w", g.Err)
		case g.HasMembers || !g.Guarded:
			return nil
		case !await.Sleep(ctx, pause):
			return ctx.Err()
		}
	}
	return errors.New("the daemon's guard member still holds its group at Kafka: try again in a minute")
}

// Report returns the inputs, which will have a partition for each task.
func (e *Export) Report() []InputReport { return reportInputs(e.App, e.App.Factor) }

// Run grows the inputs, commits the offsets at Kafka, and removes the record. After an error a new plan and Run go on from there.
func (e *Export) Run(ctx context.Context) error {
	// Records may have arrived while the operator read the plan, and again until the producers know the new size.
	grow := func(ctx context.Context) error { return e.growInputs(ctx, execute) }
	if err := inOrder(ctx, e.plan, grow, e.plan); err != nil {
		return err
	}
	if !e.atKafka {
		if err := e.commitAt(ctx, e.kafka, e.offsets); err != nil {
			return fmt.Errorf("cannot commit the offsets at Kafka: %w", err)
		}
	}
	// The removal keeps the lowest offset of each old partition's tasks, from which a start on the daemon would repeat records.
	old := kadm.Offsets{}
	for _, o := range e.offsets.Sorted() {
		if in := e.App.Input(o.Topic); in != nil && o.Partition < in.Partitions {
			old.Add(o)
		}
	}
	err := e.commitAt(ctx, e.admin, old)
	if err == nil {
		err = e.removeRecord(ctx, e.leftovers())
	}
	if err != nil {
		return fmt.Errorf("the application can start at Kafka, but the daemon still has its record; run the same command again: %w", err)
	}
	if err := e.commitAt(ctx, e.admin, e.offsets); err != nil {
		return fmt.Errorf("the application can start at Kafka, but run groups import before it starts on the daemon: %w", err)
	}
	return nil
}

// leftovers returns the topics that an export deletes. The backup fits the inputs only as they were.
func (e *Export) leftovers() []string {
	return slices.Concat(e.witnesses(e.details), journal.ForBackup.Topics(e.name, e.details))
}

func (a Application) commitAt(ctx context.Context, side *kadm.Client, offsets kadm.Offsets) error {
	size := func(o kadm.Offset) int { return commitsize.Of(a.name, o.Topic, o.Metadata) }
	send := func(part []kadm.Offset) error {
		return side.CommitAllOffsets(ctx, a.name, kadm.OffsetsList(part).Offsets())
	}
	return retry(ctx, func() error { return commitsize.Commit(new(commitsize.Limit), offsets.Sorted(), size, send) })
}

func (e *Export) growInputs(ctx context.Context, m mode) error {
	for _, in := range e.divided() {
		if err := e.grow(ctx, e.details[in.Topic], in.Tasks(e.App.Factor), m); err != nil {
			return err
		}
	}
	return nil
}

// divided returns the inputs that grow. A kept one stays as it is, with its offsets.
func (e *Export) divided() []scale.Input {
	return slices.DeleteFunc(slices.Clone(e.App.Inputs), func(in scale.Input) bool { return e.App.ReadsWhole(in.Topic) })
}

var errMembers = errors.New("its group has members: stop all instances, and wait until their sessions have ended")

// plan sets the offsets for Kafka.
func (e *Export) plan(ctx context.Context) (err error) {
	e.snapshot, err = e.look(ctx)
	switch {
	case err != nil:
		return err
	case e.App == nil:
		return errors.New("it is not scaled: groups export copies its offsets")
	case e.App.Target != e.App.Factor || e.pastCutover():
		return errUnfinished(e.App)
	}
	if err := errors.Join(e.refusePinned(), e.refuseJoins(), e.refuseUnderived(ctx)); err != nil {
		return err
	}
	switch {
	case e.Members > 0:
		return errMembers
	case e.Undrained != "":
		return errors.New(e.Undrained)
	}
	e.App = e.App.WithoutRetired() // those topics keep their size, and Kafka gets the lowest offset of each partition
	for i, in := range e.App.Inputs {
		if d := e.details[in.Topic]; e.App.ReadsWhole(in.Topic) { // it may have grown, or been recreated
			e.App.Inputs[i].ID, e.App.Inputs[i].Partitions = d.ID, int32(len(d.Partitions))
		}
	}
	theirs, err := e.kafka.FetchOffsets(ctx, e.name)
	if err = errors.Join(err, theirs.Error()); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return fmt.Errorf("cannot read its offsets at Kafka: %w", err)
	}
	grown := false
	e.atKafka, e.offsets = len(e.divided()) > 0, theirs.Offsets()
	for _, in := range e.divided() {
		d, tasks := e.details[in.Topic], int(in.Tasks(e.App.Factor))
		if d.ID != in.ID || len(d.Partitions) != int(in.Partitions) && len(d.Partitions) != tasks {
			return fmt.Errorf("its input %s was deleted, or has neither %d nor %d partitions. %s", in.Topic, in.Partitions, tasks, wayOut(e.App))
		}
		grown = grown || len(d.Partitions) == tasks
		e.atKafka = e.atKafka && len(d.Partitions) == tasks && len(theirs[in.Topic]) == tasks
	}
	if e.atKafka {
		return nil
	}
	committed, err := e.TaskOffsets(ctx, e.App)
	if err != nil {
		return err
	}
	e.offsets = committed.Offsets()
	for _, in := range e.divided() {
		if err := e.planInput(ctx, &Move{Committed: committed}, in, grown); err != nil {
			return err
		}
	}
	return nil
}

// planInput lets task v go on in partition v, with its metadata. Once any input has grown, the application can no longer catch up here.
func (e *Export) planInput(ctx context.Context, m *Move, in scale.Input, grown bool) error {
	v := e.App.View(in.Topic)
	list := logread.StableExtents
	if grown {
		list = logread.CommittedExtents
	}
	logs, err := list(ctx, e.client, in.Topic, in.Partitions)
	if err != nil {
		return fmt.Errorf("cannot read %s: %w", in.Topic, err)
	}
	begins := make([]int64, v.Size())
	for p := range in.Partitions {
		log := logs[p]
		begins[p] = max(log.End, m.readUpTo(v, p))
		log.Start = max(log.Start, min(m.unreadFrom(v, p), log.End-partitionerOffsets))
		err := logread.EachRecord(ctx, e.client, in.Topic, p, log, scan.ReadCommitted, func(r *kgo.Record) error {
			read := m.hasRead(v, r)
			misplaced := func(partitions int32) bool {
				return r.Key != nil && layout.DefaultPartition(r.Key, partitions) != p && !e.acceptMisplaced
			}
			switch {
			case !read && !grown:
				return errors.New("a record is unread: pause the producers, let the application catch up, and stop it")
			case read && r.Offset > begins[p]:
				return errors.New("a record was read, but an earlier one was not, so it would count twice: let the application catch up, and use streams undo")
			case !grown && misplaced(in.Partitions), !read && misplaced(v.Size()):
				return errors.New("a record is not where the default partitioner puts its key. Such records would reach a task without the state of their key: " +
					"add --accept-misplaced-records if that does no harm")
			case !read:
				begins[p] = min(begins[p], r.Offset)
			}
			return nil
		})
		if err != nil {
			return fmt.Errorf("partition %d of %s: %w", p, in.Topic, err)
		}
	}
	delete(e.offsets, in.Topic)
	for task := range v.Size() {
		e.offsets.Add(kadm.Offset{Topic: in.Topic, Partition: task, At: begins[task], LeaderEpoch: -1, Metadata: m.Committed[in.Topic][task].Metadata})
	}
	return nil
}

// refuseOthers protects the other scaled applications that the user can see: the growth of an input stops them.
func (e *Export) refuseOthers(ctx context.Context) error {
	for _, witness := range fence.Witnessed(e.details.Names()) {
		other := e.Application
		other.name = witness.Name
		status, err := other.status(ctx)
		if err != nil && !errors.Is(err, scale.ErrRefused) {
			return err
		}
		for _, in := range e.divided() {
			theirs := status.App.Divided(in.Topic)
			if theirs != nil && !theirs.Retired && (status.Members > 0 || theirs.Factor(status.App.Target) != in.Factor(e.App.Factor)) {
				return fmt.Errorf("the scaled application %s also reads %s: give both one factor, stop both and export both, or use streams undo", other.name, in.Topic)
			}
		}
	}
	return nil
}

func (a Application) witnesses(details kadm.TopicDetails) []string {
	return slices.DeleteFunc(details.Names(), func(topic string) bool {
		app, _, _ := fence.ParseWitness(topic)
		return app != a.name
	})
}

// checkRemoval checks a later call of removeRecord.
func (a Application) checkRemoval(ctx context.Context, s snapshot, topics []string) error {
	for _, name := range topics {
		if err := needs(s.details[name], kadm.OpDelete); err != nil {
			return err
		}
	}
	return a.changeToNone(ctx, onlyValidate)
}

// removeRecord deletes topics first: the daemons hold an application that has a witness and no record.
func (a Application) removeRecord(ctx context.Context, topics []string) error {
	if err := a.removeTopics(ctx, topics); err != nil {
		return err
	}
	return a.changeToNone(ctx, execute)
}

func (a Application) changeToNone(ctx context.Context, m mode) error {
	return retry(ctx, func() error {
		status, err := a.daemon.Status(ctx, a.name)
		if err != nil || status.App == nil {
			return err
		}
		change := &scale.Change{App: *status.App, Check: m == onlyValidate}
		change.Phase = scale.None
		return a.daemon.Change(ctx, change)
	})
}

// Forget removes the record, the witnesses, the journal and the backup of a stopped application whose changelogs are deleted. It reports whether there
// were any.
func (a Application) Forget(ctx context.Context) (bool, error) {
	s, err := a.look(ctx)
	if err != nil && !errors.Is(err, errRestored) && !errors.Is(err, errUndoing) {
		return false, err
	}
	topics := slices.Concat(a.traces(s.details), journal.ForBackup.Topics(a.name, s.details), journal.ForUndo.Topics(a.name, s.details))
	if errors.Is(err, errUndoing) {
		if err := a.refuseHalfUndone(ctx, s); err != nil {
			return false, err
		}
	}
	if s.App == nil && len(topics) == 0 {
		return false, nil
	}
	if s.Members > 0 {
		return false, errMembers
	}
	for _, d := range s.details.Sorted() {
		if c := s.App.Changelog(d.Topic); s.journal.Store(d.Topic) != nil || c != nil && (len(d.Partitions) > int(c.Partitions) || c.Kept > 0 && s.App.Scaled()) {
			return false, fmt.Errorf("its changelog %s is scaled: delete the state with kafka-streams-application-reset.sh first, or keep it with streams undo", d.Topic)
		}
	}
	if err := errors.Join(a.refuseHidden(ctx), a.checkRemoval(ctx, s, topics)); err != nil {
		return false, err
	}
	return true, a.removeRecord(ctx, topics)
}

// refuseHalfUndone keeps the record and the shelves of an undo that can still be finished. A missing changelog does not show a reset, since
// the undo deletes them itself.
func (a Application) refuseHalfUndone(ctx context.Context, s snapshot) error {
	manifest := journal.ForUndo.Topic(a.name, s.App.Note)
	if s.details.Has(manifest) {
		return fmt.Errorf("%w. To drop its state instead, reset the application and delete the topic %s first", errUndoing, manifest)
	}
	for _, name := range s.details.Names() {
		if internal(name, a.name) {
			return fmt.Errorf("its topic %s may be half undone: delete the state with kafka-streams-application-reset.sh first", name)
		}
	}
	return a.refuseHidden(ctx)
}
