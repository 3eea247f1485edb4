package evidence

import (
	"hash/maphash"
	"maps"
	"math/bits"
	"slices"

	"github.com/coordinatord/coordinatord/internal/streams/keyform"
)

// A task deserializes a record's key, and serializes it again for its stores. So keys that a serde takes for equal share their entries,
// whatever their bytes are, as long as one task gets them all. A spelling is one of the byte sequences of such a key.

// Bounds of a sketch: its keys, the spellings of one, and the bytes that are kept to show one.
const sketchKeys, maxSpellings, shownBytes = 1 << 13, 8, 60

// A Sketch has the spellings of a part of a topic's keys. The hash of the normal form decides which, so that two sketches keep the same
// keys, in whatever order they get them.
type Sketch struct {
	zeros int                   // a key is kept if its hash begins with so many zero bits
	keys  map[uint64][]spelling // by that hash
}

type spelling struct {
	hash    uint64
	shown   string
	certain bool // see keyform.Normal
}

func (s *Sketch) keeps(hash uint64) bool { return bits.LeadingZeros64(hash) >= s.zeros }

// Add takes a key.
func (s *Sketch) Add(key []byte) {
	form, certain := keyform.Normal(key)
	hash := maphash.Bytes(seed, form)
	if !s.keeps(hash) {
		return
	}
	known, exact := s.keys[hash], maphash.Bytes(seed, key)
	if len(known) == maxSpellings || hasSpelling(known, exact) {
		return
	}
	if s.keys == nil {
		s.keys = map[uint64][]spelling{}
	}
	s.keys[hash] = append(known, spelling{exact, string(key[:min(len(key), shownBytes)]), certain})
	if len(s.keys) > sketchKeys {
		s.zeros++
		maps.DeleteFunc(s.keys, func(hash uint64, _ []spelling) bool { return !s.keeps(hash) })
	}
}

func hasSpelling(all []spelling, hash uint64) bool {
	return slices.ContainsFunc(all, func(s spelling) bool { return s.hash == hash })
}

// Disjoint reports whether other is seen to lack the keys of s.
func (s *Sketch) Disjoint(other *Sketch) bool {
	compared := false
	for hash := range s.keys {
		if other.keys[hash] != nil {
			return false
		}
		compared = compared || other.keeps(hash)
	}
	return compared && len(other.keys) > 0
}

// Respelt returns a key of an input that the store s has in another spelling; false if there is none, or if chance explains the few.
func (s *Sketch) Respelt(input *Sketch) (ofInput, ofStore string, found bool) {
	var common, different int
	certain := false
	for hash, stored := range s.keys {
		if len(stored) > 1 { // its serde tells spellings apart
			return "", "", false
		}
		for _, read := range input.keys[hash] {
			common++
			if read.hash == stored[0].hash {
				continue
			}
			different++
			certain = certain || read.certain && stored[0].certain
			if different == 1 || read.shown < ofInput { // each run shows the same key
				ofInput, ofStore = read.shown, stored[0].shown
			}
		}
	}
	return ofInput, ofStore, certain || different >= FewKeys && different*10 >= common || different > 0 && different == len(s.keys)
}

// Mixed returns a key that s itself has in two spellings; false if there is none, or if chance explains the few.
func (s *Sketch) Mixed() (one, other string, found bool) {
	mixed, certain := 0, false
	for _, all := range s.keys {
		if len(all) < 2 {
			continue
		}
		mixed++
		certain = certain || all[0].certain && all[1].certain
		if mixed == 1 || all[0].shown < one { // each run shows the same key
			one, other = all[0].shown, all[1].shown
		}
	}
	return one, other, certain || mixed >= FewKeys && mixed*10 >= len(s.keys)
}

// Empty reports whether no key is kept.
func (s *Sketch) Empty() bool { return len(s.keys) == 0 }

// ComparableTo reports whether other has keys, and would have kept one of those of s.
func (s *Sketch) ComparableTo(other *Sketch) bool {
	return !other.Empty() && slices.ContainsFunc(slices.Collect(maps.Keys(s.keys)), other.keeps)
}

// This file has the refusals that follow from the keys in the topics. A declaration replaces missing evidence, and overrules none of these.

// FewKeys is the least number of keys or records from which a part of a topic allows a conclusion.
const FewKeys = 8
