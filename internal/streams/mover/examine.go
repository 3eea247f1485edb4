package mover

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"hash/maphash"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// An examination is the result of reading all of an internal topic.
type examination struct {
	next           []int64 // the first offset that was not read, by partition
	records, bytes int64
	partitions     []times
	fits           map[Kind]*fit
	kinds          []Kind  // whose fits are filled
	pinning        pinning // that the inputs allow
	// values counts the records that are not tombstones, and buffered counts those with the header of suppress().
	values, buffered int64
	followsTable     bool // see [classifier.followsTable]
}

// A fit is the evidence for and against one kind.
type fit struct {
	malformed tally // the key cannot be of the kind
	misplaced tally // the default partitioner puts the record key elsewhere
	astray    tally // misplaced, and the producers' partitioner puts it elsewhere too
	pinned    bool  // an input, or an earlier scaling, shows that misplaced entries follow the producers' partitioner
	custom    bool  // that partitioner is no known hash of the whole key
	unknown   tally // the record key is in no sample, or if it is misplaced, not in that real partition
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

func (f *fit) possible() bool { return f.malformed.n == 0 && f.unexplained().n == 0 }

// placementProves reports whether so many record keys lie in the partition of their hash that chance cannot explain it. With one partition
// it is always false.
func (f *fit) placementProves(partitions int32) bool {
	return f.possible() && f.misplaced.n == 0 && float64(len(f.keys))*math.Log2(float64(partitions)) >= proofBits
}

// crossedOften tolerates timestamps that are equal by chance.
func (f *fit) crossedOften(records int64) bool { return f.crossed.n*10 > records }

// examine reads the part of the extents that t.evidence lacks. report gets the number of offsets of each page.
func (t *Topic) examine(ctx context.Context, client *kgo.Client, possible pinning, report func(offsets int64)) error {
	if t.evidence == nil {
		t.evidence = &examination{next: make([]int64, t.before()), partitions: make([]times, t.before()), fits: map[Kind]*fit{}}
		for _, kind := range keyedKinds {
			t.evidence.fits[kind] = &fit{keys: map[uint64]struct{}{}, fedBy: map[string]bool{}}
		}
		t.evidence.kinds, t.evidence.pinning = t.kindsByName(), possible
		if p := t.scaling; p != nil && p.Kind != "" && p.Pinning != 0 && p.Pinning == possible {
			t.evidence.fits[p.Kind].pinned = true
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
	}
	eventTime := timestamp
	if at, ok := bufferTime(r); ok && slices.Contains(s.kinds, SuppressedWindow) {
		s.buffered++
		eventTime, timestamp = at, noTimestamp
	}
	for _, kind := range s.kinds {
		f := s.fits[kind]
		key, ok := kind.recordKey(r.Key)
		if !ok {
			f.malformed.add(r)
			continue
		}
		hash, placed := maphash.Bytes(seed, key), true
		if key != nil && defaultPartition(key, int32(len(s.partitions))) != r.Partition {
			placed = s.addMisplaced(f, r, key, hash, inputs)
		}
		if len(f.keys) < proofBits {
			f.keys[hash] = struct{}{}
		}
		if known, crossed := sources.lookUp(hash, timestamp); !known || !placed {
			f.unknown.add(r)
		} else if crossed {
			f.crossed.add(r)
		}
		if r.Value == nil || f.malformed.n > 0 {
			continue
		}
		if kind != OuterJoin && beginsNear(r.Key[len(key):], eventTime) {
			f.timed++
		}
		if len(sources) > 0 {
			f.inSources.add(r, hash, timestamp, sources)
			f.inInputs.add(r, hash, timestamp, inputs)
			f.addKey(key, hash, sources)
		}
	}
}

func (f *fit) addKey(key []byte, hash uint64, sources samples) {
	f.sketch.add(key)
	for _, s := range sources {
		if _, ok := s.keys[hash]; ok {
			f.fedBy[s.topic] = true
		}
	}
}

// beginsNear reports whether the suffix of a key begins with a time that a window around the event time can have.
func beginsNear(suffix []byte, eventTime int64) bool {
	const longestWindow = 366 * day
	return len(suffix) > 0 && time.UnixMilli(eventTime).Sub(time.UnixMilli(int64(binary.BigEndian.Uint64(suffix)))).Abs() < longestWindow
}

// likeliest returns the kind with the least evidence against it. Among equals the cleanup policy decides, since only windows expire, or
// the times in the keys of a buffer.
func (t *Topic) likeliest() Kind {
	kinds := t.kinds()
	best := cmp.Or(t.bufferKind(), kinds[0])
	for _, kind := range kinds {
		f, b := t.evidence.fits[kind], t.evidence.fits[best]
		order := cmp.Or(cmp.Compare(f.unexplained().n, b.unexplained().n), cmp.Compare(f.unknown.n, b.unknown.n))
		if f.malformed.n == 0 && (order < 0 || order == 0 && t.settings.deleted && (best == KeyValue || f.timed > b.timed)) {
			best = kind
		}
	}
	return best
}
