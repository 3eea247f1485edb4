package group

import (
	"maps"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// Each lane is committed after its own last record, and a running group advances it a moment later. Members that leave before that, as a
// batch job does, leave lanes at different offsets with no unprocessed record between them. An export or a return would take that for a backlog.

const (
	// levelPatience is how long the lookups for a stopped group are repeated.
	levelPatience = time.Minute
	// levelTime is how long they take if Kafka responds.
	levelTime = 10 * time.Second
)

// leveller levels such lanes, during one term of leadership.
type leveller struct {
	leader *kind.LeaderState
	lanes  *kind.LaneState
	groups map[string]*stop
}

// stop is the state of a group that has stopped on lanes, or may.
type stop struct {
	until   time.Duration
	decided map[event.GroupPartition]bool
}

// watch takes a group that runs, or that a new leader has found. im may be nil.
func (l *leveller) watch(im *image.Group) {
	if im.SplitPartitions() != nil {
		l.groups[im.Name] = &stop{until: l.leader.Now + levelPatience}
	}
}

// hasJustStopped reports whether the lookups for a group may still be on their way.
func (l *leveller) hasJustStopped(group string) bool {
	s := l.groups[group]
	return s != nil && l.leader.Now < s.until-levelPatience+levelTime
}

// list adds the lookups that are due to the effects.
func (l *leveller) list() {
	for _, name := range slices.Sorted(maps.Keys(l.groups)) {
		im, s := l.leader.Durable.Group(name), l.groups[name]
		switch {
		case im == nil || l.leader.Now > s.until:
			delete(l.groups, name)
		case len(im.Staged) > 0:
			l.watch(im)
		case len(im.Members) == 0 && l.mayChange(name):
			l.listPartitions(im, s)
		}
	}
}

// mayChange reports whether a group's offsets may rise. Once Kafka has got the final ones, higher ones would pass for commits that it lacks.
func (l *leveller) mayChange(group string) bool {
	home, link := l.leader.Durable.Home(group), l.leader.Durable.Link(group)
	release := l.lanes.Releases[group]
	return (home == nil || !home.Phase.AtKafka()) &&
		(link == nil || link.Terms.Claim != image.ClaimNone) && (release == nil || !release.Closed)
}

func (l *leveller) listPartitions(im *image.Group, s *stop) {
	for _, pi := range im.SplitPartitions() {
		key := event.GroupPartition{Group: im.Name, Topic: pi.Topic, ID: pi.ID, Partition: pi.Partition}
		r := im.LevelRecord(pi)
		if r == nil || s.decided[key] {
			continue
		}
		b := event.Backlog{GroupPartition: key, AskedAt: l.leader.Now}
		for i, lane := range slices.Collect(pi.Cut()) {
			b.Ranges = append(b.Ranges, event.RangeBacklog{Range: lane, From: r.From[i]})
		}
		l.leader.Effects.Lanes.Backlogs = append(l.leader.Effects.Lanes.Backlogs, b)
	}
}

// take takes the result of any lookup.
func (l *leveller) take(b *event.Backlog) {
	im, s := l.leader.Durable.Group(b.Group), l.groups[b.Group]
	if s == nil || im == nil || im.Ranges == nil || b.Code != image.None || s.decided[b.GroupPartition] || !l.mayChange(b.Group) {
		return
	}
	pi := im.Ranges.Partition(b.Topic, b.ID, b.Partition)
	r := im.LevelRecord(pi)
	if r == nil || !answers(b, pi, r) {
		return
	}
	if s.decided == nil {
		s.decided = make(map[event.GroupPartition]bool)
	}
	s.decided[b.GroupPartition] = true
	if l.isLevel(b, pi, r.To) {
		l.leader.Propose(r, &kind.Waiter{Committed: func(image.Outcome) {}, Failed: func(image.Code) { clear(s.decided) }})
	}
}

// answers reports whether a lookup has searched each of the present lanes up to a record, or to the foremost lane.
func answers(b *event.Backlog, pi *image.PartitionImage, r *image.LaneLevel) bool {
	cut := slices.Collect(pi.Cut())
	if len(cut) != len(b.Ranges) {
		return false
	}
	for i := range b.Ranges {
		if found := &b.Ranges[i]; found.Range != cut[i] || found.From != r.From[i] || !found.Pending && found.Next.Offset < r.To {
			return false
		}
	}
	return true
}

// isLevel reports whether all lanes may rise to an offset. A log that may have been truncated, or has lost records of a lane, is left to the
// next members, for whom that is checked and reported.
func (l *leveller) isLevel(b *event.Backlog, pi *image.PartitionImage, to int64) bool {
	precondition := l.leader.Durable.LaneTrust(b.Group)
	if b.End.LeaderEpoch != pi.Lanes.Verified.LeaderEpoch || b.End.Offset < to || len(precondition.Undos) > 0 || precondition.ResumesAfter {
		return false
	}
	// A client that commits its last processed record would skip one at its new offset. It never commits the log end.
	resumesAt := to == b.End.Offset || pi.Lanes.Transactional
	return !slices.ContainsFunc(b.Ranges, func(r event.RangeBacklog) bool {
		return r.From < to && (r.From < b.Start || r.Next.Offset < to || r.Next.Offset == to && !resumesAt)
	})
}
