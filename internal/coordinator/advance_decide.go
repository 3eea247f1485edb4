package coordinator

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/cursor"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/keyrange"
)

// noOffset stands for the offset of a partition for which a group has none.
var noOffset = keyrange.Position{Offset: -1, LeaderEpoch: keyrange.NoLeaderEpoch}

// viewOffset is a group's stored offset in a virtual partition. Its methods are the pure decisions of the [Advancer].
type viewOffset struct {
	stored  keyrange.Position
	advance *image.Advance      // nil: stored is a client's commit, or noOffset
	judged  []keyrange.Position // the evidence of its query
	level   *scale.Level        // of its real partition, or nil
	gap     *gap                // nil: it is none
}

// belowLevel reports whether other tasks wait for this one. Its query then has a second cursor, at the log start.
func (o viewOffset) belowLevel() bool { return o.level != nil && o.stored.Offset < o.level.End }

// commit returns the offset that the group would have without the daemon.
func (o viewOffset) commit() keyrange.Position {
	if o.advance != nil {
		return o.advance.Commit()
	}
	return o.stored
}

// unverified returns the offset that is safe whatever has happened to the log since the advance. Without any, latest would skip records.
func (o viewOffset) unverified() keyrange.Position {
	if a := o.advance; a != nil && a.First && (a.Begun() || o.stored.Offset > a.Origin.Offset) {
		return keyrange.Position{Offset: a.Origin.Offset, LeaderEpoch: keyrange.NoLeaderEpoch}
	}
	return o.commit()
}

// witnessed returns an advance with the bounds as its evidence.
func witnessed(a image.Advance, b watch.Bounds) image.Advance {
	a.Evidence = keyrange.Position{Offset: b.High, LeaderEpoch: b.Epoch}
	a.EvidenceAt = b.Requested.UnixMilli() + 1 // rounded up: a shrink that these very bounds have shown is not a later one
	return a
}

// query returns the query for the verdicts that decisions need. leaderEpoch is the newest one that is known.
func (o *viewOffset) query(log fetch.Log, leaderEpoch int32, now time.Time) cursor.Query {
	seen := now
	if o.advance != nil {
		o.judged = append(o.judged, o.advance.Evidence)
		seen = time.UnixMilli(o.advance.EvidenceAt)
		leaderEpoch = max(leaderEpoch, o.advance.Evidence.LeaderEpoch+1)
	}
	// These may have a client's epoch, which may be any number. They are judged only in a former epoch, or below the evidence.
	for _, p := range [...]keyrange.Position{o.stored, o.commit()} {
		if 0 <= p.LeaderEpoch && p.LeaderEpoch < leaderEpoch && !slices.Contains(o.judged, p) {
			o.judged = append(o.judged, p)
		}
	}
	return cursor.Query{Log: log, Evidence: o.judged, EvidenceAt: seen}
}

// verdict returns the verdict on a position; false if the query did not have it.
func (o viewOffset) verdict(r *cursor.Result, p keyrange.Position) (watch.Verdict, bool) {
	if i := slices.Index(o.judged, p); i >= 0 {
		return r.Verdicts[i], true
	}
	return watch.Verdict{}, false
}

// void reports whether the log may have other records than those which the advance has passed.
func (o viewOffset) void(r *cursor.Result) bool {
	if o.advance == nil {
		return false
	}
	seen, b := o.advance.Evidence, r.Bounds
	if v, _ := o.verdict(r, seen); v.Truncated || !v.Uncertain || b.Epoch == seen.LeaderEpoch {
		return v.Truncated
	}
	// After a clean election in an idle log, Kafka cannot vouch for the evidence either: its leader wrote nothing, or all has expired.
	last, judged := o.verdict(r, o.stored)
	intact := judged && !last.Truncated && !last.Uncertain
	return b.High != seen.Offset || !intact && b.Start < b.High
}

// takeBack undoes a void advance. It goes all the way, since a transaction whose abort marker is gone may have records anywhere before
// it. A later round advances the offset anew.
func (o viewOffset) takeBack(r *cursor.Result) (image.RestedPartition, bool) {
	if !o.void(r) {
		return image.RestedPartition{}, false
	}
	if a, b := *o.advance, r.Bounds; a.Begun() { // it has no commit to go back to
		if a.Origin.Offset < b.Start || a.Origin.Offset > b.High {
			a.Origin.Offset = b.Start
		}
		return image.RestedPartition{From: o.stored.Offset, To: a.Origin.Offset, LeaderEpoch: keyrange.NoLeaderEpoch, Advance: witnessed(a, b)}, true
	}
	commit := o.commit()
	return image.RestedPartition{From: o.stored.Offset, To: commit.Offset, LeaderEpoch: commit.LeaderEpoch, Advance: *o.advance}, true
}

// move decides on an offset by the result of its query with its cursor. False: it stays as it is.
func (o viewOffset) move(r *cursor.Result) (image.RestedPartition, bool) {
	if m, void := o.takeBack(r); void {
		return m, true
	}
	commit := o.commit()
	next := r.Next[0]
	b := r.Bounds
	if o.gap != nil && (o.gap.isSettled() || !next.Found && next.Offset >= b.High && b.High > 0) {
		return o.fill(r)
	}
	// Without a record below its level a task never commits, and would hold its partition for good.
	stranded := o.belowLevel() && o.stored.Offset < b.Start && r.Next[1].Offset >= o.level.End
	if stranded {
		next = r.Next[1]
	}
	m := image.RestedPartition{From: o.stored.Offset, To: next.Offset, LeaderEpoch: next.BatchEpoch, Advance: image.Advance{Origin: commit}}
	if o.advance != nil {
		m.Advance = *o.advance
	}
	m.Advance = witnessed(m.Advance, b)
	switch {
	case o.stored == noOffset:
		m.Advance.First = true
		m.Advance.Origin.Offset = b.Start
		// Outside a gap, a first offset must be where both auto.offset.reset policies would begin. After a level, both begin at its end.
		return m, stranded || !next.Found && next.Offset >= b.High && b.High > 0
	case next.Offset <= o.stored.Offset:
		// The evidence is renewed after an election, while Kafka still knows the former epoch.
		m.To, m.LeaderEpoch = o.stored.Offset, o.stored.LeaderEpoch
		return m, o.advance != nil && o.advance.Evidence.LeaderEpoch != b.Epoch
	case 0 <= commit.LeaderEpoch && commit.LeaderEpoch < b.Epoch:
		// The client must still find by its own epoch that its commit was truncated. The offset is not lowered for that, since some
		// clients commit epochs that mean nothing.
		v, judged := o.verdict(r, commit)
		if v.Truncated {
			m.LeaderEpoch = commit.LeaderEpoch
		}
		return m, judged
	}
	return m, true
}

// requester is the sender of an OffsetFetch request, as far as it matters for an advanced offset.
//
// Some clients commit their last processed offset and resume after the one that they fetch. Usually their record keeps the offset from
// advancing, but there is none after compaction, after a move to the view, or at a first offset. They must get an offset without a record.
type requester uint8

const (
	// exactRequester does not add 1: it lists all topics, as only tools do, or its group is known to commit next offsets.
	exactRequester requester = iota
	// memberRequester is about to resume.
	memberRequester
	// otherRequester may assign partitions itself, or measure the lag, which has to reach 0.
	otherRequester
)

// fetched returns the offset that a requester gets for an advanced one, by the result of its query.
func (o viewOffset) fetched(r *cursor.Result, by requester) keyrange.Position {
	if r.Code != 0 {
		return o.unverified()
	}
	if m, void := o.takeBack(r); void {
		return keyrange.Position{Offset: m.To, LeaderEpoch: m.LeaderEpoch}
	}
	switch {
	case by == exactRequester, by == otherRequester && r.Bounds.High <= o.stored.Offset:
		return o.stored
	case o.stored.Offset > o.advance.Origin.Offset, o.advance.Begun() && o.stored.Offset > r.Bounds.Start:
		return keyrange.Position{Offset: o.stored.Offset - 1, LeaderEpoch: o.stored.LeaderEpoch}
	}
	return o.unverified() // a first offset at the log start has passed no offset
}
