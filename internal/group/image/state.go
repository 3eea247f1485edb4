package image

import (
	"hash/fnv"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// State is the replicated state of all groups of a shard. It is not safe for concurrent use.
type State struct {
	groups map[string]*Group
	order  []*Group // the values of groups, in a deterministic order; order[im.place] == im
	topics map[string]*Topic
	names  []*Topic // the values of topics, in a deterministic order

	index        uint64 // the index of the last applied log entry; leases are derived from it
	members      int    // the sum over all groups
	offsets      int    // the committed offsets of all groups
	withoutID    int    // topics of groups that are held under the zero id
	topicChanges uint64 // grows with each update or deletion of a topic

	staging       []*Group // those with staged offsets
	stagedChanges uint64

	dirty       []string // names of changed groups; may have duplicates
	dirtyTopics []string
	scratch     GroupImage

	links      map[string]*Link
	dirtyLinks []string
	homes      map[string]*Home
	dirtyHomes []string
	apps       scale.Apps
	dirtyApps  []string
	lanes      laneState
	changes    uint64 // counts the changes of groups on this node

	watch     func(name string, im *Group)
	unchecked int // records since the invariants were last checked, under their build tag
}

// New returns an empty state. Unless nil, watch is called when a record creates a group, and with a nil group when one removes it.
func New(watch func(name string, im *Group)) *State {
	if watch == nil {
		watch = func(string, *Group) {}
	}
	return &State{groups: make(map[string]*Group), topics: make(map[string]*Topic), watch: watch}
}

// Group returns the group of this name, or nil.
func (st *State) Group(name string) *Group { return st.groups[name] }

// Groups lists all groups. The list is valid until the next record is applied.
func (st *State) Groups() []*Group { return st.order }

// Topic returns the topic of this name, or nil if no TopicUpsert has stored it and no group has offsets of it.
func (st *State) Topic(name string) *Topic { return st.topics[name] }

// PartitionsOf returns the size of a topic; 0 if it does not exist.
func (st *State) PartitionsOf(name string) int32 {
	if t := st.Topic(name); t.Exists() {
		return t.Partitions
	}
	return 0
}

// TopicChanges grows with each record about topics.
func (st *State) TopicChanges() uint64 { return st.topicChanges }

// Size counts groups, their members and their offsets, in constant time.
func (st *State) Size() (groups, members, offsets int) { return len(st.order), st.members, st.offsets }

// imageOf returns a group, and creates it if it is missing.
func (st *State) imageOf(name string) *Group {
	im := st.groups[name]
	if im == nil {
		im = &Group{Name: strings.Clone(name), place: len(st.order)}
		st.groups[im.Name] = im
		st.order = append(st.order, im)
		st.watch(im.Name, im)
	}
	return im
}

// dropImage removes a group and returns how many offsets it had.
func (st *State) dropImage(im *Group) int {
	if im.Staged != nil {
		st.keepStaged(im, nil)
	}
	removed := 0
	for _, o := range im.Topics {
		removed += o.count
		st.release(o.Topic, o.ID)
	}
	st.offsets -= removed
	st.members -= len(im.Members)
	st.markDirty(im)
	delete(st.groups, im.Name)
	last := len(st.order) - 1
	st.order[last].place = im.place
	st.order[im.place] = st.order[last]
	st.order[last] = nil
	st.order = st.order[:last]
	st.watch(im.Name, nil)
	return removed
}

// MarkAllDirty makes the next [State.TakeDirty] give the whole state.
func (st *State) MarkAllDirty() {
	st.dirtyLinks = append(st.dirtyLinks, st.linkNames()...)
	st.dirtyHomes = append(st.dirtyHomes, st.HomeNames()...)
	for _, a := range st.apps {
		st.dirtyApps = append(st.dirtyApps, a.Name)
	}
	st.lanes.dirty = append(st.lanes.dirty, st.laneKeys()...)
	for _, im := range st.order {
		st.markDirty(im)
	}
	for _, t := range st.names {
		st.dirtyTopics = append(st.dirtyTopics, t.Name)
	}
}

// markDirty marks a group for the materialised copy.
func (st *State) markDirty(im *Group) {
	st.changes++
	im.changed = st.changes
	if !im.dirty {
		im.dirty = true
		st.dirty = append(st.dirty, im.Name)
	}
}

// TakeDirty calls f for every group and topic that changed since the last call, with the record that rebuilds it, in the order of their
// keys; a nil record means it is gone. The records may share memory with the image: encode them at once. Restoring a GroupImage is not a
// change, since that record comes from the materialised copy.
func (st *State) TakeDirty(f func(key Key, r Record)) {
	slices.Sort(st.dirty)
	for _, name := range slices.Compact(st.dirty) {
		key := Key{Kind: KindGroup, Name: name}
		im := st.groups[name]
		if im == nil {
			f(key, nil)
			continue
		}
		im.dirty = false
		im.fill(&st.scratch)
		f(key, &st.scratch)
	}
	slices.Sort(st.dirtyTopics)
	for _, name := range slices.Compact(st.dirtyTopics) {
		key := Key{Kind: KindTopic, Name: name}
		if t := st.topics[name]; t != nil && t.Known {
			f(key, &TopicUpsert{Name: t.Name, ID: t.ID, Partitions: t.Partitions})
		} else {
			f(key, nil)
		}
	}
	st.takeDirtyLinks(f)
	st.takeDirtyLanes(f)
	st.takeDirtyHomes(f)
	st.takeDirtyApps(f)
	clear(st.dirty)
	clear(st.dirtyTopics)
	st.dirty, st.dirtyTopics = st.dirty[:0], st.dirtyTopics[:0]
}

// Hash returns a hash of the image. Equal replicated states have equal hashes, whichever records built them.
func (st *State) Hash() uint64 {
	h := hasher{fnv.New64a()}
	groups := slices.Clone(st.order)
	slices.SortFunc(groups, func(a, b *Group) int { return strings.Compare(a.Name, b.Name) })
	var r GroupImage
	for _, im := range groups {
		im.fill(&r)
		h.group(&r)
	}
	for _, t := range st.sortedTopics() {
		if t.Known {
			h.text(t.Name)
			h.bytes(t.ID[:])
			h.number(int64(t.Partitions))
		}
	}
	for _, name := range st.linkNames() {
		h.bytes(appendLink(nil, st.links[name]))
	}
	for _, a := range st.apps {
		h.bytes(appendScaledApp(nil, &ScaledApp{App: a}))
		if !a.Releases.IsZero() {
			h.bytes(appendReleases(nil, a.Releases))
		}
	}
	for _, name := range st.HomeNames() {
		h.bytes(appendHome(nil, st.homes[name]))
	}
	for _, key := range st.laneKeys() {
		h.bytes(AppendRecord(nil, st.laneRecord(key)))
	}
	return h.Sum64()
}
