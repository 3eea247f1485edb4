package mover

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"hash/maphash"
	"maps"
	"math/bits"
	"slices"
	"strconv"
)

// A task deserializes a record's key, and serializes it again for its stores. So keys that a serde takes for equal share their entries,
// whatever their bytes are, as long as one task gets them all. A spelling is one of the byte sequences of such a key.

// schemaHeader is the length of the zero byte and the schema's id, with which the serializers of a schema registry begin.
const schemaHeader = 5

// normalForm returns the same bytes for the spellings that common serdes have for one key. certain says that the key is a JSON object or
// array, whose layout means nothing. Other differences, such as that of case, may well tell two keys apart.
func normalForm(key []byte) (form []byte, certain bool) {
	switch {
	case len(key) == 4 && key[0] == 0:
		return strconv.AppendUint(nil, uint64(binary.BigEndian.Uint32(key)), 10), false
	case len(key) == 8 && binary.BigEndian.Uint32(key) == 0:
		return strconv.AppendUint(nil, binary.BigEndian.Uint64(key), 10), false
	case len(key) > schemaHeader && key[0] == 0 && key[1] == 0 && binary.BigEndian.Uint32(key[1:]) != 0 && len(key) != 8:
		key = key[schemaHeader:]
		if key[0] != '{' {
			return key, false
		}
	}
	text := bytes.TrimSpace(key)
	switch {
	case len(text) > 0 && (text[0] == '{' || text[0] == '[') && json.Valid(text):
		text, certain = normalJSON(text), true
	case slices.ContainsFunc(text, func(b byte) bool { return b < ' ' || b > '~' }):
		return key, false
	default:
		text = bytes.TrimLeft(bytes.ToLower(text), "0")
	}
	if len(text) == 0 && len(key) > 0 {
		return []byte("0"), false
	}
	return bytes.Trim(text, `"`), certain
}

// normalJSON sorts the fields of valid JSON, and removes white space, the envelope of Kafka Connect, and an object around a lone id.
func normalJSON(text []byte) []byte {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	var value any
	_ = decoder.Decode(&value)
	if fields, _ := value.(map[string]any); len(fields) == 2 && fields["schema"] != nil && fields["payload"] != nil {
		value = fields["payload"]
	}
	if fields, _ := value.(map[string]any); len(fields) == 1 && fields["id"] != nil {
		value = fields["id"]
	}
	normal, _ := json.Marshal(value)
	return normal
}

// Bounds of a sketch: its keys, the spellings of one, and the bytes that are kept to show one.
const sketchKeys, maxSpellings, shownBytes = 1 << 13, 8, 60

// A sketch has the spellings of a part of a topic's keys. The hash of the normal form decides which, so that two sketches keep the same
// keys, in whatever order they get them.
type sketch struct {
	zeros int                   // a key is kept if its hash begins with so many zero bits
	keys  map[uint64][]spelling // by that hash
}

type spelling struct {
	hash    uint64
	shown   string
	certain bool // see normalForm
}

func (s *sketch) keeps(hash uint64) bool { return bits.LeadingZeros64(hash) >= s.zeros }

func (s *sketch) add(key []byte) {
	form, certain := normalForm(key)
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

// disjoint reports whether other is seen to lack the keys of s.
func (s *sketch) disjoint(other *sketch) bool {
	compared := false
	for hash := range s.keys {
		if other.keys[hash] != nil {
			return false
		}
		compared = compared || other.keeps(hash)
	}
	return compared && len(other.keys) > 0
}

// respelt returns a key of an input that the store s has in another spelling; false if there is none, or if chance explains the few.
func (s *sketch) respelt(input *sketch) (ofInput, ofStore string, found bool) {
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
	return ofInput, ofStore, certain || different >= fewKeys && different*10 >= common || different > 0 && different == len(s.keys)
}
