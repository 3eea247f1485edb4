package coordinator

import (
	"math"
	"slices"
	"strings"
	"sync"

	"github.com/coordinatord/coordinatord/internal/group/image"
)

// knownGroups publishes the names of the groups that the image stores, whose lanes are switched on, or whose deletion has yet to reach
// Kafka. The loop writes it.
type knownGroups struct {
	stored   sync.Map // a set of names
	count    int      // of stored
	switched sync.Map // a set of names
	deleting sync.Map // a set of names
}

// applied mirrors the effect of a record, in constant time if it creates or deletes at most one group.
func (k *knownGroups) applied(st *image.State, rec image.Record) {
	switch r := rec.(type) {
	case *image.LaneSwitch:
		k.follow(st, r.Group)
	case *image.GroupDelete:
		k.follow(st, r.Group)
	case *image.Link:
		k.follow(st, r.Group)
	case *image.OffsetDelete:
		k.follow(st, r.Group)
	}
	groups := st.Groups()
	if len(groups) > k.count {
		k.follow(st, groups[len(groups)-1].Name)
	}
	if len(groups) != k.count {
		k.load(st)
	}
}

func (k *knownGroups) follow(st *image.State, name string) {
	if l := st.Link(name); l != nil && l.Deleted && l.Mirrored && l.Terms.Claim.DeletesAtKafka() {
		k.deleting.Store(l.Group, nil)
	} else {
		k.deleting.Delete(name)
	}
	switch _, was := k.stored.Load(name); {
	case was && st.Group(name) == nil:
		k.stored.Delete(name)
		k.count--
	case !was && st.Group(name) != nil:
		k.stored.Store(st.Group(name).Name, nil)
		k.count++
	}
	if st.LaneMode(name).Enabled() {
		k.switched.Store(strings.Clone(name), nil)
	} else {
		k.switched.Delete(name)
	}
}

// load follows a whole image. Readers never miss a name that both the old and the new image have.
func (k *knownGroups) load(st *image.State) {
	for _, im := range st.Groups() {
		k.follow(st, im.Name)
	}
	deleted, _ := st.Changed(math.MaxUint64)
	for _, name := range slices.Concat(st.SwitchedGroups(), deleted) {
		k.follow(st, name)
	}
	for _, names := range []*sync.Map{&k.stored, &k.switched, &k.deleting} {
		for name := range names.Range {
			k.follow(st, name.(string))
		}
	}
}

// Stores reports whether this node's image has a group. Any goroutine may call it; it takes no lock.
func (l *Loop) Stores(group string) bool {
	_, ok := l.core.known.stored.Load(group)
	return ok
}

// LanesSwitchedOn reports whether an operator has enabled lanes for a group, by this node's image. It is called like [Loop.Stores].
func (l *Loop) LanesSwitchedOn(group string) bool {
	_, ok := l.core.known.switched.Load(group)
	return ok
}

// AwaitsDeletion reports whether the mirror has yet to repeat a client's deletion in Kafka's group. It is called like [Loop.Stores].
func (l *Loop) AwaitsDeletion(group string) bool {
	_, ok := l.core.known.deleting.Load(group)
	return ok
}
