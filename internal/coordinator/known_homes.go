package coordinator

import (
	"iter"
	"sync"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home"
)

// knownHomes publishes the homes of the image. The loop writes it.
type knownHomes struct {
	byGroup sync.Map // of *image.Home
}

func (k *knownHomes) applied(st *image.State, rec image.Record) {
	if r, ok := rec.(*image.Home); ok {
		k.follow(st, r.Group)
	}
}

func (k *knownHomes) follow(st *image.State, name string) {
	if h := st.Home(name); h != nil {
		k.byGroup.Store(h.Group, h)
	} else {
		k.byGroup.Delete(name)
	}
}

func (k *knownHomes) load(st *image.State) {
	for _, name := range st.HomeNames() {
		k.follow(st, name)
	}
	for name := range k.byGroup.Range {
		k.follow(st, name.(string))
	}
}

// Home returns a group's home by this node's image; zero if it has no record. It is called like [Loop.Stores].
func (l *Loop) Home(group string) home.Record {
	if h, ok := l.core.homes.byGroup.Load(group); ok {
		return h.(*image.Home).Record
	}
	return home.Record{}
}

// Homes yields the groups that have a record of their home, in no order. It is called like [Loop.Stores].
func (l *Loop) Homes() iter.Seq2[string, home.Record] {
	return func(yield func(string, home.Record) bool) {
		l.core.homes.byGroup.Range(func(name, h any) bool { return yield(name.(string), h.(*image.Home).Record) })
	}
}
