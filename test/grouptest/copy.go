package grouptest

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// Copy is a materialised copy, as the store keeps it.
type Copy map[image.Key][]byte

// Materialise writes the changes of m into a copy.
func Materialise(m *group.Machine, into Copy) {
	m.TakeDirty(func(key image.Key, r image.Record) {
		if r == nil {
			delete(into, key)
		} else {
			into[key] = image.AppendRecord(nil, r)
		}
	})
}

// Rebuilt returns the machine that a restart makes of a copy.
func Rebuilt(from Copy, cfg group.Config) *group.Machine {
	m := group.New(cfg)
	for _, key := range slices.SortedFunc(maps.Keys(from), func(a, b image.Key) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), strings.Compare(a.Name, b.Name))
	}) {
		r, err := image.DecodeRecord(from[key])
		if err != nil {
			panic(err)
		}
		m.Apply(r)
	}
	return m
}
