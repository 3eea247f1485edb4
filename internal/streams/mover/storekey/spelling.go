package storekey

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/coordinatord/coordinatord/internal/streams/keyform"
	"github.com/coordinatord/coordinatord/internal/streams/mover/layout"
)

// A respelling finds out whether a store has no keys of its own, but the record keys in other bytes.
type respelling struct {
	refuted bool // one key suffices, since an id can equal that of its owner by chance
	example string
}

func (s *respelling) add(key, owner []byte) {
	if s.refuted {
		return
	}
	want, _ := keyform.Normal(owner)
	s.refuted = !slices.ContainsFunc(layout.OrdinaryKinds, func(kind layout.Kind) bool {
		stored, ok := kind.RecordKey(key)
		if form, _ := keyform.Normal(stored); !ok || !bytes.Equal(form, want) {
			return false
		}
		if s.example == "" && !bytes.Equal(stored, owner) {
			s.example = fmt.Sprintf("%#.60q for %#.60q", stored, owner)
		}
		return true
	})
}

// Respelt returns an example if all owners are only other spellings of their entries' keys; otherwise "".
func (x *Index) Respelt() string {
	if x.respelling.refuted {
		return ""
	}
	return x.respelling.example
}
