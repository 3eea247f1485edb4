package group

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
)

// A running range group follows the log start itself. When it has stopped, or become a group of another kind, its slots stay at different
// offsets while retention goes on. A fetch of its offsets therefore looks up the log starts first; see [image.PartitionImage.Fold]. The
// export, the mirror and a return to Kafka all read offsets by such a fetch.

const (
	// logStartTimeout is how long a fetch, and the requests after it on its connection, wait for Kafka.
	logStartTimeout = 2 * time.Second
	// logStartRetry is the pause before a failed lookup is repeated.
	logStartRetry = 250 * time.Millisecond
	// logStartValid is how long a result counts as known. So one that comes too late for a fetch serves its retry.
	logStartValid = 5 * time.Second
)

// folder holds the fetches that wait for log start offsets, during one term of leadership.
type folder struct {
	leader  *kind.LeaderState
	answer  func(*event.Fetch)
	waiting []*waitingFetch
	starts  map[logName]logStart // the last results
}

type waitingFetch struct {
	fetch   event.Fetch
	missing map[event.Ask]bool
	failed  []event.Ask // those of missing that are to be repeated
	until   time.Duration
	timer   kind.Deadline
}

type logName struct {
	topic     string
	partition int32
}

type logStart struct {
	id     image.TopicID
	offset int64
	at     time.Duration
}

// await reports whether a fetch needs lookups, after which it is answered.
func (f *folder) await(fetch *event.Fetch) bool {
	missing := f.lookUp(fetch.Groups)
	if len(missing) == 0 {
		return false
	}
	w := &waitingFetch{fetch: *fetch, missing: missing, until: f.leader.Now + logStartTimeout}
	w.timer.Action = func() { f.retry(w) }
	f.leader.Timers.Arm(&w.timer, f.leader.Now+logStartRetry)
	f.leader.Delayed++
	f.waiting = append(f.waiting, w)
	return true
}

// retry repeats the failed lookups of a fetch, or answers it without them when its time is over.
func (f *folder) retry(w *waitingFetch) {
	if f.leader.Now >= w.until {
		f.answer(f.release(w))
		return
	}
	f.leader.Effects.Asks = append(f.leader.Effects.Asks, w.failed...)
	w.failed = nil
	f.leader.Timers.Arm(&w.timer, f.leader.Now+logStartRetry)
}

// lookUp asks for the log starts of the uneven partitions that a fetch names, and returns those lookups.
func (f *folder) lookUp(groups []event.FetchGroup) (asked map[event.Ask]bool) {
	for i := range groups {
		im := f.leader.Durable.Group(groups[i].Group)
		if im == nil || im.Ranges == nil {
			continue
		}
		for _, pi := range im.Ranges.Partitions {
			ask := event.Ask{Group: im.Name, Topic: pi.Topic, ID: pi.ID, Partition: pi.Partition, At: event.AskEarliest}
			if !im.NeedsFold(pi) || asked[ask] || !namesPartition(&groups[i], pi) {
				continue
			}
			if asked == nil {
				asked = make(map[event.Ask]bool)
			}
			asked[ask] = true
			f.leader.Effects.Asks = append(f.leader.Effects.Asks, ask)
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
	f.leader.Timers.Disarm(&w.timer)
	f.leader.Delayed--
	f.waiting = slices.DeleteFunc(f.waiting, func(other *waitingFetch) bool { return other == w })
	return &w.fetch
}

// listed takes the results of any lookups, and answers the fetches that have all of theirs.
func (f *folder) listed(answers []event.ListedOffset) {
	for _, a := range answers {
		if a.At == event.AskEarliest && isFinal(a.Code) {
			f.starts[logName{a.Topic, a.Partition}] = logStart{a.ID, a.Offset, f.leader.Now}
		}
	}
	for _, w := range slices.Clone(f.waiting) {
		for _, a := range answers {
			if isFinal(a.Code) {
				delete(w.missing, a.Ask)
			} else if w.missing[a.Ask] && !slices.Contains(w.failed, a.Ask) {
				w.failed = append(w.failed, a.Ask)
			}
		}
		if len(w.missing) == 0 {
			f.answer(f.release(w))
		}
	}
}

// isFinal reports whether a lookup has succeeded, or would fail again. The offset of a failed one raises nothing.
func isFinal(code image.Code) bool {
	return code == image.None || code == image.TopicAuthorizationFailed || code == image.UnknownTopicID
}

// fold raises the fetched offsets of a group, which may be nil. It reports whether it knew all the log starts that matter.
func (f *folder) fold(im *image.Group, topics []event.FetchedTopic) (known bool) {
	if im == nil || im.Ranges == nil {
		return true
	}
	known = true
	for _, t := range topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			pi := im.Ranges.Partition(t.Topic, t.ID, p.Partition)
			if pi == nil || p.Offset < 0 || !im.NeedsFold(pi) {
				continue
			}
			start, ok := f.starts[logName{t.Topic, p.Partition}]
			ok = ok && start.id == pi.ID
			known = known && ok && f.leader.Now-start.at <= logStartValid
			if at := pi.Fold(start.offset); ok && at.Offset > p.Offset {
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
		f.leader.Reply(w.fetch.Req, r)
	}
	f.waiting = nil
	clear(f.starts)
}
