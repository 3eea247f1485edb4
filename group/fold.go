package group

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/group/internal/kind"
)

// A running range group follows the log start itself. When it has stopped, or become a group of another kind, its slots stay at different
// offsets while retention goes on. A fetch of its offsets therefore looks up the log starts first; see [image.PartitionImage.Fold]. The
// export, the mirror and a return to Kafka all read offsets by such a fetch.

// logStartTimeout is how long a fetch, and the requests after it on its connection, wait for Kafka.
const logStartTimeout = 2 * time.Second

// folder holds the fetches that wait for log start offsets, during one term of leadership.
type folder struct {
	reign   *kind.Reign
	answer  func(*event.Fetch)
	waiting []*waitingFetch
	starts  map[logName]logStart // the last results, which stand in when a lookup fails
}

type waitingFetch struct {
	fetch   event.Fetch
	missing map[event.Ask]bool
	timer   kind.Deadline
}

type logName struct {
	topic     string
	partition int32
}

type logStart struct {
	id     image.TopicID
	offset int64
}

// hasLeftFrontiers reports whether a group, which may be nil, has frontiers that no range group maintains.
func hasLeftFrontiers(im *image.Group) bool { return len(rangePartitions(im)) > 0 && !im.IsRange() }

// await reports whether a fetch needs lookups, after which it is answered.
func (f *folder) await(fetch *event.Fetch) bool {
	missing := f.lookUp(fetch.Groups)
	if len(missing) == 0 {
		return false
	}
	w := &waitingFetch{fetch: *fetch, missing: missing}
	w.timer.Action = func() { f.answer(f.release(w)) }
	f.reign.Timers.Arm(&w.timer, f.reign.Now+logStartTimeout)
	f.reign.Parked++
	f.waiting = append(f.waiting, w)
	return true
}

// lookUp asks for the log starts of the uneven partitions that a fetch names, and returns those lookups.
func (f *folder) lookUp(groups []event.FetchGroup) (asked map[event.Ask]bool) {
	for i := range groups {
		im := f.reign.Durable.Group(groups[i].Group)
		if !hasLeftFrontiers(im) {
			continue
		}
		if asked == nil {
			asked = make(map[event.Ask]bool)
		}
		for _, pi := range im.Ranges.Partitions {
			ask := event.Ask{Group: im.Name, Topic: pi.Topic, ID: pi.ID, Partition: pi.Partition, At: event.AskEarliest}
			if !asked[ask] && pi.Spread() > 0 && namesPartition(&groups[i], pi) {
				asked[ask] = true
				f.reign.Effects.Asks = append(f.reign.Effects.Asks, ask)
			}
		}
	}
	return asked
}

func namesPartition(g *event.FetchGroup, pi *image.PartitionImage) bool {
	return g.All || slices.ContainsFunc(g.Topics, func(t image.PartitionSet) bool {
		return t.Topic == pi.Topic && slices.Contains(t.Partitions, pi.Partition)
	})
}

// release ends the wait of a fetch, which the caller answers.
func (f *folder) release(w *waitingFetch) *event.Fetch {
	f.reign.Timers.Disarm(&w.timer)
	f.reign.Parked--
	f.waiting = slices.DeleteFunc(f.waiting, func(other *waitingFetch) bool { return other == w })
	return &w.fetch
}

// listed takes the results of any lookups, and answers the fetches that have all of theirs.
func (f *folder) listed(answers []event.ListedOffset) {
	for i := range answers {
		f.remember(&answers[i])
	}
	for _, w := range slices.Clone(f.waiting) {
		for i := range answers {
			delete(w.missing, answers[i].Ask)
		}
		if len(w.missing) == 0 {
			f.answer(f.release(w))
		}
	}
}

func (f *folder) remember(a *event.ListedOffset) {
	name := logName{a.Topic, a.Partition}
	_, known := f.starts[name]
	switch {
	case a.At != event.AskEarliest:
	case a.Code == image.None:
		f.starts[name] = logStart{a.ID, a.Offset}
	case !known && (a.Code == image.TopicAuthorizationFailed || a.Code == image.UnknownTopicID): // no retry would help
		f.starts[name] = logStart{id: a.ID}
	}
}

// fold raises the fetched offsets of a group, which may be nil. It reports whether it knew all the log starts that matter.
func (f *folder) fold(im *image.Group, topics []event.FetchedTopic) (known bool) {
	if !hasLeftFrontiers(im) {
		return true
	}
	known = true
	for _, t := range topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			pi := im.Ranges.Partition(t.Topic, t.ID, p.Partition)
			if pi == nil || p.Offset < 0 || pi.Spread() == 0 {
				continue
			}
			start, ok := f.starts[logName{t.Topic, p.Partition}]
			if !ok || start.id != pi.ID {
				known = false
			} else if at := pi.Fold(start.offset); at.Offset > p.Offset {
				*p = event.FetchedPartition{Partition: p.Partition, Offset: at.Offset, LeaderEpoch: at.LeaderEpoch}
			}
		}
	}
	return known
}

// resign refuses the fetches that wait.
func (f *folder) resign() {
	for _, w := range f.waiting {
		r := event.FetchResult{Groups: make([]event.FetchedGroup, len(w.fetch.Groups))}
		for i := range r.Groups {
			r.Groups[i] = event.FetchedGroup{Group: w.fetch.Groups[i].Group, Code: image.NotCoordinator}
		}
		f.reign.Reply(w.fetch.Req, r)
	}
	f.waiting = nil
	clear(f.starts)
}
