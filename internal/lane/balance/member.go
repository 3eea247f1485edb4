package balance

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane/progress"
	"github.com/coordinatord/coordinatord/keyrange"
)

const (
	// OnTime is the delay up to which a piece has no backlog.
	OnTime = time.Second
	// LateAfter is the least delay at which a member is behind.
	LateAfter = 2 * time.Second

	// A rate is taken over minWindow at least, and forgets the time before maxWindow.
	minWindow = 3 * time.Second
	maxWindow = 15 * time.Second
	// A member is prompt once it has been on time at promptCommits successive commits, each after promptRate records a second.
	promptCommits = 3
	promptRate    = 4
	// stallAfter is the least time without progress in a backlog after which a member is taken to hang.
	stallAfter = 20 * time.Second
	// rateLife is the time without a backlog after which a slow member is trusted with twice as much. Nothing else shows its recovery.
	rateLife = 30 * time.Second
)

// window is a number of records and the time in which they were processed.
type window struct {
	records float64
	span    time.Duration
}

func (w *window) add(records float64, span time.Duration) {
	if keep := max(maxWindow-span, span); w.span > keep {
		w.records *= float64(keep) / float64(w.span)
		w.span = keep
	}
	w.records += records
	w.span += span
}

// rate returns records a second; 0 if the window is too short.
func (w *window) rate() float64 {
	if w.span < minWindow {
		return 0
	}
	return w.records / w.span.Seconds()
}

// cursor is the progress of a piece in one log.
type cursor struct {
	place
	next int64
	head int64 // the first unprocessed record that was seen since the member's last commit; -1: none
	late bool  // its delay exceeds OnTime
	// depth is the offsets that the piece's own last commit has left, as a multiple of those that it has covered; 0 if it was on time. The
	// member's commits of other pieces say nothing: a sink may commit each piece when that has filled a file.
	depth float64
	// skipped says that the member has committed other pieces while this one was late. buffered counts the piece's successive commits that
	// have followed such a wait, and left no backlog.
	skipped  bool
	buffered int
}

// member is the measurement of one member.
type member struct {
	search

	// As of its last commit with progress, or of its last assignment:
	cursors []cursor
	at      time.Duration
	delay   time.Duration
	// starting says that at is the time of an assignment. The client's start would count as work.
	starting bool
	// observed says that at is the time of a commit.
	observed bool

	busy     window         // since it has had a backlog without a pause, with its present pieces
	easy     window         // since it has had none
	rate     float64        // records a second when it was last busy; 0: not known
	ratedAt  time.Duration  // when that was
	gap      time.Duration  // the shortest recent time between two commits; 0: not known
	lastSpan time.Duration  // the last such time with a backlog
	prompt   int            // successive commits, up to promptCommits, where it stays
	workedAt time.Duration  // when it last had a record
	pending  bool           // it had one at the last step
	clock    progress.Clock // of all its pieces together
}

// reading is the state of a member's pieces in one input.
type reading struct {
	cursors []cursor
	delay   time.Duration
	pending bool
}

// backlog estimates the unprocessed records.
func (r *reading) backlog() (records float64) {
	for _, c := range r.cursors {
		records += c.log.Profile.Count(c.r, c.next, c.log.End())
	}
	return records
}

func readingsOf(in *Input) map[keyrange.Worker]reading {
	readings := make(map[keyrange.Worker]reading, len(in.Members))
	for _, c := range in.Columns {
		for _, p := range c.Pieces {
			r := readings[p.Owner]
			r.delay = max(r.delay, p.Delay)
			for i, l := range c.Logs {
				at := cursor{place: place{l, p.Range}, next: p.Next[i], head: -1, late: p.Delay > OnTime}
				if at.next < l.End() {
					at.head, r.pending = at.next, true
				}
				r.cursors = append(r.cursors, at)
			}
			readings[p.Owner] = r
		}
	}
	return readings
}

// restart begins the measurement of other pieces.
func (m *member) restart(now time.Duration, r reading) {
	m.cursors, m.delay = r.cursors, r.delay
	m.at, m.workedAt = now, now
	m.starting, m.observed = true, false
	m.busy, m.clock = window{}, progress.Clock{}
	m.pending = false
}

// observe measures from commit to commit, so that the result does not depend on the commit interval.
func (m *member) observe(now, elapsed time.Duration, of Member, r reading) {
	if !slices.EqualFunc(m.cursors, r.cursors, func(a, b cursor) bool { return a.place == b.place }) {
		m.restart(now, r)
		return
	}
	if of.Unknown {
		return
	}
	done := 0.0
	for i, c := range m.cursors {
		done += c.log.Profile.Count(c.r, c.next, r.cursors[i].next)
		if r.cursors[i].late { // if it has gone back, as after a reset, it would show no progress up to its former offset
			m.cursors[i].next = min(c.next, r.cursors[i].next)
		}
	}
	moved := of.CommittedAt > m.at && done > 0
	if moved {
		m.commit(of.CommittedAt, done, r)
	}
	m.clock.Tick(elapsed, progress.Look{Moved: moved || !r.pending, Owed: m.pending})
	m.pending = r.pending
	for i, c := range r.cursors {
		if m.cursors[i].head < 0 || c.head < 0 {
			m.cursors[i].head, m.cursors[i].depth = c.head, 0
		}
	}
	if !r.pending {
		m.busy, m.delay = window{}, 0
		return
	}
	m.workedAt = now
	if m.rate == 0 && !m.starting && !m.observed {
		m.guessRate(now)
	}
}

// guessRate rates a member by its last commit of a whole partition, from before the balancer knew it.
func (m *member) guessRate(now time.Duration) {
	for i, c := range m.cursors {
		if w, ok := c.log.longPoll(now); ok && c.r == keyrange.Whole() {
			m.cursors[i].depth = float64(c.log.stepLag) / w.records
			m.busy, m.lastSpan = w, w.span
			m.rate, m.ratedAt = w.rate(), now
		}
	}
}

func (m *member) commit(at time.Duration, done float64, r reading) {
	span := at - m.at
	switch {
	case m.starting:
	case r.delay <= OnTime:
		m.busy = window{}
		m.easy.add(done, span)
	case r.backlog() < minLag/2: // so few may be late without keeping it busy
		m.busy = window{}
	case m.delay > OnTime || r.delay >= span:
		m.busy.add(done, span)
		m.lastSpan = span
	}
	if rate := m.busy.rate(); rate > 0 {
		m.rate, m.ratedAt = rate, at
		if shown := m.easy.rate(); shown > 0 && (m.role == sharing || m.role == cleared) {
			m.expected = shown
		}
		m.easy = window{}
	}
	if m.observed {
		m.noteHabit(span, r.delay <= OnTime && done >= promptRate*span.Seconds())
	}
	for i, was := range m.cursors {
		switch c := &r.cursors[i]; {
		case was.head < 0 || c.next <= was.head:
			c.depth, c.buffered = was.depth, was.buffered
			c.skipped = c.late
			continue
		case c.late:
			c.depth = float64(c.log.End()-c.next) / float64(max(1, c.next-was.next))
		}
		if c := &r.cursors[i]; was.skipped && c.depth <= 1 {
			c.buffered = was.buffered + 1
		}
	}
	m.cursors, m.delay = r.cursors, r.delay
	m.at = at
	m.starting, m.observed = false, true
}

func (m *member) noteHabit(gap time.Duration, prompt bool) {
	if m.gap == 0 || gap < m.gap {
		m.gap = gap
	}
	m.gap += (gap - m.gap) / 8
	switch {
	case m.prompt == promptCommits:
	case prompt:
		m.prompt++
	default:
		m.prompt = 0
	}
}

// batchTime returns how long the member may take for a poll of any size. Its records then wait for two such polls without any backlog.
func (m *member) batchTime() time.Duration {
	gap := cmp.Or(m.gap, m.busy.span)
	if m.prompt == promptCommits || gap < LateAfter {
		return 0
	}
	return gap
}

// depth returns the deepest backlog among the member's pieces, in commits.
func (m *member) depth() (most float64) {
	for _, c := range m.cursors {
		most = max(most, c.depth)
	}
	return most
}

// behind reports whether the member has a backlog of pending records, and has shown its rate on it.
func (m *member) behind(pending float64) bool {
	rate, usual := m.busy.rate(), LateAfter+2*m.batchTime()
	return rate > 0 && pending >= minLag && m.depth() > 1 && (m.delay > usual || pending/rate > 2*(usual+m.gap).Seconds())
}

// onTime reports whether the member is known to keep up with its present pieces.
func (m *member) onTime() bool {
	return m.delay <= OnTime+2*m.batchTime() && (m.observed || !m.pending)
}

// stalled reports whether the member hangs. It could neither give pieces back nor use further ones. That also holds if it has a worker for
// each piece, and only one of them hangs: asked to rebalance, it would stop the others too. A piece then stands although no other has a
// backlog that would explain it.
func (m *member) stalled(now time.Duration) bool {
	patience := max(stallAfter, 3*m.gap)
	works := func(c cursor) bool { return c.log.progress.at >= now-patience/2 } // an idle member may only have a transaction marker
	stands := func(c cursor) bool {
		return c.skipped && c.head >= 0 || c.r == keyrange.Whole() && c.log.standsSince(now-patience/2) && slices.ContainsFunc(m.cursors, works)
	}
	catchesUp := func(c cursor) bool { return c.late && !stands(c) }
	return m.clock.Waited > patience || slices.ContainsFunc(m.cursors, stands) && !slices.ContainsFunc(m.cursors, catchesUp)
}

// rated reports whether the member has a rate that it has not outdone since.
func (m *member) rated() bool { return m.rate > 0 && m.easy.rate() <= 1.25*m.rate }

// assumedRate returns the rate by which a member gets its share. Differences from the typical rate count only beyond the noise.
// A higher rate from before its present pieces does not count at all: the others' first rates cover their start, and it would get the
// shares of several.
func (m *member) assumedRate(now time.Duration, typical float64) float64 {
	if !m.rated() {
		return typical
	}
	rate, noise := m.rate, min(1+2.5/math.Sqrt(m.busy.records)+minWindow.Seconds()/m.busy.span.Seconds(), 2)
	if lives := min((now-m.ratedAt)/rateLife, 3); m.busy.span == 0 && rate < typical && lives > 0 {
		rate = min(typical, max(rate, typical/8)*float64(int(1)<<lives))
	}
	if (rate < noise*typical || m.busy.span == 0) && typical < noise*rate {
		return typical
	}
	return rate
}
