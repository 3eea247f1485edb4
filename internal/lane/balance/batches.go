package balance

import (
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/keyrange"
)

// An application that pays for each batch, as for a bulk insert, has no rate: it does as many records as a response holds, and each further
// lane costs it another batch. Its commits are seconds apart, like automatic ones. It shows itself when the responses for its lanes grow.
// Under a steady feed they may never do so. A member with several lanes then shows it by committing one after another.

const (
	// batchRounds is the number of responses within which a gateway has tried a larger one.
	batchRounds = 6
	// smallBatch exceeds the records of a lane in a response before that.
	smallBatch = 20
	// batchJump is the rise of a busy member's rate that such a response causes at least.
	batchJump = 2.5
	// batchMemory is for how long one such rise counts.
	batchMemory = 10 * time.Minute
	// oneLane is the part of a commit's records above which they count as those of one lane.
	oneLane = 0.9
	// maxTurn is the most successive commits of one lane in a turn: a response with a single record, and a full one.
	maxTurn = 2
	// usualRounds is the number of rounds of all its lanes for which a member's records wait without a backlog: the present one, their own,
	// and a hand-over.
	usualRounds = 3
)

// batching is a member's evidence of that.
type batching struct {
	rounds   float64       // commits of all its pending lanes, since it has been busy with them
	jumpedAt time.Duration // 0: never
	// recoversUntil is when its rate will have forgotten a pause.
	recoversUntil time.Duration
	turn          turn
}

// turn is a member's last commits, as far as they have had the records of one lane only.
type turn struct {
	lane    place
	commits int           // 0: the last one has had several lanes
	round   time.Duration // for all its pending lanes, at the pace of the last one
}

func isLane(c cursor) bool { return c.r != keyrange.Whole() }

// noteBatch takes a commit before the member's windows and cursors do.
func (m *member) noteBatch(at time.Duration, done float64, r reading) {
	var pending, advanced, most float64
	var busiest place
	for i, c := range m.cursors {
		if isLane(c) && c.next < c.log.End() {
			pending++
			if r.cursors[i].next > c.next {
				advanced++
			}
			if records := c.log.Profile.Count(c.r, c.next, r.cursors[i].next); records > most {
				most, busiest = records, c.place
			}
		}
	}
	m.noteTurn(busiest, pending > 1 && most > oneLane*done, time.Duration(pending)*max(at-m.at, m.gap))
	if advanced == 0 {
		return
	}
	m.rounds += advanced / pending
	if m.busy.span == 0 {
		m.rounds = 1
	} else if rate := m.busy.rate(); rate > 0 && done > batchJump*rate*(at-m.at).Seconds() {
		m.noteJump(at)
	}
	if done > smallBatch*advanced && m.busy.span > 0 {
		m.rounds = batchRounds
	}
}

func (m *member) noteTurn(lane place, alone bool, round time.Duration) {
	switch {
	case !alone:
		m.turn = turn{}
	case lane == m.turn.lane:
		m.turn.commits++
		m.turn.round = round
	default:
		m.turn = turn{lane, 1, round}
	}
}

// waitsForTurns reports whether the member commits its lanes one after another, and that explains its delay.
func (m *member) waitsForTurns() bool {
	return m.turn.commits > 0 && m.turn.commits <= maxTurn && m.delay <= LateAfter+usualRounds*m.turn.round
}

// noteJump takes a sudden rise of the rate. A larger batch takes no less time, so a much quicker commit shows the end of a pause instead.
func (m *member) noteJump(at time.Duration) {
	switch {
	case m.lastSpan > 2*(at-m.at):
		m.recoversUntil = at + maxWindow
	case at >= m.recoversUntil:
		m.jumpedAt = at
	}
}

// mayPayForBatches reports whether the rates on lanes say nothing, or nothing yet. All members run one application, so one that has shown
// short polls speaks for all.
func (d *division) mayPayForBatches() bool {
	var rounds float64
	onLanes, jumped, turns := false, false, false
	for _, h := range d.holders {
		if h.gap > 0 && h.batchTime() == 0 {
			return false
		}
		jumped = jumped || h.jumpedAt > 0 && d.Now-h.jumpedAt < batchMemory
		if h.busy.span > 0 && slices.ContainsFunc(h.cursors, isLane) {
			onLanes = true
			rounds = max(rounds, h.rounds)
			turns = turns || h.waitsForTurns()
		}
	}
	return onLanes && (jumped || turns || rounds < batchRounds)
}
