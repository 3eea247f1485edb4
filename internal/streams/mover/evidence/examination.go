// Package evidence compares the keys of a store with samples of its tasks' inputs. It gathers facts, and the mover judges them.
package evidence

import (
	"encoding/binary"
	"hash/maphash"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/streams/keyform"
	"github.com/coordinatord/coordinatord/internal/streams/mover/layout"
	"github.com/coordinatord/coordinatord/internal/streams/mover/logread"
)

// An Examination is the result of reading all of an internal topic.
type Examination struct {
	Next           []int64 // the first offset that was not read, by partition
	Records, Bytes int64
	Partitions     []Times
	Fits           map[layout.Kind]*Fit
	Kinds          []layout.Kind  // whose fits are filled
	Pinning        layout.Pinning // that the inputs allow
	// Values counts the records that are not tombstones, and Buffered counts those with the header of suppress().
	Values, Buffered int64
	FollowsTable     bool // a table has the whole keys of this buffer
	Join             Subscriptions
}

// NewExamination begins to gather evidence for these kinds. possible is the pinning that the inputs allow.
func NewExamination(partitions int32, kinds []layout.Kind, possible layout.Pinning) *Examination {
	s := &Examination{Next: make([]int64, partitions), Partitions: make([]Times, partitions), Fits: map[layout.Kind]*Fit{}, Kinds: kinds, Pinning: possible}
	for _, kind := range layout.KeyedKinds {
		s.Fits[kind] = &Fit{keys: map[uint64]struct{}{}, FedBy: map[string]bool{}}
	}
	return s
}

// A Fit is the evidence for and against one kind.
type Fit struct {
	Malformed Tally // the key cannot be of the kind
	misplaced Tally // the default partitioner puts the record key elsewhere
	astray    Tally // misplaced, and the producers' partitioner puts it elsewhere too
	Pinned    bool  // an input, or an earlier scaling, shows that misplaced entries follow the producers' partitioner
	Custom    bool  // that partitioner is no known hash of the whole key
	Unknown   Tally // the record key is in no sample, or if it is misplaced, not in that real partition
	Crossed   Tally // see lookUp
	keys      map[uint64]struct{}

	// The rest is about the entries of a store that have a value.
	InSources, InInputs Trace           // with and without the repartition topics
	FedBy               map[string]bool // the topics that have one of the record keys
	Sketch              Sketch
	Timed               int64 // the key ends with a time near the entry's own
}

// proofBits: placement is a proof when chance would produce it once in 2^proofBits.
const proofBits = 30

// Possible reports whether the form and the partition of each entry allow the kind.
func (f *Fit) Possible() bool { return f.Malformed.N == 0 && f.Unexplained().N == 0 }

// PlacementProves reports whether so many record keys lie in the partition of their hash that chance cannot explain it. With one partition
// it is always false.
func (f *Fit) PlacementProves(partitions int32) bool {
	return f.Possible() && f.misplaced.N == 0 && float64(len(f.keys))*math.Log2(float64(partitions)) >= proofBits
}

// CrossedOften tolerates timestamps that are equal by chance.
func (f *Fit) CrossedOften(records int64) bool { return f.Crossed.N*10 > records }

// Add takes a record. inputs are the sources without the repartition topics.
func (s *Examination) Add(r *kgo.Record, sources, inputs Samples) {
	timestamp := r.Timestamp.UnixMilli()
	s.Records++
	s.Bytes += logread.SizeOf(r)
	s.Partitions[r.Partition].Add(timestamp)
	if r.Value != nil {
		s.Values++
	}
	if slices.Contains(s.Kinds, layout.Subscriptions) {
		s.addSubscription(r)
		return
	}
	eventTime := timestamp
	if at, ok := layout.BufferTime(r); ok && slices.Contains(s.Kinds, layout.SuppressedWindow) {
		s.Buffered++
		eventTime, timestamp = at, noTimestamp
	}
	for _, kind := range s.Kinds {
		if kind == layout.Program && r.Value == nil { // a tombstone follows its entry
			continue
		}
		f := s.Fits[kind]
		key, ok := kind.RecordKey(r.Key)
		if !ok {
			f.Malformed.Add(r)
			continue
		}
		hash, placed := maphash.Bytes(seed, key), true
		if key != nil && layout.DefaultPartition(key, int32(len(s.Partitions))) != r.Partition {
			placed = s.addMisplaced(f, r, key, hash, inputs)
		}
		if len(f.keys) < proofBits {
			f.keys[hash] = struct{}{}
		}
		if known, crossed := sources.lookUp(hash, timestamp); !known || !placed {
			f.Unknown.Add(r)
		} else if crossed {
			f.Crossed.Add(r)
		}
		if r.Value == nil || f.Malformed.N > 0 {
			continue
		}
		if kind != layout.OuterJoin && beginsNear(r.Key[len(key):], eventTime) {
			f.Timed++
		}
		if len(sources) > 0 {
			f.InSources.add(r, hash, timestamp, sources)
			f.InInputs.add(r, hash, timestamp, inputs)
			f.addKey(key, hash, sources)
		}
	}
}

func (f *Fit) addKey(key []byte, hash uint64, sources Samples) {
	f.Sketch.Add(key)
	for _, s := range sources {
		if _, ok := s.Keys[hash]; ok {
			f.FedBy[s.Topic] = true
		}
	}
}

// beginsNear reports whether the suffix of a key begins with a time that a window around the event time can have.
func beginsNear(suffix []byte, eventTime int64) bool {
	const longestWindow = 366 * 24 * time.Hour
	return len(suffix) > 0 && time.UnixMilli(eventTime).Sub(time.UnixMilli(int64(binary.BigEndian.Uint64(suffix)))).Abs() < longestWindow
}

// noTimestamp is the timestamp of no input record.
const noTimestamp = math.MinInt64

// addMisplaced takes an entry that the default partitioner would put elsewhere. It reports whether an input has its record key in the
// entry's real partition.
func (s *Examination) addMisplaced(f *Fit, r *kgo.Record, key []byte, hash uint64, inputs Samples) bool {
	f.misplaced.Add(r)
	if s.Pinning == 0 || s.Pinning.Task(r, key, int32(len(s.Partitions))) != r.Partition {
		f.astray.Add(r)
		return false
	}
	partition, elsewhere, hashes := r.Partition%int32(s.Pinning), false, keyform.Hashes{}
	for _, in := range inputs {
		if _, ok := in.Misplaced[hashPlace(hash, partition)]; ok {
			f.Pinned = true
			f.Custom = f.Custom || in.hashes.Custom()
			return true
		}
		_, known := in.Keys[hash]
		elsewhere = elsewhere || known && len(in.Misplaced) > 0
		hashes.Include(in.hashes)
	}
	if elsewhere || hashes.Contradicts(key, partition, int32(s.Pinning)) { // a known hash also places the keys that have expired
		f.astray.Add(r)
	}
	return false
}

// Unexplained returns the entries whose partition follows neither from the default partitioner nor from that of the producers.
func (f *Fit) Unexplained() Tally {
	if f.Pinned {
		return f.astray
	}
	return f.misplaced
}
