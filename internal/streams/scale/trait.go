package scale

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/codec/topicname"
	"github.com/coordinatord/coordinatord/internal/streams/fkjoin"
)

// TraitKind says what a [Trait] is. The numbers are stored.
type TraitKind uint8

// The kinds of traits.
const (
	Reads   TraitKind = 1 + iota // Name is a source or a repartition topic
	Stores                       // Name is a changelog
	Merges                       // one sub-topology reads the Topics, with or without a join
	Joins                        // the Topics are joined
	Windows                      // Name is the changelog of windows or versions, whose tasks read the repartition Topics
	Runs                         // Name stands for a processor of an unknown kind, whose tasks read the Topics
	Writes                       // the application writes its source Name, whose tasks read the Topics
	Forgets                      // Name is a store that a release has added to divided tasks, and that had no changelog then
	Meets                        // the keys of the Topics meet in a store, even if that is only one topic
	Hides                        // Name is a store without a changelog that would show windows, and its records come through the own Topics
	Feeds                        // multiplied tasks write the source in Topics, whose records reach the store Name
)

// A Trait is one thing that a release does, and that can matter once its tasks are divided.
type Trait struct {
	Kind   TraitKind `json:"kind"`
	Name   string    `json:"name,omitempty"`
	Topics []string  `json:"topics,omitempty"` // sorted
}

func (t Trait) String() string {
	switch t.Kind {
	case Reads:
		if fkjoin.IsRepartitionTopic(t.Name) {
			return "a foreign-key join through " + t.Name
		}
		return "the input " + t.Name
	case Stores:
		return "the store of " + t.Name
	case Merges:
		return "a join or merge of " + strings.Join(t.Topics, " and ")
	case Joins:
		return "a join of " + strings.Join(t.Topics, " and ")
	case Windows:
		return "the windows of " + t.Name
	case Runs:
		name, _, _ := strings.Cut(t.Name, " ")
		return "the processor " + name
	case Writes:
		return "a sink to its own input " + t.Name
	case Forgets:
		return "the store " + t.Name + " without a changelog"
	case Meets:
		return "a store for the keys of " + strings.Join(t.Topics, " and ")
	case Hides:
		return "the store " + t.Name + " with perhaps windows and no changelog"
	case Feeds:
		return "a sink to its own input " + strings.Join(t.Topics, " and ") + " from divided tasks"
	}
	return "something unknown"
}

func (t Trait) covers(other Trait) bool {
	return t.Kind == other.Kind && t.Name == other.Name && !slices.ContainsFunc(other.Topics, func(topic string) bool { return !slices.Contains(t.Topics, topic) })
}

func byName(a, b Trait) int {
	return cmp.Or(cmp.Compare(a.Kind, b.Kind), strings.Compare(a.Name, b.Name))
}

func compareTraits(a, b Trait) int { return cmp.Or(byName(a, b), slices.Compare(a.Topics, b.Topics)) }

// Traits is a sorted set that is never changed. The empty one is nil.
type Traits []Trait

// With returns the union with traits in any order.
func (ts Traits) With(more ...Trait) Traits {
	all := slices.Concat(ts, more)
	slices.SortFunc(all, compareTraits)
	return slices.CompactFunc(all, func(a, b Trait) bool { return compareTraits(a, b) == 0 })
}

// Covers reports whether the set has a trait, or the same with further topics.
func (ts Traits) Covers(t Trait) bool {
	i, _ := slices.BinarySearchFunc(ts, t, byName)
	for ; i < len(ts) && byName(ts[i], t) == 0; i++ {
		if ts[i].covers(t) {
			return true
		}
	}
	return false
}

// Where returns the traits for which a condition holds.
func (ts Traits) Where(holds func(Trait) bool) (some Traits) {
	for _, t := range ts {
		if holds(t) {
			some = append(some, t)
		}
	}
	return some
}

// Beyond returns the traits that another set does not cover.
func (ts Traits) Beyond(other Traits) Traits {
	return ts.Where(func(t Trait) bool { return !other.Covers(t) })
}

// Equal reports whether both have the same traits.
func (ts Traits) Equal(other Traits) bool {
	return slices.EqualFunc(ts, other, func(a, b Trait) bool { return compareTraits(a, b) == 0 })
}

// String names the first few.
func (ts Traits) String() string {
	const shown = 5
	var words []string
	for _, t := range ts[:min(shown, len(ts))] {
		words = append(words, t.String())
	}
	if len(ts) > shown {
		words = append(words, fmt.Sprintf("and %d more", len(ts)-shown))
	}
	return strings.Join(words, ", ")
}

func (ts Traits) clone() Traits {
	c := slices.Clone(ts)
	for i, t := range ts {
		c[i] = Trait{t.Kind, strings.Clone(t.Name), slices.Clone(t.Topics)}
		for j, topic := range t.Topics {
			c[i].Topics[j] = strings.Clone(topic)
		}
	}
	return c
}

// maxTraitBytes lets a record with both its sets fit into one request.
const maxTraitBytes = 400 << 10

// size returns about the bytes of the set as JSON.
func (ts Traits) size() (bytes int) {
	for _, t := range ts {
		bytes += len(`{"kind":1,"name":"","topics":[]},`) + len(t.Name)
		for _, topic := range t.Topics {
			bytes += len(`"",`) + len(topic)
		}
	}
	return bytes
}

// valid bounds what a member's description can bring into the record.
func (ts Traits) valid() bool {
	illegal := func(topic string) bool { return !topicname.Legal(topic) }
	return ts.size() <= maxTraitBytes && ts.Equal(ts.With()) && !slices.ContainsFunc(ts, func(t Trait) bool {
		return t.Kind < Reads || t.Kind > Feeds || slices.ContainsFunc(t.Topics, illegal)
	})
}
