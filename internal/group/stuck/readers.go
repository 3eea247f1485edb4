package stuck

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane/probe"
	"github.com/coordinatord/coordinatord/internal/lane/progress"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Readers returns the plain members that have a group's lanes and whole partitions. Workers are left out: they process all their ranges
// at once, so that progress in one excuses no other.
func Readers(g *kind.Group) progress.Readers {
	im := g.Image
	if im == nil || len(im.Members) == 0 {
		return nil
	}
	readers := make(progress.Readers)
	if layout.HasSplit(im) {
		addFollowed(readers, g)
	}
	g.Leader.Durable.EachHeld(im, func(member int, topic string, partition, number int32) {
		in := progress.Partition{Topic: topic, Number: partition}
		if number == partition && readers[in] == nil && (!im.IsRange() || im.Ranges.Members[member].Plain) {
			readers[in] = []progress.Reader{{Member: im.Members[member].MemberID, Slots: keyrange.Whole()}}
		}
	})
	return readers
}

// addFollowed adds the readers of a split group, with what their fetches show.
func addFollowed(readers progress.Readers, g *kind.Group) {
	// A client with a full queue rests from all its lanes. One that has paused a lane fetches the others meanwhile.
	const pausedAfter = 30 * time.Second
	positions, leastIdle := positionsOf(g), make(map[string]time.Duration)
	readingOf := func(at probe.Position) event.Reading {
		r, _ := g.Observed.ReadingOf(at.Topic, at.Partition, at.Range)
		return r
	}
	for _, at := range positions {
		if least, seen := leastIdle[at.Owner]; !seen || readingOf(at).Idle < least {
			leastIdle[at.Owner] = readingOf(at).Idle
		}
	}
	for _, at := range positions {
		if r, in := readingOf(at), (progress.Partition{Topic: at.Topic, Number: at.Partition}); r.GrantedAt > 0 {
			balks := r.Rewound || r.Fetched && r.Idle > leastIdle[at.Owner]+pausedAfter
			readers[in] = append(readers[in], progress.Reader{Member: at.Owner, Slots: at.Range, Balks: balks, Overtaken: r.Overtaken})
		}
	}
}
