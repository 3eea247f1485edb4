package mover

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"hash/maphash"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// An examination is the result of reading all of an internal topic.
type examination struct {
	next           []int64 // the first offset that was not read, by partition
	records, bytes int64
	partitions     []times
	fits           map[Kind]*fit
	// values counts the records that are not tombstones, and suppressed counts those with the header of suppress().
	values, suppressed int64
}

// A fit is the evidence for and against one kind.
type fit struct {
	malformed tally // the key cannot be of the kind
	misplaced tally // the default partitioner puts the record key elsewhere
	unknown   tally // the record key is in no sample
	crossed   tally // see lookUp
	keys      map[uint64]struct{}

	// The rest is about the entries of a store that have a value.
	inSources, inInputs trace           // with and without the repartition topics
	fedBy               map[string]bool // the topics that have one of the record keys
	sketch              sketch
	timed               int64 // the key ends with a time near the entry's own
}

// A tally counts records, and describes the first.
type tally struct {
	n     int64
	first string
}

func (t *tally) add(r *kgo.Record) {
	t.n++
	switch {
	case t.n > 1:
	case r.Key == nil:
		t.first = fmt.Sprintf("the record at offset %d of partition %d", r.Offset, r.Partition)
	default:
		t.first = fmt.Sprintf("the key %.60q at offset %d of partition %d", r.Key, r.Offset, r.Partition)
	}
}

// proofBits: placement is a proof when chance would produce it once in 2^proofBits.
const proofBits = 30

func (f *fit) possible() bool { return f.malformed.n == 0 && f.misplaced.n == 0 }

// placementProves reports whether so many record keys lie in the partition of their hash that chance cannot explain it. With one partition
// it is always false.
func (f *fit) placementProves(partitions int32) bool {
	return f.possible() && float64(len(f.keys))*math.Log2(float64(partitions)) >= proofBits
}

// crossedOften tolerates timestamps that are equal by chance.
func (f *fit) crossedOften(records int64) bool { return f.crossed.n*10 > records }

// examine reads the part of the extents that t.evidence lacks. report gets the number of offsets of each page.
func (t *Topic) examine(ctx context.Context, client *kgo.Client, report func(offsets int64)) error {
	if t.evidence == nil {
		t.evidence = &examination{next: make([]int64, t.before()), partitions: make([]times, t.before()), fits: map[Kind]*fit{}}
		for _, kind := range keyedKinds {
			t.evidence.fits[kind] = &fit{keys: map[uint64]struct{}{}, fedBy: map[string]bool{}}
		}
	}
	s, inputs := t.evidence, t.sources.inputs()
	for p := range t.before() {
		err := overRetained(ctx, client, t.Name, p, t.extents[p], func(e extent) error {
			s.next[p] = max(s.next[p], e.start)
			return t.eachPage(ctx, client, p, extent{s.next[p], e.end}, func(records []*kgo.Record, next int64) error {
				for _, r := range records {
					s.add(r, t.sources, inputs)
				}
				report(next - s.next[p])
				s.next[p] = next
				return nil
			})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *examination) add(r *kgo.Record, sources, inputs samples) {
	timestamp := r.Timestamp.UnixMilli()
	s.records++
	s.bytes += sizeOf(r)
	s.partitions[r.Partition].add(timestamp)
	if r.Value != nil {
		s.values++
		// Versions 1 to 3 of the buffer's format. Ordinary stores may have the same header with 0, and the application's own headers.
		if h := r.Headers; len(h) == 1 && h[0].Key == "v" && len(h[0].Value) == 1 && h[0].Value[0] >= 1 && h[0].Value[0] <= 3 {
			s.suppressed++
		}
	}
	for _, kind := range keyedKinds {
		f := s.fits[kind]
		key, ok := kind.recordKey(r.Key)
		if !ok {
			f.malformed.add(r)
			continue
		}
		if key != nil && defaultPartition(key, int32(len(s.partitions))) != r.Partition {
			f.misplaced.add(r)
		}
		hash := maphash.Bytes(seed, key)
		if len(f.keys) < proofBits {
			f.keys[hash] = struct{}{}
		}
		if known, crossed := sources.lookUp(hash, timestamp); !known {
			f.unknown.add(r)
		} else if crossed {
			f.crossed.add(r)
		}
		if r.Value == nil || len(sources) == 0 || f.malformed.n > 0 {
			continue
		}
		f.addEntry(r, key, hash, sources, inputs)
	}
}

func (f *fit) addEntry(r *kgo.Record, key []byte, hash uint64, sources, inputs samples) {
	f.inSources.add(r, hash, sources)
	f.inInputs.add(r, hash, inputs)
	f.sketch.add(key)
	for _, s := range sources {
		if _, ok := s.keys[hash]; ok {
			f.fedBy[s.topic] = true
		}
	}
	const longestWindow = 366 * 24 * time.Hour
	if suffix := r.Key[len(key):]; len(suffix) > 0 && r.Timestamp.Sub(time.UnixMilli(int64(binary.BigEndian.Uint64(suffix)))).Abs() < longestWindow {
		f.timed++
	}
}

// likeliest returns the kind with the least evidence against it. Among equals the cleanup policy decides, since only windows expire.
func (t *Topic) likeliest() Kind {
	best := KeyValue
	for _, kind := range keyedKinds {
		f, b := t.evidence.fits[kind], t.evidence.fits[best]
		order := cmp.Or(cmp.Compare(f.misplaced.n, b.misplaced.n), cmp.Compare(f.unknown.n, b.unknown.n))
		if f.malformed.n == 0 && (order < 0 || order == 0 && t.settings.deleted && (best == KeyValue || f.timed > b.timed)) {
			best = kind
		}
	}
	return best
}
