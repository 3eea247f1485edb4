package layout

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane/probe"
)

// Key names a partition.
type Key struct {
	Topic     string
	ID        image.TopicID
	Partition int32
}

// NewKey returns the key of a partition. id is zero if Kafka has no topic ids.
func NewKey(topic string, id image.TopicID, partition int32) Key { return Key{topic, id, partition} }

// KeyOf returns the key of a partition's image.
func KeyOf(p *image.PartitionImage) Key { return NewKey(p.Topic, p.ID, p.Partition) }

// String formats a partition as topic-number.
func (k Key) String() string { return k.Topic + "-" + strconv.Itoa(int(k.Partition)) }

// Subject returns the partition as the subject of a notice.
func (k Key) Subject() event.Subject { return event.AboutPartition(k.Topic, k.Partition) }

// SortedKeys lists the partitions of a map in their order.
func SortedKeys[V any](of map[Key]V) []Key {
	keys := make([]Key, 0, len(of))
	for k := range of { // the order is not seen
		keys = append(keys, k)
	}
	slices.SortFunc(keys, func(a, b Key) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), slices.Compare(a.ID[:], b.ID[:]), cmp.Compare(a.Partition, b.Partition))
	})
	return keys
}

// ProbeLog returns the key in the terms of package probe.
func (k Key) ProbeLog() probe.Log { return probe.Log{Topic: k.Topic, ID: k.ID, Partition: k.Partition} }

// KeyOfProbe is the inverse of [Key.ProbeLog].
func KeyOfProbe(l probe.Log) Key { return Key{l.Topic, l.ID, l.Partition} }
