package lanes

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

// Some applications commit the offset of their oldest unfinished record, and note in the metadata which later ones are done. Metadata
// belongs to one number, so a split or a merge repeats those records. While a record is retried they can be any number, and the cut is
// kept. Records that are merely in flight must not keep it: a busy consumer always has some.

const (
	causeMetadata lane.Cause = "commit_metadata"

	// stuckAfter is how long an offset may stay the same under changing metadata.
	stuckAfter = 3 * time.Second
	// retryLinger is how long changing metadata counts as a retry after the last sign of one.
	retryLinger = 10 * time.Second
	// backlogSpans is the distance from the log end at which a reader has a backlog, in multiples of the log's growth over watch.ends. It
	// covers the age of a fetch offset.
	backlogSpans = 5
)

// metadataTrail follows the commits of a number that has metadata.
type metadataTrail struct {
	movedAt    time.Duration // when the offset last changed
	retryUntil time.Duration
	retrying   bool  // as of the last commit
	logEnd     int64 // likewise; -1: unknown
}

// committedWith returns the stored commit of a range of the cut.
func (ws *Watcher) committedWith(pi *image.PartitionImage, r keyrange.Range) image.LaneCommit {
	c := pi.LaneCommit(r)
	if at, ok := ws.group.Image.TopicIndex(pi.Topic, pi.ID); ok && pi.Lanes == nil {
		offsets := ws.group.Image.Topics[at]
		stored, _ := offsets.Get(pi.Partition)
		c.Metadata, _ = offsets.Extra(stored)
		c.Constant = ws.host.Member(c.Metadata) != nil || isMemberID(c.Metadata) ||
			isPaddedUUID(c.Metadata) && slices.ContainsFunc(ws.host.Members(), func(mb *Member) bool { return isPaddedUUID(mb.ID) })
	}
	return c
}

// isMemberID reports whether metadata ends in a UUID, like the id of a classic member that may have left. franz-go commits its own.
func isMemberID(metadata string) bool {
	const shape = "-xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx"
	masked := strings.Map(func(r rune) rune {
		if strings.ContainsRune("0123456789abcdef", r) {
			return 'x'
		}
		return r
	}, metadata[max(0, len(metadata)-len(shape)):])
	return masked == shape
}

// isPaddedUUID reports whether text looks like the member id that franz-go draws for the consumer protocol: 16 bytes in padded Base64.
// Encoded progress may look the same, so that counts only in a group with such members.
func isPaddedUUID(text string) bool { return len(text) == 24 && strings.HasSuffix(text, "==") }

// mayNoteProgress reports whether a range has metadata that is not known to be constant.
func (ws *Watcher) mayNoteProgress(pi *image.PartitionImage, r keyrange.Range) bool {
	c := ws.committedWith(pi, r)
	return c.Metadata != "" && !c.Constant
}

// FollowMetadata compares the commit of a number with the one that it replaces. previous is the metadata of the member's last commit.
// ws may be nil.
func (ws *Watcher) FollowMetadata(mb *Member, pi *image.PartitionImage, slots keyrange.Range, e *image.OffsetPartition, previous string) {
	w := ws.watchAt(layout.KeyOf(pi))
	if w == nil {
		return
	}
	if e.Metadata == "" {
		delete(w.trails, slots)
		return
	}
	last := ws.committedWith(pi, slots)
	t, known := w.trails[slots]
	if !known || e.Offset != last.Offset {
		t.movedAt = ws.leader.Now
	}
	switch {
	case known && e.Metadata == last.Metadata && e.Offset == last.Offset:
	case e.Metadata == last.Metadata || e.Metadata == mb.ID || !known && e.Metadata == previous:
		t.retrying = false
	default:
		if ws.leader.Now-t.movedAt >= stuckAfter || w.leavesBehind(slots, e.Offset) {
			t.retryUntil = ws.leader.Now + retryLinger
		}
		t.retrying = ws.leader.Now < t.retryUntil
		t.logEnd = ws.host.Log(layout.KeyOf(pi)).End
	}
	if w.trails == nil {
		w.trails = make(map[keyrange.Range]metadataTrail)
	}
	w.trails[slots] = t
}

// leavesBehind reports whether a commit stays below records that are some seconds old, and no backlog explains that.
func (w *watch) leavesBehind(r keyrange.Range, offset int64) bool {
	if len(w.ends) == 0 {
		return true
	}
	first, last := w.ends[0].end, w.ends[len(w.ends)-1].end
	reading := w.backlogs.of(r).Reading
	hasBacklog := len(w.ends) == endSamples && reading.Fetched && last-reading.Last > backlogSpans*(last-first)
	return offset < first && !hasBacklog
}

// takeRetries decides after a lookup whether the cut of a partition is kept. Metadata that this leader has seen no commit of may be that of
// a retry.
func (ws *Watcher) takeRetries(pi *image.PartitionImage, w *watch) (news bool) {
	maps.DeleteFunc(w.trails, func(r keyrange.Range, _ metadataTrail) bool { return pi.LaneAt(r.Lo) != r })
	retrying := false
	for r := range layout.UnparkedCut(pi) {
		b := w.backlogs.of(r)
		if b.atEnd || w.endsAtCommit(r) && b.Age >= stuckAfter { // for that long there has been no later record to note
			continue
		}
		if t, known := w.trails[r]; known {
			retrying = retrying || t.retrying && (t.logEnd < 0 || b.Next.Offset < t.logEnd)
		} else if ws.mayNoteProgress(pi, r) {
			retrying = true
		}
	}
	if retrying == w.retrying {
		return false
	}
	w.retrying = retrying
	ws.host.Replan()
	return true
}
