package lanes

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/balance"
	"github.com/coordinatord/coordinatord/keyrange"
)

// A move of the balancer is complete only when its receiver has taken the piece. Say that a member has begun a record of 150 s, and then
// gets a third of another partition's burst. Its heartbeats go on, but it does not poll. After some seconds it counts as absent, and the
// piece goes to the others. How that shows depends on the client:
//
//   - A classic member is granted a piece only when it rejoins. It is absent if it was told to, and does not.
//   - A member of the consumer protocol is granted a piece in a background heartbeat, and would begin it at its next poll even if it were
//     revoked meanwhile. So unless it has just committed, it must first give up one of its own pieces, its pledge. It then gets both.
//   - Some clients also rebalance in the background. Such a member is absent if it has fetched the lane once, and since then neither
//     fetched nor committed. The lane is then revoked as usual.
//
// No piece is ever freed by force here, so a wrong guess costs a rebalance, and neither repeats nor reorders a record.

// takeTime is the least time for which a member may leave a piece untaken after it has learnt of it.
const takeTime = 5 * time.Second

// offer is the last move to a member.
type offer struct {
	at     time.Duration
	pieces []partitionRange // that are checked after their grant
	pledge *partitionRange  // nil: none is demanded, or it has been given up

	lapsedAt time.Duration // when pieces were taken back; 0: none was
	unpolled bool          // one had been granted, so only a commit shows that the member polls again
}

// offer notes the receivers of a decision. Only a piece that moves for the first time is checked after its grant: a client that does not
// prefetch looks absent during a slow record, and the lane of a slow key must not go round the group.
func (pl *Planner) offer(ts *topicSet, d *balance.Decision, first bool) {
	for i, cp := range ts.copartitions {
		for _, p := range d.Pieces[i] {
			mb, piece := pl.host.Owner(p.Owner), partitionRange{cp.keys[0], p.Range}
			if mb == nil || !mb.Plain || pl.holdsPiece(mb, piece) || pl.isAbsent(ts, mb) {
				continue
			}
			if mb.offer.at != pl.leader.Now {
				mb.offer = offer{at: pl.leader.Now, pledge: pl.pledgeOf(ts, mb)}
			}
			if first {
				mb.offer.pieces = append(mb.offer.pieces, piece)
			}
		}
	}
}

// pledgeOf returns the piece that a member has to give up before it gets others; nil if it need not. It prefers one with a commit, which
// can be revoked at any time.
func (pl *Planner) pledgeOf(ts *topicSet, mb *Member) (pledge *partitionRange) {
	if mb.Profile == nil || pl.leader.Now < mb.CommittedAt+takeTime {
		return nil
	}
	for _, cp := range ts.copartitions {
		for r := range pl.partitionOf(cp.keys[0]).Cut() {
			if piece := (partitionRange{cp.keys[0], r}); pl.holdsPiece(mb, piece) && (pledge == nil || !pl.hasCommit(pledge.key)) {
				pledge = &piece
			}
		}
	}
	return pledge
}

func (pl *Planner) holdsPiece(mb *Member, piece partitionRange) bool {
	pi := pl.partitionOf(piece.key)
	return pi != nil && pi.SoleOwner(piece.slots).Worker == mb.Workers[0].Number
}

func (pl *Planner) hasPledged(mb *Member) bool {
	return mb.offer.pledge != nil && !pl.holdsPiece(mb, *mb.offer.pledge)
}

// awaitsPledge reports whether a piece is the pledge that a member has yet to give up, or one that it gets only afterwards.
func (pl *Planner) awaitsPledge(mb *Member, piece partitionRange) bool {
	pledge := mb.offer.pledge
	return pledge != nil && (piece.key == pledge.key && !pledge.slots.Overlap(piece.slots).Empty() || !pl.holdsPiece(mb, piece))
}

// patience returns how long a receiver may take. It doubles each time that pieces are taken back, or they could keep missing members
// that all have long polls.
func (ts *topicSet) patience() time.Duration {
	return max(takeTime, 2*ts.balance.LongestPoll()) << min(ts.balance.reclaims, 8)
}

// isAbsent reports whether a member is known not to poll.
func (pl *Planner) isAbsent(ts *topicSet, mb *Member) bool {
	now, o := pl.leader.Now, &mb.offer
	switch {
	case !mb.Plain:
		return false
	case o.pledge != nil && !pl.hasPledged(mb):
		return o.lapsedAt > 0 || now >= o.at+ts.patience()
	case mb.RejoinDemanded && !mb.Joined && mb.Joining == 0:
		return o.lapsedAt > mb.reminder.at || now >= mb.reminder.at+ts.patience()
	}
	return pl.isSilent(mb) || o.unpolled && o.lapsedAt > mb.CommittedAt && now < o.lapsedAt+mb.Rebalance
}

func (pl *Planner) isSilent(mb *Member) bool {
	_, silent := pl.leader.LastHeard(&mb.Member, mb.AwaitsResponse())
	return silent
}

// isUnpolled reports whether a member has been granted an offered lane, and leaves its first response lying.
func (pl *Planner) isUnpolled(ts *topicSet, mb *Member, piece partitionRange) bool {
	w := pl.watcher.watchAt(piece.key)
	if w == nil || piece.slots == keyrange.Whole() || !slices.Contains(mb.offer.pieces, piece) {
		return false
	}
	b := w.backlogs.of(piece.slots)
	return b.Pending && mb.CommittedAt < b.Reading.GrantedAt && b.Reading.Fetched && b.Reading.Last <= b.Next.Offset && b.Reading.Idle >= ts.patience()
}

// untaken returns the pieces that are to be taken back. There are none unless some member could take them, and a piece that has been
// dealt to the absent member again waits for a while.
func (pl *Planner) untaken(ts *topicSet) (out []untakenPiece) {
	if state := ts.balance.State(); state != balance.Moving && state != balance.ByWork || pl.isProbing() {
		return nil
	}
	polls := func(m lane.Member) bool { return !m.WholeOnly && !pl.isAbsent(ts, pl.host.Owner(m.Worker)) }
	for _, cp := range ts.copartitions {
		for i, p := range cp.pieces {
			mb, piece := pl.host.Owner(p.Owner), partitionRange{cp.keys[0], p.Range}
			if mb == nil || pl.merger.merges[piece.key] != nil || mb.offer.lapsedAt > 0 && pl.leader.Now < mb.offer.lapsedAt+ts.patience() {
				continue
			}
			granted := pl.holdsPiece(mb, piece)
			if (granted && pl.isUnpolled(ts, mb, piece) || !granted && pl.isAbsent(ts, mb)) && slices.ContainsFunc(ts.pool, polls) {
				out = append(out, untakenPiece{&cp.pieces[i], granted})
			}
		}
	}
	return out
}

type untakenPiece struct {
	*lane.Piece
	granted bool
}

// reclaim leaves the untaken pieces without an owner, and reports whether there were any.
func (pl *Planner) reclaim(ts *topicSet) bool {
	untaken := pl.untaken(ts)
	for _, p := range untaken {
		mb := pl.host.Owner(p.Owner)
		p.Owner, mb.offer.unpolled = 0, mb.offer.unpolled || p.granted
		if mb.offer.lapsedAt == pl.leader.Now {
			continue
		}
		mb.offer.lapsedAt, mb.offer.pieces = pl.leader.Now, nil
		pl.leader.Notice(event.Notice{
			Kind: event.WorkDivided, Group: pl.group.Name, Generation: pl.group.Generation, Member: mb.ID,
			Reason: "it has not taken the lanes that it was to get, which go to members that poll",
		})
	}
	return untaken != nil
}

// Spares reports whether a member may outlast its rebalance timeout: only a move that has been called off has asked it to rebalance, and
// it is to keep all that it holds. Kafka would have left it alone, and its removal would repeat the record that keeps it busy. An eager
// member that has committed since the offer is not spared, because the rebalance has stopped workers that were not busy. pl may be nil.
func (pl *Planner) Spares(mb *Member) bool {
	if pl == nil || mb.offer.lapsedAt == 0 || pl.isProbing() || !mb.Cooperative && mb.CommittedAt > mb.offer.at {
		return false
	}
	for _, pi := range pl.group.Image.Ranges.Partitions {
		for r := range pi.Cut() {
			own, cp := lane.Piece{Range: r, Owner: mb.Workers[0].Number}, pl.copartitions[layout.KeyOf(pi)]
			if pi.SoleOwner(r).Worker == own.Owner && (cp == nil || pl.Merges(layout.KeyOf(pi)) || !slices.Contains(cp.pieces, own) || !pl.isAbsent(cp.topicSet, mb)) {
				return false
			}
		}
	}
	return mb.Holds && !mb.CanAcquire
}
