package loads

import (
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/balance"
	"github.com/coordinatord/coordinatord/keyrange"
)

const (
	// activeFor is how long after a change of its committed offset a partition's log end is followed.
	activeFor = 20 * time.Second
	// unevenFor is how long a group stays ready to split after an uneven backlog.
	unevenFor = time.Minute
	// singles is the number of responses with one record that begin a paced connection.
	singles = 2
)

// Of returns the measurements of a partition, and creates them if needed.
func Of(g *kind.Group, key layout.Key) *balance.Log { return g.Loads.Of(kind.LoadKey(key)) }

// FollowsEnd reports whether the group is at work on a partition, so that its log end is needed.
func FollowsEnd(g *kind.Group, key layout.Key) bool {
	at, ok := progressOf(g.Image, key)
	return ok && Of(g, key).Active(g.Leader.Now, at.Offset, activeFor)
}

// Grain returns how evenly the present lag of a partition is worth dividing.
func Grain(g *kind.Group, key layout.Key, log layout.Log) lane.Grain {
	FollowsEnd(g, key) // the last commit may be newer than the last lookup
	at, _ := progressOf(g.Image, key)
	if done := at.Offset - log.Start; 0 < done && done <= singles { // the owner may pay for each batch, and then would for each lane
		return lane.Coarse
	}
	return Of(g, key).Grain(log.End - max(at.Offset, log.Start))
}

// ForgetDeleted drops the logs of deleted topics.
func ForgetDeleted(g *kind.Group) {
	maps.DeleteFunc(g.Loads.Logs, func(key kind.LoadKey, _ *balance.Log) bool {
		t := g.Leader.Durable.Topic(key.Topic)
		return !t.Exists() || t.ID != key.ID
	})
}

// ListLogEnds adds the lookups of a classic or consumer group with lanes switched on to the effects.
func ListLogEnds(g *kind.Group) {
	if g.SplitsByCounts() || g.Leader.Now-g.Loads.ListedAt < layout.LookupInterval/2 {
		return
	}
	g.Loads.ListedAt = g.Leader.Now
	ForgetDeleted(g)
	for _, offsets := range g.Image.Topics {
		t := g.Leader.Durable.Topic(offsets.Topic.Name)
		offsets.Each(func(partition int32, _ image.Offset) {
			if t.Exists() && partition < t.Partitions && FollowsEnd(g, layout.NewKey(t.Name, t.ID, partition)) {
				of := event.GroupPartition{Group: g.Name, Topic: t.Name, ID: t.ID, Partition: partition}
				b := event.Backlog{GroupPartition: of, AskedAt: g.Leader.Now, EndOnly: true}
				b.WantsIsolation = Of(g, layout.NewKey(t.Name, t.ID, partition)).Deep()
				g.Leader.Effects.Lanes.Backlogs = append(g.Leader.Effects.Lanes.Backlogs, b)
			}
		})
	}
}

// Note takes the results of lookups for a group of any kind, and reports whether any of them shows a backlog.
func Note(g *kind.Group, results []event.Backlog) (behind bool) {
	for i := range results {
		b := &results[i]
		at, ok := progressOf(g.Image, layout.NewKey(b.Topic, b.ID, b.Partition))
		if b.Code != image.None || !ok {
			continue
		}
		l := Of(g, layout.NewKey(b.Topic, b.ID, b.Partition))
		l.Note(g.Leader.Now, b.Limit, max(at.Offset, b.Start))
		if b.Profile != nil {
			l.Profile = b.Profile
		}
		behind = behind || l.Behind()
	}
	if g.SplitsByCounts() {
		g.Loads.UnevenUntil = 0
	} else if behind && !g.AtRate() && g.Loads.UnevenUntil < g.Leader.Now+unevenFor/2 && isUneven(g) {
		g.Loads.UnevenUntil = g.Leader.Now + unevenFor
	}
	return behind
}

// isUneven reports whether a subscribed partition has less than half the lag of one with a backlog.
func isUneven(g *kind.Group) bool {
	var lags []int64
	most, whole := int64(0), g.Image.WholeTopics()
	for _, name := range whole.Topics() {
		t := g.Leader.Durable.Topic(name)
		for n := int32(0); t.Exists() && n < t.Partitions; n++ {
			l := Of(g, layout.NewKey(name, t.ID, n))
			lags = append(lags, l.Lag())
			if l.Behind() {
				most = max(most, l.Lag())
			}
		}
	}
	return most > 0 && 2*slices.Min(lags) < most
}

// progressOf returns the committed offset of a partition of a group of any kind, without its parked slots.
func progressOf(im *image.Group, key layout.Key) (keyrange.Position, bool) {
	at, ok := im.Committed(key.Topic, key.ID, key.Partition)
	if ok && im.IsRange() {
		if pi := im.Ranges.Partition(key.Topic, key.ID, key.Partition); pi.HasParks() {
			at = pi.UnparkedFrontier().LowWatermark()
		}
	}
	return at, ok
}

// AddProgress adds one partition of a range group to a piece, by its committed offset. committedAt is the time of its owner's last commit.
func AddProgress(g *kind.Group, p *balance.Piece, key layout.Key, committedAt time.Duration) {
	log, pi := Of(g, key), g.Image.Ranges.Partition(key.Topic, key.ID, key.Partition)
	if _, committed := g.Image.Committed(key.Topic, key.ID, key.Partition); pi == nil || !committed {
		p.Next = append(p.Next, log.End())
		return
	}
	low, _ := pi.Frontier.Low(p.Range)
	p.Next = append(p.Next, log.Next(low.Offset))
	p.Delay = max(p.Delay, log.Delay(committedAt, low.Offset))
	p.ManyKeys = true
}

// NoticeDivision logs a decision of a balancer. memberID is that of the decision's worker.
func NoticeDivision(g *kind.Group, d *balance.Decision, memberID string) {
	n := event.Notice{Kind: event.WorkDivided, Group: g.Name, Generation: g.Generation, Member: memberID}
	switch d.Cause {
	case balance.Backlog:
		n.Reason = "it is behind, and is spared about " + strconv.Itoa(int(d.Gain.Seconds())) + " s of work"
	case balance.SlowKey:
		n.Kind, n.Reason = event.LanesHalved, "it has a slow key, and keeps a part of the lanes that may have it"
	case balance.Isolated:
		n.Kind, n.Reason = event.LanesHalved, "it keeps only the lane of a slow key, which cannot be halved further"
	case balance.Idle:
		n.Reason = "it has hardly any records, and gets a share again"
	case balance.Changed, balance.Futile: // their callers log them, or nothing
	}
	g.Leader.Notice(n)
}
