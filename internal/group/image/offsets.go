package image

import (
	"cmp"
	"slices"
	"strings"
)

// Offsets are the committed offsets of one group in one topic under one id. They are a slice indexed by partition, because nearly all
// partitions are committed and 24 bytes in a slice cost a third of a map entry. A partition number far beyond the others goes to a sorted
// list instead, so that one malformed request cannot allocate gigabytes.
type Offsets struct {
	Topic  *Topic
	ID     TopicID
	dense  []Offset
	sparse []sparseOffset // sorted; its partitions are at least len(dense)
	extras []extra
	free   []int32 // extras that are not in use
	count  int
}

// Offset is one committed offset. The zero value means none.
type Offset struct {
	Offset     int64
	CommitTime int64 // Unix milliseconds
	Epoch      int32
	slot       int32 // absent, plain, or the index of an extra plus firstExtra
}

const (
	absent     int32 = iota
	plain            // no metadata, no advance, and no expiry of its own
	firstExtra       // this and higher values index an extra
)

type sparseOffset struct {
	partition int32
	Offset
}

// extra holds the fields that few offsets have.
type extra struct {
	metadata string
	expire   int64
	advance  *Advance // nil: the offset is a client's
}

// slack is how many partitions beyond those in use a dense slice may span.
const slack = 16

// TopicIndex returns where in the image the offsets of this topic and id are, or would be.
func (im *Group) TopicIndex(name string, id TopicID) (int, bool) {
	low, high := 0, len(im.Topics)
	for low < high {
		mid := int(uint(low+high) >> 1)
		switch c := compareTopics(im.Topics[mid], name, id); {
		case c == 0:
			return mid, true
		case c < 0:
			low = mid + 1
		default:
			high = mid
		}
	}
	return low, false
}

func compareTopics(o *Offsets, name string, id TopicID) int {
	if c := strings.Compare(o.Topic.Name, name); c != 0 {
		return c
	}
	if o.ID == id {
		return 0
	}
	return slices.Compare(o.ID[:], id[:])
}

// OffsetsNamed returns the range of the offsets of a topic under all its ids; the zero id comes first.
func (im *Group) OffsetsNamed(name string) []*Offsets {
	low, _ := im.TopicIndex(name, TopicID{})
	high := low
	for high < len(im.Topics) && im.Topics[high].Topic.Name == name {
		high++
	}
	return im.Topics[low:high]
}

// at returns the entry of a partition, or nil if nothing was ever committed there.
func (o *Offsets) at(partition int32) *Offset {
	if partition < 0 {
		return nil
	}
	if int(partition) < len(o.dense) {
		return &o.dense[partition]
	}
	if i, ok := o.findSparse(partition); ok {
		return &o.sparse[i].Offset
	}
	return nil
}

// Get returns a committed offset.
func (o *Offsets) Get(partition int32) (Offset, bool) {
	if p := o.at(partition); p != nil && p.slot != absent {
		return *p, true
	}
	return Offset{}, false
}

func (o *Offsets) findSparse(partition int32) (int, bool) {
	return slices.BinarySearchFunc(o.sparse, partition, func(s sparseOffset, p int32) int { return cmp.Compare(s.partition, p) })
}

// grow extends the dense slice to a length, unless it would be too sparse for its present and coming offsets.
func (o *Offsets) grow(to, coming int) {
	if to <= len(o.dense) || to > 2*(o.count+coming)+slack {
		return
	}
	size := max(to, len(o.dense)+len(o.dense)/4)
	if partitions := int(o.Topic.Partitions); o.Topic.Known && partitions >= to {
		size = min(size, partitions)
	}
	dense := make([]Offset, size)
	copy(dense, o.dense)
	moved := 0
	for moved < len(o.sparse) && int(o.sparse[moved].partition) < size {
		dense[o.sparse[moved].partition] = o.sparse[moved].Offset
		moved++
	}
	o.dense, o.sparse = dense, slices.Delete(o.sparse, 0, moved)
	if len(o.sparse) == 0 {
		o.sparse = nil
	}
}

// put stores an offset and reports whether the partition had none.
func (o *Offsets) put(p *OffsetPartition, commitTime, expire int64) bool {
	place := o.at(p.Partition)
	if place == nil {
		i, _ := o.findSparse(p.Partition)
		o.sparse = slices.Insert(o.sparse, i, sparseOffset{partition: p.Partition})
		place = &o.sparse[i].Offset
	}
	added := place.slot == absent
	if added {
		o.count++
		place.slot = plain
	}
	place.Offset = p.Offset
	place.CommitTime = commitTime
	place.Epoch = p.LeaderEpoch
	if place.slot != plain || p.Metadata != "" || expire >= 0 {
		o.setExtra(place, p.Metadata, expire)
	}
	return added
}

// setExtra stores metadata and expiry, and drops the advance; the string is copied, unless it is unchanged.
func (o *Offsets) setExtra(place *Offset, metadata string, expire int64) {
	if metadata == "" && expire < 0 {
		o.dropExtra(place)
		place.slot = plain
		return
	}
	e := o.extraOf(place)
	e.expire = expire
	e.advance = nil
	if e.metadata != metadata {
		e.metadata = strings.Clone(metadata)
	}
}

// extraOf returns the extra of an offset, and creates it if it is missing.
func (o *Offsets) extraOf(place *Offset) *extra {
	if place.slot < firstExtra {
		if n := len(o.free); n > 0 {
			place.slot, o.free = o.free[n-1]+firstExtra, o.free[:n-1]
		} else {
			place.slot = int32(len(o.extras)) + firstExtra
			o.extras = append(o.extras, extra{})
		}
		o.extras[place.slot-firstExtra].expire = -1
	}
	return &o.extras[place.slot-firstExtra]
}

func (o *Offsets) dropExtra(place *Offset) {
	if place.slot >= firstExtra {
		o.extras[place.slot-firstExtra] = extra{}
		o.free = append(o.free, place.slot-firstExtra)
	}
}

// Extra returns the metadata and the expiry of an offset; -1: none.
func (o *Offsets) Extra(p Offset) (metadata string, expire int64) {
	if p.slot < firstExtra {
		return "", -1
	}
	e := &o.extras[p.slot-firstExtra]
	return e.metadata, e.expire
}

// remove deletes an offset and reports whether there was one.
func (o *Offsets) remove(partition int32) bool {
	place := o.at(partition)
	if place == nil || place.slot == absent {
		return false
	}
	o.dropExtra(place)
	*place = Offset{}
	o.count--
	if int(partition) >= len(o.dense) {
		i, _ := o.findSparse(partition)
		o.sparse = slices.Delete(o.sparse, i, i+1)
	}
	return true
}

// Each calls f for all offsets, by partition.
func (o *Offsets) Each(f func(partition int32, p Offset)) {
	for i := range o.dense {
		if o.dense[i].slot != absent {
			f(int32(i), o.dense[i])
		}
	}
	for i := range o.sparse {
		f(o.sparse[i].partition, o.sparse[i].Offset)
	}
}
