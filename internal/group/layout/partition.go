package layout

import (
	"cmp"
	"iter"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/keyrange"
)

// ChangeOf is a change of a range.
func ChangeOf(kind image.ChangeKind, key Key, r keyrange.Range, w keyrange.Worker, lease keyrange.Lease) image.RangeChange {
	return image.RangeChange{
		Kind: kind, Topic: key.Topic, ID: key.ID, Partition: key.Partition, Range: r, Worker: w, Lease: lease, Until: -1,
	}
}

// AdvanceOf returns the change that moves a range up to a position, over offsets at which a lookup has found no record of it.
func AdvanceOf(key Key, b *event.RangeBacklog, to keyrange.Position) image.RangeChange {
	ch := ChangeOf(image.ChangeAdvance, key, b.Range, 0, 0)
	ch.Until, ch.Position = b.From, to
	return ch
}

// UnparkedCut is [image.PartitionImage.Cut] without the lanes of parked slots.
func UnparkedCut(pi *image.PartitionImage) iter.Seq[keyrange.Range] {
	return func(yield func(keyrange.Range) bool) {
		for r := range pi.Cut() {
			if !pi.IsParked(r) && !yield(r) {
				return
			}
		}
	}
}

// Around cuts a range into some ascending slots of it and the parts between them.
func Around(r keyrange.Range, parks []image.Park) []keyrange.Range {
	parts := (&image.PartitionImage{Parks: parks}).Unparked(r)
	for _, k := range parks {
		parts = append(parts, k.Range())
	}
	slices.SortFunc(parts, func(a, b keyrange.Range) int { return cmp.Compare(a.Lo, b.Lo) })
	return parts
}

// Outdated reports whether a partition's log cannot be queried: its topic is unknown at present, or was recreated.
func Outdated(g *kind.Group, pi *image.PartitionImage) bool {
	t := g.Leader.Durable.Topic(pi.Topic)
	return !t.Exists() || t.ID != pi.ID
}

// HasAnyCommit reports whether a range group has committed an offset of any partition.
func HasAnyCommit(g *kind.Group) bool {
	return slices.ContainsFunc(g.Image.Ranges.Partitions, func(pi *image.PartitionImage) bool { return !g.Image.Uncommitted(pi) })
}

// HasSplit reports whether a group, which may be nil, has split any partition.
func HasSplit(im *image.Group) bool {
	return im != nil && im.Ranges != nil && slices.ContainsFunc(im.Ranges.Partitions, func(pi *image.PartitionImage) bool { return pi.Lanes != nil })
}

// ReturnsToKafka reports whether a group is about to return to Kafka.
func ReturnsToKafka(g *kind.Group) bool { return g.LaneState.Releases[g.Name] != nil }

// Moment formats a time for a description.
func Moment(unixMilli int64) string { return time.UnixMilli(unixMilli).UTC().Format(time.RFC3339) }

// OneIf returns 1 for true, and 0 for false.
func OneIf(b bool) int {
	if b {
		return 1
	}
	return 0
}
