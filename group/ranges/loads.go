package ranges

import (
	"maps"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
	"github.com/coordinatord/coordinatord/internal/balance"
)

// The work in a partition is measured in steps of rising cost. Without commits it costs nothing. With commits, the log end is compared with
// them. Only an uneven backlog makes the group a range group, and has the partition searched and sampled.

const (
	// activeFor is how long after a change of its committed offset a partition's log end is followed.
	activeFor = 20 * time.Second
	// unevenFor is how long a group stays ready to split after an uneven backlog.
	unevenFor = time.Minute
)

func (k partKey) load() kind.LoadKey {
	return kind.LoadKey{Topic: k.topic, ID: k.id, Partition: k.partition}
}

func (g *Group) loadOf(key partKey) *balance.Log { return g.Loads.Of(key.load()) }

// followsEnd reports whether the group is at work on a partition, so that its log end is needed.
func followsEnd(g *kind.Group, key partKey) bool {
	at, ok := progressOf(g.Image, key)
	return ok && g.Loads.Of(key.load()).Active(g.Now, at.Offset, activeFor)
}

// forgetLoads drops the logs of deleted topics.
func forgetLoads(g *kind.Group) {
	maps.DeleteFunc(g.Loads.Logs, func(key kind.LoadKey, _ *balance.Log) bool {
		t := g.Durable.Topic(key.Topic)
		return !t.Exists() || t.ID != key.ID
	})
}

// ListLogEnds adds the lookups of a classic or consumer group with lanes switched on to the effects.
func ListLogEnds(g *kind.Group) {
	if g.Config.SplitByCounts || g.Now-g.Loads.ListedAt < laneInterval/2 {
		return
	}
	g.Loads.ListedAt = g.Now
	forgetLoads(g)
	for _, offsets := range g.Image.Topics {
		t := g.Durable.Topic(offsets.Topic.Name)
		offsets.Each(func(partition int32, _ image.Offset) {
			if t.Exists() && partition < t.Partitions && followsEnd(g, partKey{t.Name, t.ID, partition}) {
				of := event.GroupPartition{Group: g.Name, Topic: t.Name, ID: t.ID, Partition: partition}
				b := event.Backlog{GroupPartition: of, AskedAt: g.Now, EndOnly: true}
				b.WantsIsolation = g.Loads.Of(partKey{t.Name, t.ID, partition}.load()).Deep()
				g.Effects.Lanes.Backlogs = append(g.Effects.Lanes.Backlogs, b)
			}
		})
	}
}

// NoteLoads takes the results of lookups for a group of any kind, and reports whether any of them shows a backlog.
func NoteLoads(g *kind.Group, results []event.Backlog) (behind bool) {
	for i := range results {
		b := &results[i]
		at, ok := progressOf(g.Image, partKey{b.Topic, b.ID, b.Partition})
		if b.Code != image.None || !ok {
			continue
		}
		l := g.Loads.Of(partKey{b.Topic, b.ID, b.Partition}.load())
		l.Note(g.Now, b.Limit, max(at.Offset, b.Start))
		if b.Profile != nil {
			l.Profile = b.Profile
		}
		behind = behind || l.Behind()
	}
	if behind && !g.Config.SplitByCounts && g.Loads.UnevenUntil < g.Now+unevenFor/2 && isUneven(g) {
		g.Loads.UnevenUntil = g.Now + unevenFor
	}
	return behind
}

// isUneven reports whether a subscribed partition has less than half the lag of one with a backlog.
func isUneven(g *kind.Group) bool {
	var lags []int64
	most, whole := int64(0), g.Image.WholeTopics()
	for _, name := range whole.Topics() {
		t := g.Durable.Topic(name)
		for n := int32(0); t.Exists() && n < t.Partitions; n++ {
			l := g.Loads.Of(partKey{name, t.ID, n}.load())
			lags = append(lags, l.Lag())
			if l.Behind() {
				most = max(most, l.Lag())
			}
		}
	}
	return most > 0 && 2*slices.Min(lags) < most
}

// isHot reports whether any of some partitions is divided by its work, or has a backlog for which it may be.
func (g *Group) isHot(c *class, keys ...partKey) bool {
	return c.owners > 1 && !g.Config.SplitByCounts && g.lanes.mode.Enabled() && slices.ContainsFunc(keys, func(key partKey) bool {
		l := g.loadOf(key)
		return l.Hot() || l.Behind() && g.Now < g.Loads.UnevenUntil
	})
}

// askForProfile has a partition sampled while any piece of it is late.
func (g *Group) askForProfile(b *event.Backlog, pi *image.PartitionImage) {
	key := keyOf(pi)
	b.WantsProfile = g.loadOf(key).Behind()
	for _, r := range b.Ranges {
		delay, known := g.lateness(key, r.Range)
		b.WantsProfile = b.WantsProfile || known && delay > onTime && !pi.IsParked(r.Range)
	}
	b.WantsProfile = followsEnd(g.Group, key) && b.WantsProfile
	b.ProfileFrom = pi.UnparkedFrontier().LowWatermark().Offset
}
