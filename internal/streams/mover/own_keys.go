package mover

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/streams/mover/evidence"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logread"
	"github.com/coordinatord/coordinatord/internal/streams/mover/storekey"
)

// The record keys of a store of the kind [Program] come from the user's program. It is asked while the store is examined, and its
// answers are judged like the keys of any store. Copies and tombstones follow an index of these answers.

// ownKeys is the state of a store for which a program is named.
type ownKeys struct {
	resolver storekey.Resolver // nil: the index was read from the copies
	index    *storekey.Index
	stored   evidence.Sketch // the store's own keys
	refusal  error           // ends the examination
}

// useProgram prepares the first examination of a store, if it has a program.
func (m *Move) useProgram(ctx context.Context, t *Topic) {
	resolver := m.StoreKeys[t.stem]
	if resolver == nil || t.own != nil || t.repartition || t.size == 0 {
		return
	}
	d := storekey.Division{Before: t.before(), After: t.size, Pinning: m.possiblePinning(t)}
	if t.scaledAs != "" { // perhaps as another kind, before a release added keys of its own
		d.Settled, d.SettledPinning = t.scaling.Settled, t.scaling.SettledPinning
		t.scaledAs, t.obsolete = Program, nil
	}
	t.own = &ownKeys{resolver: resolver, index: storekey.NewIndex(d)}
	_, t.own.refusal = resolver.Owners(ctx, nil) // an empty store may get its first entry in the pause
}

// resolve returns a page with record keys in place of the store's own. o may be nil.
func (o *ownKeys) resolve(ctx context.Context, records []*kgo.Record) ([]*kgo.Record, error) {
	if o == nil {
		return records, nil
	}
	for _, r := range records {
		if r.Value != nil {
			o.stored.Add(r.Key)
		}
	}
	if o.refusal == nil {
		records, o.refusal = o.index.Add(ctx, o.resolver, records)
	}
	return records, o.refusal
}

// endPartition follows the last page that is read of a partition. o may be nil.
func (o *ownKeys) endPartition(partition int32) {
	if o != nil && o.refusal == nil {
		o.refusal = o.index.EndPartition(partition)
	}
}

func (o *ownKeys) refused() bool { return o != nil && o.refusal != nil }

// omits reports whether a record is neither copied nor deleted, because its entry is gone from its partition. o may be nil.
func (o *ownKeys) omits(r *kgo.Record) bool { return o != nil && !o.index.Has(r) }

// refuseProgram has the refusals that precede the judgement of a program's answers.
func (c *classifier) refuseProgram(t *Topic) error {
	switch {
	case t.own == nil && t.scaledAs == Program:
		return fmt.Errorf("the store %s has keys of its own, so each scaling and each move needs --store-key %[1]s=PROGRAM", t.stem)
	case t.own == nil && c.declared(t) == Program:
		return fmt.Errorf("the store %s is not a program store without --store-key %[1]s=PROGRAM", t.stem)
	case t.own.refused():
		return fmt.Errorf("the store %s cannot follow --store-key: %w", t.stem, t.own.refusal)
	case t.own != nil && !t.inPlace() && t.compactionLag() >= additionalRetention:
		return fmt.Errorf("the store %s is versioned, by its %s: its tombstones are versions, whose owner --store-key cannot tell", t.stem, compactionLagConfig)
	case t.own != nil && t.before()%t.size != 0:
		return c.refuseRespeltOwners(t)
	}
	return nil
}

// refuseRespeltOwners protects the joins of a store whose entries follow the producers' bytes. The application writes its own topics with
// its serde, and purges them, so no sample would show the difference.
func (c *classifier) refuseRespeltOwners(t *Topic) error {
	if len(c.inputsOf(t)) == 0 {
		return nil
	}
	for i := range c.topics {
		switch r := &c.topics[i]; {
		case !r.repartition || !r.mayShareTasks(t) || !c.mayBeReadWith(t, r.Name):
		case t.own.index.Respelt() != "":
			return fmt.Errorf("the store %s has the keys of its input in other bytes, such as %s, and its tasks may read %s. %s",
				t.stem, t.own.index.Respelt(), r.Name, missesOwners)
		case c.joinsByOwnKeys(t, r):
			return fmt.Errorf("the store %s has keys of the foreign-key join with %s, which its tasks may read, and none of its owners is one. %s",
				t.stem, r.Name, missesOwners)
		}
	}
	return nil
}

const missesOwners = "Records there have the application's bytes, and would miss the entries that --store-key places by those of the input"

// joinsByOwnKeys reports whether the records of a repartition topic are those of a foreign-key join, and have the keys of a store, but not
// its owners. The subscriptions show that, however the two differ.
func (c *classifier) joinsByOwnKeys(t, r *Topic) bool {
	if r.join == nil {
		return false
	}
	store := cmp.Or(find(c.topics, r.join.Changelog), r.join.kept)
	if store == nil {
		return false
	}
	keys := &store.evidence.Join.Foreign
	if r.hasResponses() {
		keys = &store.evidence.Join.Primary
	}
	return keys.SharesBytes(&t.own.stored) && !keys.SharesBytes(&t.evidence.Fits[Program].Sketch)
}

// ownKeysHint ends a refusal for keys that may not be the record keys.
func (t *Topic) ownKeysHint() string {
	switch {
	case t.own != nil:
		return ". The keys that are shown for this store are the answers of its program (--store-key)"
	case t.repartition || generated(t.stem):
		return ""
	}
	return fmt.Sprintf(". If the store has keys of its own, such as composite ones, and each entry belongs to one record key, add --store-key %s=PROGRAM", t.stem)
}

// indexCopies finds the entries that have moved, for a command that began after the cutover.
func (s *Scaling) indexCopies(ctx context.Context, t *Topic) error {
	if t.Kind != Program || t.own != nil {
		return nil
	}
	p := s.journal.Stores[t.Name]
	logs, err := logread.Extents(ctx, s.client, t.Name, p.After)
	if err != nil {
		return err
	}
	index := storekey.NewIndex(storekey.Division{Before: p.Before, After: p.After})
	for v := p.Before; v < p.After; v++ {
		copies := logread.Extent{Start: max(logs[v].Start, p.Begins[v]), End: p.Written[v]}
		err := t.eachPage(ctx, s.client, v, copies, func(records []*kgo.Record, next int64) error {
			for _, r := range records {
				index.AddCopy(r)
			}
			s.progressed()
			s.request.Observer.Progress("Reading the copy", next, copies.End)
			return nil
		})
		if err != nil {
			return fmt.Errorf("cannot read the copy of the store %s: %w", t.stem, err)
		}
	}
	t.own = &ownKeys{index: index}
	return nil
}

// lateTimeout is how long a program can prolong the pause for one page.
const lateTimeout = firstPatience / 2

// indexLate asks for the owners of entries that an instance has created after its session and the cutover. The scaling goes on without an
// answer: such an entry then stays, since it may belong to its old task, and the task that owns it reads its record again.
func (s *Scaling) indexLate(ctx context.Context, t *Topic, records []*kgo.Record) {
	if t.own == nil || t.own.resolver == nil {
		return
	}
	cutover := s.App.Changelog(t.Name).Ends
	late := slices.DeleteFunc(slices.Clone(records), func(r *kgo.Record) bool {
		return r.Offset < cutover[r.Partition] || r.Value == nil || t.own.index.Has(r)
	})
	if len(late) > 0 {
		ctx, cancel := context.WithTimeout(ctx, lateTimeout)
		defer cancel()
		_, _ = t.own.resolve(ctx, late)
	}
}
