package storekey

import (
	"bytes"
	"context"
	"fmt"
	"hash/maphash"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/streams/mover/layout"
)

// A Resolver names the owners of entries.
type Resolver interface {
	// Owners returns a record key, which is not nil, for each entry. None is a tombstone. A call without entries checks that it can begin.
	Owners(ctx context.Context, entries []*kgo.Record) ([][]byte, error)
}

// A Division says how the tasks of a store change.
type Division struct {
	Before, After int32          // tasks, at least 1
	Pinning       layout.Pinning // that the inputs allow
	// Settled and SettledPinning are those of the journal, if an earlier scaling has divided the store.
	Settled        []int64
	SettledPinning layout.Pinning
}

// merges reports whether all entries of an old task stay together.
func (d *Division) merges() bool { return d.Before%d.After == 0 }

// hasLeft reports whether an earlier scaling should have moved an entry out of its partition.
func (d *Division) hasLeft(r *kgo.Record, owner []byte) bool {
	tasks := int32(len(d.Settled))
	return r.Partition < tasks && r.Offset < d.Settled[r.Partition] && d.SettledPinning.Task(r, owner, tasks) != r.Partition
}

// An Index has the new task of each key of a changelog. It takes up to 100 bytes for a key, whatever the sizes of keys and values.
type Index struct {
	division Division
	entries  map[digest]entry
	left     map[digest]int64 // the offsets of this partition's entries that should have left it, until their tombstones are read

	respelling respelling
}

// A digest stands for a key. It is long enough that no two collide.
type digest [2]uint64

var seeds = [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}

type entry struct {
	owner    uint32 // a hash
	from, to int32  // tasks
	deleted  bool
}

// NewIndex returns an empty index.
func NewIndex(d Division) *Index {
	return &Index{division: d, entries: map[digest]entry{}, left: map[digest]int64{}}
}

func (x *Index) digest(r *kgo.Record) digest {
	d := digest{maphash.Bytes(seeds[0], r.Key), maphash.Bytes(seeds[1], r.Key)}
	if x.division.merges() { // equal keys matter only if they will meet
		d[0] += uint64(r.Partition % x.division.After)
	}
	return d
}

// Add takes the next records of a partition. It returns those that belong to the state, with the owner in place of the key of each that
// has a value. It fails if the resolver does or contradicts itself, and if record keys share an entry.
func (x *Index) Add(ctx context.Context, resolver Resolver, records []*kgo.Record) ([]*kgo.Record, error) {
	owners, err := askTwice(ctx, resolver, records)
	if err != nil {
		return nil, err
	}
	owned := make([]*kgo.Record, 0, len(records))
	for _, r := range records {
		if r.Value == nil {
			x.addTombstone(r)
			owned = append(owned, r)
			continue
		}
		owner := owners[0]
		owners = owners[1:]
		if x.division.hasLeft(r, owner) {
			x.left[x.digest(r)] = r.Offset
			continue
		}
		if err := x.addValue(r, owner); err != nil {
			return nil, err
		}
		x.respelling.add(r.Key, owner)
		renamed := *r
		renamed.Key = owner
		owned = append(owned, &renamed)
	}
	return owned, nil
}

// askTwice returns the owners of the records with a value. The second round is in reverse order, which also exposes answers that are
// shifted, or depend on earlier entries.
func askTwice(ctx context.Context, resolver Resolver, records []*kgo.Record) ([][]byte, error) {
	entries := slices.DeleteFunc(slices.Clone(records), func(r *kgo.Record) bool { return r.Value == nil })
	both := slices.Concat(entries, entries)
	slices.Reverse(both[len(entries):])
	owners, err := resolver.Owners(ctx, both)
	if err != nil {
		return nil, err
	}
	for i, r := range entries {
		if again := owners[len(both)-1-i]; !bytes.Equal(owners[i], again) {
			return nil, fmt.Errorf("the program has answered differently for %s: first %.60q, then %.60q. An answer may depend only on its entry. %s",
				describe(r), owners[i], again, onlyAnswers)
		}
	}
	return owners[:len(entries)], nil
}

func (x *Index) addTombstone(r *kgo.Record) {
	key := x.digest(r)
	delete(x.left, key)
	if e, ok := x.entries[key]; ok && e.from == r.Partition {
		e.deleted = true
		x.entries[key] = e
	}
}

func (x *Index) addValue(r *kgo.Record, owner []byte) error {
	key, d := x.digest(r), &x.division
	next := entry{owner: uint32(maphash.Bytes(seeds[0], owner)), from: r.Partition, to: d.Pinning.Task(r, owner, d.After)}
	switch e, known := x.entries[key]; {
	case !known, d.merges() && (e.from == next.from || e.deleted):
	case d.merges():
		return fmt.Errorf("%s is also in partition %d. One task would get both, and one would replace the other", describe(r), e.from)
	case e.from != next.from:
		return fmt.Errorf("%s is also in partition %d. %s", describe(r), e.from, shared)
	case e.owner != next.owner || e.to != next.to:
		return fmt.Errorf("%s belongs to %.60q, but an earlier value of it belongs to another record key. %s", describe(r), owner, shared)
	}
	x.entries[key] = next
	return nil
}

const shared = "So records with different keys share that entry, which they cannot do from different tasks"

// EndPartition follows the last Add for a partition. It fails if the resolver puts an entry elsewhere than an earlier scaling did.
func (x *Index) EndPartition(partition int32) error {
	if len(x.left) > 0 {
		return fmt.Errorf("the program gives %d entries of partition %d to other tasks than the last scaling did, such as that at offset %d",
			len(x.left), partition, slices.Min(slices.Collect(maps.Values(x.left))))
	}
	x.left = map[digest]int64{} // frees its memory
	return nil
}

// AddCopy takes a record that a scaling in place has copied to a new partition. The copies give an index of the entries that move.
func (x *Index) AddCopy(r *kgo.Record) {
	x.entries[x.digest(r)] = entry{from: r.Partition % x.division.Before, to: r.Partition}
}

// Has reports whether a record is a value or a tombstone of an entry that its partition is known to have.
func (x *Index) Has(r *kgo.Record) bool {
	e, ok := x.entries[x.digest(r)]
	return ok && e.from == r.Partition
}

// Task returns the new task of the entry with the key of an original or a copy; false if there is none.
func (x *Index) Task(r *kgo.Record) (int32, bool) {
	e, ok := x.entries[x.digest(r)]
	return e.to, ok
}
