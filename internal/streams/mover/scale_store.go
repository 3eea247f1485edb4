package mover

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/fetch/scan"
	"github.com/coordinatord/coordinatord/internal/streams/mover/journal"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logread"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logwrite"
	"github.com/coordinatord/coordinatord/internal/view"
)

func (s *Scaling) begin() error {
	if s.inTransaction {
		return nil
	}
	s.inTransaction = true
	return s.writer.Producer.BeginTransaction()
}

// commit reads the transaction's copies back, and commits them with the journal. An application without state has neither.
func (s *Scaling) commit(ctx context.Context) error {
	if s.journal == nil {
		return nil
	}
	if err := s.begin(); err != nil {
		return err
	}
	if err := s.writer.Verify(ctx); err != nil {
		return err
	}
	text, err := s.journal.Encode()
	if err != nil {
		return err
	}
	s.writer.Producer.Produce(ctx, &kgo.Record{Topic: journal.Topic(s.name), Key: []byte(s.name), Value: text}, s.writer.Acknowledged)
	if err := s.writer.Flush(ctx); err != nil {
		return err
	}
	s.inTransaction = false
	ctx, cancel := context.WithTimeout(ctx, logwrite.TransactionTimeout) // franz-go repeats EndTxn for as long as Kafka is away
	defer cancel()
	if err := s.writer.Producer.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return fmt.Errorf("cannot commit a transaction: %w", err)
	}
	return nil
}

func (s *Scaling) commitStage(ctx context.Context, next journal.Stage) error {
	if s.journal != nil {
		s.journal.Stage = next
	}
	return s.commit(ctx)
}

// step runs write in the transaction, and commits that when it is due.
func (s *Scaling) step(ctx context.Context, write func() error) error {
	if err := s.begin(); err != nil {
		return err
	}
	if err := write(); err != nil || !s.writer.Due() {
		return err
	}
	return s.commit(ctx)
}

// openJournal sets the journal of this attempt, in memory. It keeps the copies of an earlier attempt that are still good.
func (s *Scaling) openJournal(ctx context.Context) error {
	if len(s.stores()) == 0 && s.journal == nil {
		return nil
	}
	now := time.Now()
	j := &journal.Journal{Version: journal.Version, Stage: journal.Copying, Inputs: map[string]journal.Growth{}, Stores: map[string]*journal.Progress{}}
	for _, in := range s.wanted.Inputs {
		if in.Kept == 0 {
			j.Inputs[in.Topic] = journal.Growth{Before: in.Tasks(s.move.factor()), After: in.Tasks(s.wanted.Target)}
		}
	}
	for i := range s.kept {
		j.Keep(s.journal, s.kept[i].Name)
	}
	for _, t := range s.stores() {
		p := &journal.Progress{
			Before: t.before(), After: t.size, ID: view.IDText(t.id), Kind: t.Kind, Retention: t.Retention, Tombstones: s.nextHold(t, now),
			Read: logread.Starts(t.extents), Begins: make([]int64, t.size), Written: make([]int64, t.size), Pinning: t.pinning,
		}
		j.Stores[t.Name], t.written = p, p.Written
		old := s.journal.Store(t.Name)
		if old == nil {
			continue
		}
		p.Settled, p.SettledPinning = old.Settled, old.SettledPinning
		if s.journal.StageOf(old) != journal.Copying {
			continue
		}
		logs, err := s.untouched(ctx, t, old)
		if err != nil {
			return err
		}
		copy(p.Read, old.Read)
		copy(p.Begins, old.Begins)
		copy(p.Written, old.Written)
		hold := old.Held(t.settings.deleteRetention)
		// The earlier program may have given other answers, and compaction may have left a tombstone without the value that names its owner.
		p.Spoilt = old.Spoilt || old.Kind == Program || old.After != p.After || old.Kind != p.Kind || !hold.KeepsDeletions(now) ||
			old.Truncated(logs) || t.settings.deleted && old.Expired(logs)
		if !p.Spoilt {
			p.Tombstones.Since = hold.Since
		}
	}
	s.journal = j
	return nil
}

// untouched returns the extents of all partitions of a changelog. It fails if the new ones have a record that the journal lacks.
func (s *Scaling) untouched(ctx context.Context, t *Topic, p *journal.Progress) (logs []logread.Extent, err error) {
	partitions := int32(len(s.details[t.Name].Partitions))
	if partitions < p.Before || partitions > p.After {
		return nil, fmt.Errorf("%s has %d partitions, which %s does not account for", t.Name, partitions, journal.Topic(s.name))
	}
	err = retry(ctx, func() error { // the markers of the fenced command may be under way
		logs, err = logread.Extents(ctx, s.client, t.Name, partitions)
		if err != nil {
			return err
		}
		stable, err := logread.CommittedExtents(ctx, s.client, t.Name, partitions)
		if err == nil && logread.Remaining(logs[p.Before:], logread.Ends(stable[p.Before:])) > 0 {
			return logread.ErrOpenTransaction
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("cannot resume with %s: %w", t.Name, err)
	}
	for v := p.Before; v < partitions && err == nil; v++ {
		err = logread.EachRecord(ctx, s.client, t.Name, v, logread.Extent{Start: max(logs[v].Start, p.Written[v]), End: logs[v].End}, scan.ReadCommitted, func(*kgo.Record) error {
			return fmt.Errorf("a task has written to the new partition %d of %s: %w", v, t.Name, errRestored)
		})
	}
	return logs, err
}

// wipe deletes a spoilt copy. It uses tombstones, because instances may have restored it for a warm-up.
func (s *Scaling) wipe(ctx context.Context, t *Topic, p *journal.Progress) error {
	logs, err := logread.CommittedExtents(ctx, s.client, t.Name, p.After)
	if err != nil {
		return err
	}
	for v := p.Before; v < p.After; v++ {
		p.Written[v] = logs[v].End
		err := t.eachPage(ctx, s.client, v, logs[v], func(records []*kgo.Record, next int64) error {
			s.request.Observer.Progress("Deleting an outdated copy", next, logs[v].End)
			return s.step(ctx, func() error { return t.writeTombstones(ctx, s.writer, records, func(*kgo.Record) bool { return true }) })
		})
		if err != nil {
			return err
		}
	}
	if err := s.writer.Verify(ctx); err != nil {
		return err
	}
	copy(p.Begins, p.Written)
	p.Read, p.Spoilt = logread.Starts(t.extents), false
	return s.commit(ctx)
}

// copyStores copies the entries that move, up to the ends of the extents.
func (s *Scaling) copyStores(ctx context.Context) error {
	for _, t := range s.stores() {
		p := s.journal.Stores[t.Name]
		if p.Kind != "" && p.Kind != t.Kind {
			return fmt.Errorf("the new entries of the store %s are not those of a %s store", t.stem, p.Kind)
		}
		p.Kind, p.Pinning = t.Kind, t.pinning // a pinning that begins now changes the place of no earlier entry
		if p.Spoilt {
			if err := s.wipe(ctx, t, p); err != nil {
				return err
			}
		}
		if t.settings.deleted && p.Expired(t.extents) {
			return errLostRecords(t)
		}
	}
	err := s.pass(ctx, "Copying", func(t *Topic, records []*kgo.Record) error { return t.writeCopies(ctx, s.writer, records) })
	if err != nil || !s.inTransaction {
		return err
	}
	return s.commit(ctx)
}

func errLostRecords(t *Topic) error {
	return fmt.Errorf("records of %s were deleted during the copy", t.Name)
}

// pass gives write the records of all old partitions, from the journal's positions to the ends of the extents. It leaves its last
// transaction open.
func (s *Scaling) pass(ctx context.Context, activity string, write func(*Topic, []*kgo.Record) error) error {
	var done, total int64
	for _, t := range s.stores() {
		total += logread.Remaining(t.extents, s.journal.Stores[t.Name].Read)
	}
	for _, t := range s.stores() {
		read := s.journal.Stores[t.Name].Read
		for p, e := range t.extents {
			read[p] = max(read[p], e.Start)
			err := t.eachPage(ctx, s.client, int32(p), logread.Extent{Start: read[p], End: e.End}, func(records []*kgo.Record, next int64) error {
				done += next - read[p]
				read[p] = next
				s.progressed()
				s.request.Observer.Progress(activity, done, total)
				return s.step(ctx, func() error { return write(t, records) })
			})
			if err != nil {
				return fmt.Errorf("cannot move the store %s: %w", t.stem, err)
			}
		}
	}
	return nil
}

// deleteMoved writes the tombstones. It reads beyond the cutover, where an instance without transactions may have written after its session.
func (s *Scaling) deleteMoved(ctx context.Context) error {
	for _, t := range s.stores() {
		logs, err := logread.CommittedExtents(ctx, s.client, t.Name, t.before())
		if err != nil {
			return err
		}
		for p, cutover := range s.App.Changelog(t.Name).Ends {
			if logs[p].End < cutover {
				return fmt.Errorf("partition %d of %s ends at offset %d, before the cutover at %d", p, t.Name, logs[p].End, cutover)
			}
		}
		t.extents = logs
		if err := s.indexCopies(ctx, t); err != nil {
			return err
		}
	}
	err := s.pass(ctx, "Writing tombstones", func(t *Topic, records []*kgo.Record) error {
		s.indexLate(ctx, t, records)
		return t.writeTombstones(ctx, s.writer, records, func(r *kgo.Record) bool {
			partition, ok := t.place(r)
			return t.Kind != "" && ok && partition != r.Partition && !t.own.omits(r)
		})
	})
	if err != nil {
		return err
	}
	if err := s.writer.Flush(ctx); err != nil {
		return err
	}
	for _, t := range s.stores() {
		if p := s.journal.Stores[t.Name]; p.Kind != "" {
			p.SettledPinning = p.Pinning
			p.Settled, err = scan.Offsets(ctx, s.admin.ListEndOffsets, t.Name, p.After)
		}
		if err != nil {
			return err
		}
	}
	return s.commitStage(ctx, journal.Moved)
}
