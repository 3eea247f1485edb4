package mover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/streams/fence"
	"github.com/coordinatord/coordinatord/internal/streams/mover/journal"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logread"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logwrite"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// This file carries out "streams scale": it gives a Kafka Streams application more tasks, under the same application.id. Each task restores
// its state from its own partition of a changelog, so most entries must move to new partitions. The application runs during most of that,
// and the command may be killed at any point.
//
// For example, an application has 2 input partitions, and is scaled by a factor of 4 to 8 tasks. Its changelog grows from 2 to 8
// partitions. The keys of partition 1 now belong to the tasks 1, 3, 5 and 7. An entry of task 1 stays where it is. An entry of task 5 is
// copied to partition 5 while the application runs. Then the application is paused, and the last changes are copied. The original in
// partition 1 gets a tombstone, and the application resumes with 8 tasks.
//
// Progress is stored in two places. The daemons replicate the application's *record* ([scale.App]), whose phase tells them whether members
// get tasks. The *journal*, a topic in Kafka, says how far each changelog has been copied or cleaned. [Scaling.Run] first commits offsets
// for running tasks whose partitions are still empty (commitStarts). Each attempt then takes these steps, in run:
//
//  1. takeOver fences any earlier command, and reads the record and the journal again.
//  2. prepare stores the phase Copying, writes the journal, and grows the changelogs.
//  3. copyAhead copies in rounds, until little is left for the pause. Each round also extends the backup (backup.go).
//  4. warmUp stores Warming, in which the members of a streams group (KIP-1071) restore their future tasks ahead of time.
//  5. drain stores Draining, in which members give up their tasks. The pause begins here.
//  6. cutOver copies the rest, and stores Cut with the end offsets of the old partitions. This is the *cutover*.
//  7. finish stores Copied, writes the tombstones, stores Shown, from which on the new factor holds, and at last stores Open.
//
// A command that finds the record past the cutover goes from step 1 to checkCopies, and on to step 7.
//
// The invariants are:
//
//   - Before the cutover, the command writes nothing to the old partitions. So the scaling can be given up: by abandon, or by the leader if
//     the command has not renewed its lease for 20 s. After the cutover it can only be finished, and in Cut and Copied the application
//     stays down until a command does so. If it went back, the old tasks could run on state that is partly deleted.
//   - Copies and tombstones are committed in one transaction with the journal that accounts for them. Otherwise a resumed command could not
//     tell which of them exist.
//   - The changelogs grow only after every daemon hides the new partitions from the application. Kafka Streams fails if an internal topic
//     has another number of partitions than it expects.
//   - The cutover is stored only when the group is drained, no transaction is open in a changelog, and all of it has been read. An entry
//     that was written later would not reach its new task.
//   - Nothing is copied once the journal has the stage Deleting. The originals may be gone by then, so a second copy would lack their
//     entries.
//
// All steps run on the caller's goroutine, so a Scaling has no lock. Beside them, attempt (scale_failover.go) runs a goroutine that renews
// the lease, and a timer that cancels an attempt which stalls after the cutover. Two commands are kept apart by their common transactional
// id, and by the record's sequence number, on which each change is a compare-and-set.

const (
	// drainTimeout is how long the command waits for the application to stop writing. An instance may have died, so it is longer than the
	// default timeouts of that instance's session and of its open transaction.
	drainTimeout          = 2 * time.Minute
	drainPoll, warmUpPoll = 50 * time.Millisecond, 500 * time.Millisecond
	// copyAhead stops after a round of copying that took less than shortRound, and after maxRounds at the latest.
	shortRound, maxRounds = time.Second, 5
	abandonTimeout        = 5 * time.Second
)

// Run scales the application. After an error before the cutover, the application runs as it did before. After a later one it may be down
// until the scaling is finished. The error says which is the case. A new [Application.Plan] and Run go on from there.
func (s *Scaling) Run(ctx context.Context) (err error) {
	// The application has the requested factor already, so at most the settings in its record change.
	if !s.Begins() && !s.pastCutover() {
		return s.amend(ctx)
	}
	if s.Begins() {
		if err := s.commitStarts(ctx); err != nil {
			return err
		}
	}
	// Only a scaling that is past its cutover is attempted again, since the application is down meanwhile (see mayResume). Each attempt may
	// stall for twice as long as the one before.
	for n := range maxAttempts {
		err = s.attempt(ctx, firstPatience<<n)
		if err == nil {
			return nil
		}
		if !s.mayResume(ctx, err) {
			break
		}
	}
	return s.abandon(ctx, err)
}

// run takes the steps of one attempt, from wherever the record and the journal say that the scaling stands.
func (s *Scaling) run(ctx context.Context) error {
	// takeOver may find that another command has finished the scaling, which leaves nothing to do.
	if err := s.takeOver(ctx); err != nil || !s.Begins() && !s.pastCutover() {
		return err
	}
	s.progressed()
	if s.pastCutover() {
		s.request.Observer.Phase(s.App.Phase)
		return inOrder(ctx, s.checkCopies, s.finish)
	}
	return inOrder(ctx, s.prepare, s.beginBackup, s.copyAhead, s.warmUp, s.poll, s.refuseUncommitted, s.drain, s.finish)
}

func inOrder(ctx context.Context, steps ...func(context.Context) error) error {
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// advance stores a phase in the record, and reports it to the observer. It also brings the measured length of the pause up to date.
func (s *Scaling) advance(ctx context.Context, phase scale.Phase) error {
	if err := s.enter(ctx, phase); err != nil {
		return err
	}
	if !s.pausedAt.IsZero() {
		s.pause = time.Since(s.pausedAt)
	}
	s.progressed()
	s.request.Observer.Phase(phase)
	return nil
}

// amend changes the record of an application that has its factor already. The daemons note a release in that record too, so a plan that
// was made during a deploy may have to be made again.
func (s *Scaling) amend(ctx context.Context) (err error) {
	for range maxAttempts {
		if err = inOrder(ctx, s.changeScope, s.storeChecks); !errors.Is(err, scale.ErrStale) {
			return err
		}
		await.Sleep(ctx, warmUpPoll) // the daemons pause the application for a moment to list a new source
		now, failure := s.look(ctx)
		if failure != nil || now.App == nil || now.App.Phase != scale.Open || now.App.Factor != s.request.Factor {
			return cmp.Or(failure, err)
		}
		s.snapshot = now
		if err := s.plan(ctx); err != nil {
			return err
		}
	}
	return err
}

// storeChecks stores the traits of a release and --accept-late-records, with which the daemons let that release run.
func (s *Scaling) storeChecks(ctx context.Context) error {
	if (!s.request.AcceptLate || s.App.AcceptsLate) && s.wanted.Releases.Equal(s.App.Releases) {
		return nil
	}
	err := s.enter(ctx, scale.Open)
	if err == nil && s.App.Note != s.token { // enter takes any record in the phase Open for its own
		return scale.ErrStale
	}
	return err
}

// changeScope updates the record of an application that has its factor already: the client ids by which the daemons recognize it, and the
// source topics that are announced for a later release. It copies nothing. It passes through the phase Copying only because storing that
// phase waits until every daemon has the new record.
func (s *Scaling) changeScope(ctx context.Context) (err error) {
	s.wanted.ClientIDs = s.clientIDs()
	s.wanted.Inputs, err = s.announcedInputs()
	if err != nil || slices.Equal(s.wanted.ClientIDs, s.App.ClientIDs) && slices.EqualFunc(s.wanted.Inputs, s.App.Inputs, scale.Input.Equal) {
		return err
	}
	if err := s.enter(ctx, scale.Copying); err != nil {
		return err
	}
	return s.enter(ctx, scale.Open)
}

// takeOver fences any earlier command, and then reads the record and the journal again. Until it is fenced, that command could still
// commit, so what the plan has read may be outdated. If it is, takeOver plans again.
func (s *Scaling) takeOver(ctx context.Context) error {
	// An application without state has no journal, and its scaling writes no records, so there is no writer to fence.
	if len(s.stores()) > 0 || s.journal != nil {
		err := retry(ctx, func() error {
			// InitProducerId bumps the epoch of the transactional id that all commands for this application share, and aborts a transaction
			// that is still open. The journal can be read once the marker of that transaction has been written, so both are retried until
			// then.
			_, _, err := s.writer.Producer.ProducerID(ctx)
			if errors.Is(err, kerr.ConcurrentTransactions) {
				return logread.ErrOpenTransaction
			}
			if err == nil && s.details.Has(journal.Topic(s.name)) {
				_, err = logread.StableExtents(ctx, s.client, journal.Topic(s.name), 1)
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("cannot take over %s: %w", journal.Topic(s.name), err)
		}
	}
	planned := s.snapshot
	found, err := s.look(ctx)
	if err != nil {
		return err
	}
	s.snapshot = found
	deleted := func(t *Topic) bool { return found.journal.Store(t.Name) == nil }
	// An earlier attempt of this same run has stored the cutover, so the plan still holds, unless a changelog was deleted since.
	if found.pastCutover() && found.App.Note == s.token && !slices.ContainsFunc(s.stores(), deleted) {
		return nil
	}
	// Nothing has changed since the plan.
	if sequenceOf(found.App) == sequenceOf(planned.App) && reflect.DeepEqual(found.journal, planned.journal) {
		return nil
	}
	return s.plan(ctx)
}

// prepare grows the changelogs, which only streams undo takes back. So it first repeats the checks of the plan, has every daemon hide the new
// partitions (the phase Copying), and commits a journal that accounts for them. It also raises the retention of the changelogs (hold).
func (s *Scaling) prepare(ctx context.Context) error {
	if err := inOrder(ctx, s.unchanged, s.examine, s.openJournal, s.createJournal); err != nil {
		return err
	}
	if err := s.enter(ctx, scale.Copying); err != nil {
		return err
	}
	if err := s.commit(ctx); err != nil {
		return err
	}
	for _, t := range s.stores() {
		if err := s.hold(ctx, t, execute); err != nil {
			return err
		}
		if err := s.grow(ctx, s.details[t.Name], t.size, execute); err != nil {
			return err
		}
	}
	s.request.Observer.Phase(scale.Copying)
	return nil
}

// unchanged fails if the application's topology or topics differ from those of the plan, as after the deployment of a new release. It
// repeats the discovery on a copy of s.
func (s *Scaling) unchanged(ctx context.Context) (err error) {
	now := *s
	// The discovery starts from the record that the plan has read. The present one was made from the plan, and would only confirm it.
	now.App = s.move.Record
	now.details, err = s.listTopics(ctx)
	if err != nil {
		return err
	}
	if err := inOrder(ctx, now.readTopology, now.discover); err != nil {
		return err
	}
	if !now.move.topology.Equal(s.move.topology) || !slices.EqualFunc(now.wanted.Inputs, s.wanted.Inputs, scale.Input.Equal) ||
		!slices.EqualFunc(now.wanted.Changelogs, s.wanted.Changelogs, func(a, b scale.Changelog) bool { return a.ID == b.ID && a.Partitions == b.Partitions }) {
		return errors.New("its topology or its topics have changed meanwhile")
	}
	return errors.Join(now.refusals...)
}

// catchUp checks and copies the entries that the application has committed to its changelogs since the last call.
func (s *Scaling) catchUp(ctx context.Context) error {
	if err := s.examine(ctx); err != nil {
		return err
	}
	for _, t := range s.stores() {
		if err := s.hold(ctx, t, execute); err != nil {
			return err
		}
	}
	return inOrder(ctx, s.copyStores, s.backUp)
}

// copyAhead copies while the application runs, to keep the pause short. Each round copies what was written during the one before. It stops
// when a round is short, or is not at least a quarter shorter than the last: the application then writes almost as fast as the command
// copies, and further rounds would gain little.
func (s *Scaling) copyAhead(ctx context.Context) error {
	var previous time.Duration
	for round := range maxRounds {
		began := time.Now()
		err := s.catchUp(ctx)
		took := time.Since(began)
		if err != nil || took < shortRound || round > 0 && took > previous*3/4 {
			return err
		}
		previous = took
	}
	return nil
}

// warmsUp reports whether there is a warm-up. It needs a running application with state, and a streams group (KIP-1071). Only such a group
// has a topology here, and has its tasks assigned by the daemon.
func (s *Scaling) warmsUp() bool {
	return s.move.topology != nil && s.Members > 0 && len(s.stores()) > 0 && s.request.WarmUpTimeout > 0
}

// warmUp waits until the members have restored their future tasks, and keeps the copy up to date meanwhile. Its timeout is no error: tasks
// that are still cold restore the rest of their state after the pause.
func (s *Scaling) warmUp(ctx context.Context) error {
	if !s.warmsUp() {
		return nil
	}
	if err := s.advance(ctx, scale.Warming); err != nil {
		return err
	}
	for began := time.Now(); s.ColdTasks > 0 && time.Since(began) < s.request.WarmUpTimeout; {
		s.request.Observer.Progress(fmt.Sprintf("Warming up, tasks left: %d", s.ColdTasks), 0, 0)
		if !await.Sleep(ctx, warmUpPoll) {
			return ctx.Err()
		}
		if err := inOrder(ctx, s.poll, s.catchUp); err != nil {
			return err
		}
	}
	return nil
}

// drain pauses the application, and repeats cutOver until that no longer has to wait, or drainTimeout has passed.
func (s *Scaling) drain(ctx context.Context) error {
	s.pausedAt = time.Now()
	if err := s.advance(ctx, scale.Draining); err != nil {
		return err
	}
	for began := time.Now(); ; {
		err := s.cutOver(ctx)
		if !errors.Is(err, scale.ErrWaiting) {
			return err
		}
		s.request.Observer.Progress(err.Error(), 0, 0)
		if time.Since(began) > drainTimeout || !await.Sleep(ctx, drainPoll) {
			return fmt.Errorf("gave up after %v of %w", time.Since(began).Round(time.Second), err)
		}
		if err := s.poll(ctx); err != nil {
			return err
		}
	}
}

// cutOver copies the last entries and stores the phase Cut. It returns [scale.ErrWaiting] while the application may still write, or a
// daemon has not acknowledged the pause.
//
// It copies before it stores the phase. One of the last entries may be a reason to refuse the scaling, and until the cutover the
// application can still go on as it was.
func (s *Scaling) cutOver(ctx context.Context) error {
	if s.Undrained != "" {
		return fmt.Errorf("%w: %s", scale.ErrWaiting, s.Undrained)
	}
	if err := inOrder(ctx, s.unchanged, s.catchUp); err != nil {
		return err
	}
	for _, t := range s.stores() {
		p := s.journal.Stores[t.Name]
		logs, err := logread.StableExtents(ctx, s.client, t.Name, p.After)
		switch {
		case errors.Is(err, logread.ErrOpenTransaction):
			return fmt.Errorf("%w: a transaction in %s is open", scale.ErrWaiting, t.Name)
		case err != nil:
			return err
		case p.Truncated(logs) || t.settings.deleted && p.Expired(logs):
			// A partition has lost its end, as in an unclean election, or retention has deleted a copy or an entry that was not yet read.
			return errLostRecords(t)
		case logread.Remaining(logs[:p.Before], p.Read) > 0:
			// The old partitions have grown since catchUp read them.
			return fmt.Errorf("%w: %s is still written to", scale.ErrWaiting, t.Name)
		}
		s.wanted.Changelog(t.Name).Ends = slices.Clone(p.Read)
	}
	if err := s.sealBackup(ctx); err != nil {
		return err
	}
	return s.advance(ctx, scale.Cut)
}

// checkCopies is for an attempt that resumes after the cutover. It makes sure that the copies are as the journal describes them, before
// their originals are deleted.
func (s *Scaling) checkCopies(ctx context.Context) error {
	// In the phase Shown the tombstones are all written, and the application may already have written to the new partitions.
	if !s.App.Phase.AwaitsCommand() {
		return nil
	}
	for _, t := range s.stores() {
		p := s.journal.Stores[t.Name]
		logs, err := s.untouched(ctx, t, p)
		if err != nil {
			return err
		}
		if p.Spoilt || len(logs) != int(p.After) || p.Truncated(logs) {
			return fmt.Errorf("%s has lost records since the cutover: %w", t.Name, errRestored)
		}
		for v, cutover := range s.App.Changelog(t.Name).Ends {
			// The copy must have been read up to exactly the cutover in the record, apart from offsets that retention has deleted. If not,
			// the record and the journal disagree, as after a restore of the daemons. In later stages Read tracks the tombstones instead.
			if s.journal.Stage == journal.Copying && (p.Read[v] > cutover || max(p.Read[v], logs[v].Start) < cutover) {
				return fmt.Errorf("the copy of %s does not end at the cutover: %w", t.Name, errRestored)
			}
		}
		if err := s.hold(ctx, t, execute); err != nil {
			return err
		}
	}
	return nil
}

// finish leads from the cutover, or a later phase, to Open. It does the work of each phase before it stores the next, so a command that
// resumes may meet work that is done already. The journal's stage tells it so.
func (s *Scaling) finish(ctx context.Context) error {
	for s.App.Phase != scale.Open {
		work, next := s.noteShown, scale.Open
		switch s.App.Phase { //nolint:exhaustive // the earlier phases are over
		case scale.Cut:
			work, next = s.endCopy, scale.Copied
		case scale.Copied:
			work, next = s.writeTombstones, scale.Shown
		}
		if err := work(ctx); err != nil {
			return err
		}
		if err := s.advance(ctx, next); err != nil {
			return err
		}
	}
	return nil
}

// endCopy is the work of the phase Cut. It commits the stage Deleting, after which nothing is copied again. It sets the journal's read
// positions back to 0, because the pass that writes the tombstones reads the old partitions from their start.
func (s *Scaling) endCopy(ctx context.Context) error {
	for _, t := range s.stores() {
		clear(s.journal.Stores[t.Name].Read)
	}
	return s.commitStage(ctx, journal.Deleting)
}

// writeTombstones is the work of the phase Copied. It deletes the moved entries from the old partitions, unless there is no state or an
// earlier attempt has finished that. First it creates the witness topic ([fence.Witness]), from which a daemon that is restored from an
// older backup learns that the state has moved.
func (s *Scaling) writeTombstones(ctx context.Context) error {
	if err := s.create(ctx, fence.Witness(s.name, s.App.Target), execute); err != nil || s.journal == nil || s.journal.Stage != journal.Deleting {
		return err
	}
	return s.deleteMoved(ctx)
}

// noteShown is the work of the phase Shown. It notes in the journal that the application may run on the new partitions from now on.
func (s *Scaling) noteShown(ctx context.Context) error {
	if s.journal == nil || s.journal.Stage != journal.Moved { // there is no state, or an earlier attempt has noted it
		return nil
	}
	return s.commitStage(ctx, journal.Shown)
}

// abandon ends a run that has failed. Before the cutover it lets the application go on at once. It returns the cause, with a sentence for
// the operator on whether the application runs and what to do next.
func (s *Scaling) abandon(ctx context.Context, cause error) error {
	// Another command may be at work, so this one must leave the record alone.
	if fenced(cause) {
		return fmt.Errorf("%w\nThis command was fenced: another one has taken over, or it has stood still for %v. Unless one runs, run it again", cause, logwrite.TransactionTimeout)
	}
	// The cause may be that the operator has interrupted the command, which has cancelled ctx.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), abandonTimeout)
	defer cancel()
	// Only a record that this run has stored is reopened, and only before the cutover.
	if s.App != nil && s.App.Note == s.token && s.App.Phase.Leased() {
		_ = s.enter(ctx, scale.Open) // if this fails, the leader does the same when the lease ends
	}
	switch now, err := s.status(ctx); {
	case errors.Is(cause, errRestored):
		// This error has its own advice, and running the command again would not help.
		return cause
	case err != nil:
		return fmt.Errorf("%w\nThe application may be paused: run the same command again", cause)
	case now.App != nil && now.App.Phase.AwaitsCommand():
		return fmt.Errorf("%w\nThe application is DOWN until the scaling is finished: run the same command again", cause)
	}
	return fmt.Errorf("%w\nThe application can run. The same command resumes the scaling", cause)
}
