package image

import (
	"encoding/binary"
	"maps"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/codec"
	"github.com/coordinatord/coordinatord/internal/home"
)

// Home says whether Kafka or the daemon coordinates a group. The group need not exist here. As a record it replaces the home with the
// epoch Previous, or a missing one. The phase None removes the home. Kafka is never the home of a [ScaledApp].
type Home struct {
	Group    string
	Previous uint64
	home.Record
}

func (*Home) record() {}

// Home returns the home of a group, or nil. A home is never changed, only replaced, so other goroutines may read it.
func (st *State) Home(group string) *Home { return st.homes[group] }

// HomeNames lists the groups that have a [Home], sorted.
func (st *State) HomeNames() []string { return slices.Sorted(maps.Keys(st.homes)) }

func (st *State) applyHome(r *Home) Outcome {
	if old := st.homes[r.Group]; old != nil && old.Epoch != r.Previous || r.Phase.AtKafka() && st.App(r.Group) != nil {
		return Outcome{Code: CoordinatorNotAvailable, Stale: true}
	}
	h := *r
	h.Group = strings.Clone(r.Group)
	st.dirtyHomes = append(st.dirtyHomes, h.Group)
	if h.Phase == home.None {
		delete(st.homes, h.Group)
		return Outcome{}
	}
	h.Spec.Assignors = cloneStrings(nil, r.Spec.Assignors)
	h.Spec.Topics = cloneStrings(nil, r.Spec.Topics)
	h.Spec.ClientIDs = cloneStrings(nil, r.Spec.ClientIDs)
	if st.homes == nil {
		st.homes = make(map[string]*Home)
	}
	st.homes[h.Group] = &h
	return Outcome{}
}

func (st *State) takeDirtyHomes(f func(key Key, r Record)) {
	slices.Sort(st.dirtyHomes)
	for _, name := range slices.Compact(st.dirtyHomes) {
		if key, h := (Key{Kind: KindHome, Name: name}), st.homes[name]; h != nil {
			f(key, h)
		} else {
			f(key, nil)
		}
	}
	st.dirtyHomes = nil
}

// The flag bits of a Home record.
const (
	homeFromKafka = 1 << iota
	homeConsumer
)

func appendHome(dst []byte, h *Home) []byte {
	var flags byte
	if h.FromKafka {
		flags |= homeFromKafka
	}
	if h.Spec.Consumer {
		flags |= homeConsumer
	}
	dst = codec.AppendString(append(dst, flags, byte(h.Phase)), h.Group)
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, h.Previous), h.Epoch)
	dst = codec.AppendVarint(dst, h.Since)
	return appendStrings(appendStrings(appendStrings(dst, h.Spec.Assignors), h.Spec.Topics), h.Spec.ClientIDs)
}

func readHome(r *reader) *Home {
	flags, phase := r.Byte(), home.Phase(r.Byte())
	if flags&^(homeFromKafka|homeConsumer) != 0 || !phase.Valid() {
		r.Fail(codec.ErrRange)
	}
	return &Home{
		Group: r.Name(), Previous: r.Uvarint(),
		Phase: phase, Epoch: r.Uvarint(), Since: r.Varint(), FromKafka: flags&homeFromKafka != 0,
		Spec: home.Spec{Consumer: flags&homeConsumer != 0, Assignors: r.strings(), Topics: r.strings(), ClientIDs: r.strings()},
	}
}

func appendHomeRecord(dst []byte, h *Home) []byte {
	if h.Mark == 0 {
		return appendHome(append(dst, codec.Format, codec.KindHome), h)
	}
	return binary.AppendUvarint(appendHome(append(dst, codec.Format, codec.KindMarkedHome), h), h.Mark)
}

func readMarkedHome(r *reader) *Home {
	h := readHome(r)
	h.Mark = r.Uvarint()
	if h.Mark == 0 {
		r.Fail(codec.ErrRange)
	}
	return h
}
