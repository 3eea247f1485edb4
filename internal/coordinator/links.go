package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// ErrNotStored is the error of [Loop.Replicate] for a record that another change of its group, or an election, has overtaken.
var ErrNotStored = errors.New("the record was stale or not replicated")

// Cursor marks the changes that [Loop.Changed] has reported. The zero value, like one of an earlier term, selects all groups.
type Cursor struct {
	term, since uint64
	at          time.Time
}

// Changes is the result of [Loop.Changed].
type Changes struct {
	Groups []Change // a name may repeat
	// All says that the cursor has selected all groups. Those without members or a deletion are then in Resting, with the latest commit first.
	All     bool
	Resting []string
}

// Change is a group that has changed or was deleted.
type Change struct {
	Group   string
	At      time.Time // of its oldest commit since the cursor, or else of the cursor
	Running bool      // it has members, or the mirror has written it before
}

// Changed lists the changes since the cursor, and advances it. It omits groups that are not mirrored, exist and have a link without a
// deletion. The error is [ErrNotLeading] or [ErrClosed].
func (l *Loop) Changed(c *Cursor, mirrored func(group string) bool) (changes Changes, err error) {
	var committed map[string]int64
	err = l.whileLeading(context.Background(), func(st *image.State) {
		now := l.cfg.Clock.Now()
		if c.term != l.core.term || c.since == 0 {
			*c = Cursor{term: l.core.term, at: now}
		}
		changes.All = c.since == 0
		names, next := st.Changed(c.since)
		names = slices.DeleteFunc(names, func(name string) bool {
			link := st.Link(name)
			return link != nil && !link.Deleted && st.Group(name) != nil && !mirrored(name)
		})
		if changes.All {
			names, committed = splitResting(st, names)
		}
		for _, name := range names {
			s := standingOf(st, name)
			running := s.HasMembers || s.Link != nil && s.Link.Terms.RetainedSince != 0
			changes.Groups = append(changes.Groups, Change{Group: name, At: firstCommitBetween(st.Group(name), c.at, now), Running: running})
		}
		c.since, c.at = next, now
	})
	changes.Resting = slices.SortedFunc(maps.Keys(committed), func(a, b string) int { return cmp.Compare(committed[b], committed[a]) })
	return changes, err
}

// firstCommitBetween returns the time of a group's oldest offset in a period, or from if it has none. im may be nil.
func firstCommitBetween(im *image.Group, from, to time.Time) time.Time {
	if im == nil {
		return from
	}
	low, none := from.UnixMilli(), to.UnixMilli()+1
	first := none
	for _, t := range im.Topics {
		t.Each(func(_ int32, o image.Offset) {
			if o.CommitTime >= low {
				first = min(first, o.CommitTime)
			}
		})
	}
	if first == none {
		return from
	}
	return from.Add(time.Duration(first-low) * time.Millisecond) // it keeps the monotonic clock
}

// splitResting takes the groups without members or a deletion out of names, and returns the times of their last commits.
func splitResting(st *image.State, names []string) (others []string, committed map[string]int64) {
	committed = make(map[string]int64)
	for _, name := range names {
		if s := standingOf(st, name); s.HasMembers || s.Link != nil && s.Link.Deleted {
			others = append(others, name)
		} else {
			committed[name] = lastCommit(st.Group(name))
		}
	}
	return others, committed
}

// Standing is the part of a group that decides whether Kafka's group of the same name has to be read.
type Standing struct {
	Name               string
	Exists, HasMembers bool
	Link               *image.Link // as in [LinkedGroup]
}

// Known reports whether the daemon has the group, or remembers that it had.
func (s Standing) Known() bool { return s.Exists || s.Link != nil }

func standingOf(st *image.State, name string) Standing {
	im := st.Group(name)
	return Standing{Name: name, Exists: im != nil, HasMembers: im != nil && len(im.Members) > 0, Link: st.Link(name)}
}

// Standings returns groups in the order of names. The error is [ErrNotLeading] or [ErrClosed].
func (l *Loop) Standings(names []string) (groups []Standing, err error) {
	err = l.whileLeading(context.Background(), func(st *image.State) {
		for _, name := range names {
			groups = append(groups, standingOf(st, name))
		}
	})
	return groups, err
}

// Select lists the known groups that keep accepts, by name. keep runs on the loop. The errors are those of [Loop.Standings].
func (l *Loop) Select(keep func(Standing) bool) (names []string, err error) {
	err = l.whileLeading(context.Background(), func(st *image.State) {
		names, _ = st.Changed(0)
		names = slices.DeleteFunc(names, func(name string) bool { return !keep(standingOf(st, name)) })
	})
	slices.Sort(names)
	return slices.Compact(names), err
}

// SeeTopics adds topics that have been looked up to the image, ahead of a record with their offsets.
func (l *Loop) SeeTopics(topics []image.OffsetTopic) {
	for _, t := range topics {
		if known, ok := l.cfg.Topics.ByName(t.Name); ok {
			loopGroups{l}.TopicSeen(known)
		}
	}
}

// TopicReplaced is [resolver.ImageTopics.Replaced]. It does not block.
func (l *Loop) TopicReplaced(name string) bool { return l.core.topics.Replaced(name) }

// LinkedGroup is a group's offsets and its link, at one moment.
type LinkedGroup struct {
	Name       string
	Exists     bool
	HasMembers bool
	HasParks   bool
	LastCommit int64                // Unix milliseconds; 0: the group has no offsets
	Offsets    []event.FetchedTopic // as a plain consumer gets them: of a range group the low watermarks
	Outdated   *image.OffsetDelete  // expires the offsets under names that the members have left for others of the same topics; nil: none
	Link       *image.Link          // nil: none; the link is shared and must not be changed
}

// Linked returns groups in the order of names, after verifying leadership.
func (l *Loop) Linked(ctx context.Context, names []string) ([]LinkedGroup, error) {
	groups, requested := make([]LinkedGroup, len(names)), make([]event.FetchGroup, len(names))
	for i, name := range names {
		requested[i] = event.FetchGroup{Group: name, MemberEpoch: -1, All: true}
	}
	viewed := make([][]topicNames, len(names))
	code, err := l.query(ctx, func(id event.ReqID) event.Event { return event.Fetch{Req: id, Groups: requested} }, func(res event.Result) image.Code {
		st := l.core.m.Image()
		for i, g := range res.(event.FetchResult).Groups {
			im := st.Group(g.Group)
			groups[i] = LinkedGroup{Name: g.Group, Exists: im != nil, LastCommit: lastCommit(im), Offsets: g.Topics, Link: st.Link(g.Group)}
			groups[i].HasParks = im.HasParks()
			groups[i].HasMembers = im != nil && len(im.Members) > 0
			viewed[i] = l.storedNames(st, g.Group)
		}
		return resultCode(res)
	})
	if err == nil && code != image.None {
		err = ErrNotLeading
	}
	if err != nil {
		return nil, err
	}
	for i := range groups {
		groups[i].followNames(viewed[i])
	}
	return groups, nil
}

func (g *LinkedGroup) followNames(viewed []topicNames) {
	expiry := image.OffsetDelete{Group: g.Name, Expired: true}
	for _, all := range viewed {
		g.Offsets = MergeOffsets(g.Offsets, all.current())
		all.outdated(&expiry)
	}
	if expiry.Topics != nil {
		g.Outdated = &expiry
	}
}

func lastCommit(im *image.Group) (newest int64) {
	if im == nil {
		return 0
	}
	for _, t := range im.Topics {
		t.Each(func(_ int32, o image.Offset) { newest = max(newest, o.CommitTime) })
	}
	return newest
}

// Propose is [Loop.Replicate] without a wait for the result. The record precedes those of later requests.
func (l *Loop) Propose(record image.Record) {
	q := &internalRequest{
		event: func(id event.ReqID) event.Event { return event.Replicate{Req: id, Records: []image.Record{record}} },
		read:  resultCode,
		done:  make(chan struct{}),
	}
	l.push(input{req: &Request{Request: q, Key: internalKey, To: q}})
}

// Replicate proposes the records of an [event.Replicate] and returns an error, or nil, for each. After an error the record was stale,
// or may still be applied.
func (l *Loop) Replicate(ctx context.Context, records []image.Record) []error {
	if len(records) == 0 {
		return nil
	}
	codes, errs := make([]image.Code, len(records)), make([]error, len(records))
	code, err := l.query(ctx, func(id event.ReqID) event.Event { return event.Replicate{Req: id, Records: records} }, func(res event.Result) image.Code {
		r := res.(*event.CommitResult)
		copy(codes, r.Partitions)
		return r.Code
	})
	if err == nil && code != image.None {
		err = ErrNotLeading
	}
	for i := range errs {
		errs[i] = err
		if err == nil && codes[i] != image.None {
			errs[i] = fmt.Errorf("%w: %s", ErrNotStored, codes[i])
		}
	}
	return errs
}
