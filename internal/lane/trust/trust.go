// Package trust decides whether a group keeps its lanes, from its fetches and commits after a split and after a merge. It is pure.
package trust

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/plant"
)

// State is the standing of a group's lanes. The values are stored.
//
//	Whole → OnTrial → Trusted → Whole
//	OnTrial, Trusted → FallingBack → BackedOff → Whole
//	FallingBack → Trusted, if a lane is committed after all
type State uint8

// The states.
const (
	Whole       State = iota // no partition is split
	OnTrial                  // no commit has shown that the application copes with lanes
	Trusted                  // one has
	FallingBack              // the lanes are revoked, and merged at their lowest offset
	BackedOff                // no partition is split until the finding of the fall-back ends
)

func (s State) String() string {
	return [...]string{"whole", "on-trial", "trusted", "falling-back", "backed-off"}[s]
}

const (
	// MinPatience is the least time for which lanes may stand still.
	MinPatience = 30 * time.Second
	// LongPatience applies if the group's pace is not known, or it stood still before the split.
	LongPatience = 10 * time.Minute
	maxPatience  = 2 * time.Hour
	// recommitTime suffices for a warning, which is due before the next rebalance. A slow first record looks the same, and disproves it.
	recommitTime = 2 * time.Second

	// FirstBackoff is how long lanes are withheld after a fall-back. Each further one has four times the back-off, and twice the patience.
	FirstBackoff = 15 * time.Minute
	maxFallBacks = 3
)

// Facts are the leader's observations of a group at one moment.
type Facts struct {
	Wall    int64 // Unix milliseconds
	Lanes   int   // the most that one partition has; 0: none is split
	Known   bool  // every lane has a recent lookup
	Repeats bool  // a committed record may lie after an unprocessed one, and would come again after a merge
	// NoMerge is the reason why the lanes must not be merged; "": they may.
	NoMerge string

	// Uncommitted is how long members have fetched beyond unprocessed records without a commit that made progress in any lane. Once the
	// group is trusted, only records count whose partition has had no such commit since its split.
	Uncommitted time.Duration
	// Recommitted is how long such members have gone on committing the same offsets.
	Recommitted time.Duration
	Unfetched   []Unfetched
	// Fetched says that a present member has fetched a lane at some time.
	Fetched bool
}

// Unfetched is a lane with a backlog that its member has never fetched since the grant.
type Unfetched struct {
	Topic, Member string
	Evidence      string        // names the lane and the client
	For           time.Duration // without the time in which the member may have been loading state
	Movable       bool          // another member fetches lanes of the topic, and this one has not just paused all of its own
	Busy          bool          // the member works through the backlog of another partition or lane, so no warning is due
}

// Begin puts a group on trial at its first split. pace is that of its commits until then.
func (m *Memory) Begin(pace Pace) {
	m.dropFallBack()
	m.Pace = pace
	m.enter(OnTrial)
}

// Progressed takes a commit that has moved a lane forward. gaps says that the group's commits have passed records of other lanes.
func (m *Memory) Progressed(gaps bool) {
	if m.State == OnTrial && gaps || m.State == FallingBack && !plant.FallBackPastCommit {
		m.dropFallBack()
		m.Drop(func(k *Kept) bool { return k.Cause == lane.CauseGaps })
		m.FallBacks = 0
		m.enter(Trusted)
	}
}

// Pardon ends the back-off of a group that did not fetch its whole partitions either for a while: it was paused.
func (m *Memory) Pardon() {
	if m.State == BackedOff {
		m.Drop(func(k *Kept) bool { return k.isFallBack() && k.Cause == lane.CauseUnfetched })
	}
}

// Step takes the transition that the facts call for, if any.
func (m *Memory) Step(f *Facts) {
	m.Drop(func(k *Kept) bool { return k.Ended(f.Wall) })
	switch m.State {
	case Whole:
	case OnTrial, Trusted:
		if f.Lanes == 0 {
			m.enter(Whole)
		} else if f.Known {
			m.judge(f)
		}
	case FallingBack:
		if f.Lanes == 0 {
			m.FallBacks = min(m.FallBacks+1, maxFallBacks)
			m.enter(BackedOff)
		} else if f.NoMerge != "" || !m.hasFallBack() {
			m.Begin(m.Pace)
		}
	case BackedOff:
		if !m.hasFallBack() {
			m.enter(Whole)
		}
	}
}

func (m *Memory) enter(s State) {
	m.State = s
	m.changed = true
}

// judge looks for a stall of a group with lanes.
func (m *Memory) judge(f *Facts) {
	if f.Repeats {
		m.Progressed(true)
	}
	for i := range f.Unfetched {
		if u := &f.Unfetched[i]; u.For >= m.fetchPatience() && m.State != FallingBack {
			m.judgeUnfetched(f, u)
		}
	}
	if m.State == OnTrial && f.Recommitted >= max(recommitTime, 2*m.Pace.Interval) {
		m.Keep(lane.Finding{
			Kind: lane.Warning, Cause: lane.CauseGaps,
			Text: "the members fetch further records, but commit the same offsets since the split; if the application commits across no gap, " +
				"each rebalance repeats all records since then: disable its lanes",
		}, WhileMembers)
	}
	if m.State == FallingBack || f.Uncommitted < m.commitPatience(f.Lanes) {
		return
	}
	s := stall{
		cause:    lane.CauseUncommitted,
		evidence: "the members have fetched records for " + seconds(f.Uncommitted) + ", but committed no progress in lanes since the split",
		fix:      "an application that elects a leader by partition number, or needs offsets without gaps, cannot have lanes",
	}
	if !m.Pace.Commits {
		m.warn(s, "the group was not seen to commit before the split either")
		return
	}
	m.fallBack(f, s)
}

func (m *Memory) judgeUnfetched(f *Facts, u *Unfetched) {
	s := stall{
		cause:    lane.CauseUnfetched,
		evidence: u.Evidence + " in " + seconds(u.For) + ", despite a backlog",
		fix:      "if its connections come from several addresses, set --group.lanes.scope client-id; if it has paused the lane, resume or restart it",
		excused:  u.Busy,
	}
	switch {
	case u.Movable:
		until := m.backoffEnd(f)
		m.Keep(lane.Finding{
			Kind: lane.FellBack, Cause: s.cause, Topic: u.Topic, Member: u.Member, Restraint: lane.NoSplit,
			Text: s.text("it holds whole partitions only until " + moment(until)),
		}, until)
	case f.Fetched && !f.Repeats:
		m.warn(s, "members have fetched lanes before")
	default:
		m.fallBack(f, s)
	}
}

// stall is the wording of a finding, without the daemon's action.
type stall struct {
	cause         lane.Cause
	evidence, fix string
	excused       bool // it is worth a remedy, but no warning
}

func (s stall) text(action string) string { return s.evidence + "; " + action + "; " + s.fix }

// fallBack takes all lanes back, or warns if that is not harmless.
func (m *Memory) fallBack(f *Facts, s stall) {
	switch {
	case f.NoMerge != "":
		m.warn(s, f.NoMerge)
	case f.Repeats && !plant.FallBackPastCommit:
		m.warn(s, "a merge would repeat committed records")
	default:
		until := m.backoffEnd(f)
		m.Keep(lane.Finding{
			Kind: lane.FellBack, Cause: s.cause, Restraint: lane.NoSplit | lane.MergeNow,
			Text: s.text("the group has whole partitions until " + moment(until) + ", or until its lanes are disabled and enabled again"),
		}, until)
		m.enter(FallingBack)
	}
}

func (m *Memory) warn(s stall, why string) {
	if s.excused {
		return
	}
	m.Keep(lane.Finding{Kind: lane.Warning, Cause: s.cause, Text: s.text("the lanes stay, because " + why)}, WhileMembers)
}

func (m *Memory) backoffEnd(f *Facts) int64 {
	return f.Wall + (FirstBackoff << (2 * m.FallBacks)).Milliseconds()
}

func (m *Memory) fetchPatience() time.Duration {
	if m.Pace.StoodStill && m.State == OnTrial {
		return LongPatience
	}
	return MinPatience << m.FallBacks
}

// commitPatience grows with the lanes, since a sink that commits a partition after so many records needs that many in each lane.
func (m *Memory) commitPatience(lanes int) time.Duration {
	if m.Pace.Interval == 0 {
		return LongPatience << m.FallBacks
	}
	return max(m.fetchPatience(), min(time.Duration(lanes+2)*m.Pace.Interval, maxPatience)<<m.FallBacks)
}

func seconds(d time.Duration) string { return d.Round(time.Second).String() }

func moment(wall int64) string { return time.UnixMilli(wall).UTC().Format(time.RFC3339) }
