package sim

import (
	"math"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/mark"
	"github.com/coordinatord/coordinatord/keyrange"
)

// The life of the gateways, and their side of the fence. Ledgers, tracks and marks are the real ones of package mark. This file and
// gateway_proof.go stand for package fencing, which carries their messages: each takes its own time, and a crash or an election may come
// between any two.

// daemon is a gateway. It serves lanes by the tables that it has applied.
type daemon struct {
	l       *laneWorld
	tables  *lane.Tables
	applies time.Duration // when it will have the newest tables
	cutTo   time.Duration // until then its peers cannot reach it, while clients can
	served  map[*partition][]keyrange.Position

	ledger    *mark.Ledger // nil: it is down
	reporting bool

	// What the leader of some term knows of it.
	term     int
	recalled bool
	missedAt time.Duration // 0: it has responded to the last round
}

func (d *daemon) isCut() bool { return d.l.w.now < d.cutTo }

// isGone tells whether its peers get no response from it.
func (d *daemon) isGone() bool { return d.ledger == nil || d.isCut() }

func (l *laneWorld) someDaemonIsGone() bool {
	return slices.ContainsFunc(l.daemons[:], func(d daemon) bool { return d.isGone() })
}

// now is the clock of the gateways, which never jumps.
func (l *laneWorld) now() time.Time { return time.Unix(1, 0).Add(l.w.now) }

// endDaemon takes a gateway down for a while. Every third is the leader's. If that stops gracefully, it first passes the leadership on.
func (l *laneWorld) endDaemon(op Op) {
	w, d, down := l.w, &l.daemons[op.Who%len(l.daemons)], time.Duration(op.Arg)*time.Millisecond
	transfer := time.Duration(0)
	if op.Arg2%3 == 0 && d.ledger != nil {
		l.fault(time.Second)
		w.cluster.lead(len(w.cluster.queue), 0)
		transfer = time.Second
	}
	if op.Kind == OpStopDaemon {
		w.after(transfer, func() { d.stop(down) })
	} else if d.ledger != nil {
		l.marksLost = true
		l.fault(down)
		w.stats.add(DaemonKilled)
		d.goDown(down, nil)
	}
}

// stop leaves the runs to the leader, and to the next start.
func (d *daemon) stop(down time.Duration) {
	if d.ledger != nil {
		left, _ := d.ledger.List(true, 0, math.MaxInt)
		d.l.w.stats.add(DaemonStopped)
		d.l.handOver(d, left, down)
		d.goDown(down, left)
	}
}

func (d *daemon) goDown(down time.Duration, left []mark.Run) {
	l, w := d.l, d.l.w
	d.ledger, d.reporting = nil, false
	l.goneTo = max(l.goneTo, w.now+down)
	l.marksLost = l.marksLost || w.cluster.leading() == nil
	for _, m := range w.consumers() {
		if m.daemon == d {
			m.disconnect()
		}
	}
	w.after(down, func() {
		d.ledger = mark.NewLedger(l.now())
		for _, r := range left {
			d.ledger.Add(r, l.now())
		}
		d.report()
		w.wakeAll()
	})
}

// elected notes a change of the leader. The next one cannot ask a daemon that is down for its runs, and refuses a first fetch
// after the stored offset, which it cannot tell from a seek. l may be nil.
func (l *laneWorld) elected() {
	if l != nil {
		l.marksLost = l.marksLost || l.someDaemonIsGone() || l.w.ep.Setting.Lanes.LastProcessed
		l.electedAt = l.w.now
	}
}

// handOver brings the runs of a stopping daemon to the leader, if there is one before it has stopped.
func (l *laneWorld) handOver(d *daemon, runs []mark.Run, patience time.Duration) {
	switch {
	case len(runs) == 0, d.isCut():
	case l.w.cluster.leading() != nil:
		l.w.cluster.step(event.LanesServed{Runs: slices.Clone(runs)})
	case patience > 0:
		l.w.after(reportPause, func() { l.handOver(d, runs, patience-reportPause) })
	}
}

// disconnect closes the consumer's connection for fetches.
func (m *consumer) disconnect() {
	m.tracks.Close()
	m.connections++
	for _, h := range m.held {
		h.claiming = false
	}
}

// failOver looks for another daemon after a while, as a client does after a lost connection or NOT_LEADER_OR_FOLLOWER.
func (m *consumer) failOver() {
	if m.failingOver {
		return
	}
	m.failingOver = true
	m.after(3*m.again(), func() {
		m.failingOver = false
		if d := &m.w.lanes.daemons[m.dice.below(len(m.w.lanes.daemons))]; !d.isGone() && d != m.daemon {
			m.disconnect()
			m.daemon = d
		}
		m.goOn()
	})
}

// admit takes the fetch of a lane through the fence. It returns nil unless the fetch may be served now.
func (h *numbered) admit() *mark.Fetch {
	m, l := h.of, h.of.w.lanes
	d := m.daemon
	if h.claiming {
		return nil
	}
	place := mark.Place{Topic: h.topic.name, ID: h.topic.id, Lane: lane.Lane{Partition: h.means.part.number, Range: h.means.slots}, Order: h.means.order}
	f := &mark.Fetch{Reader: mark.Reader{Client: m.client, Place: place}, Offset: h.next, Admission: mark.Admitted}
	f.Track = m.tracks.Of(d.ledger, &f.Reader)
	if f.Track.Admits(f.Offset, d.isCut(), l.now()) {
		return f
	}
	if claim, due := f.Track.Claim(f.Offset, l.now()); due {
		h.claim(f.Track, claim)
	}
	return nil
}

// claim asks the leader. The consumer fetches again when it has the verdict, or at its next heartbeat after a refusal.
func (h *numbered) claim(track *mark.Track, claim mark.Claim) {
	m, l := h.of, h.of.w.lanes
	if m.daemon.isCut() {
		m.failOver()
		return
	}
	h.claiming = true
	connection := m.connections
	l.decide(claim, func(v *mark.Verdict) {
		if m.connections != connection || !m.alive {
			return
		}
		h.claiming = false
		if v == nil {
			m.failOver()
			return
		}
		if track.Decided(claim.Offset, *v, l.now()); v.Admitted {
			m.at(l.w.now, m.goOn)
		} else {
			l.w.stats.add(FetchFenced)
		}
	})
}

// note takes the outcome of an admitted fetch.
func (d *daemon) note(f *mark.Fetch) {
	if f.Note(d.l.now()) {
		d.report()
	}
}

// reportPause follows a report that has failed.
const reportPause = 250 * time.Millisecond

// report sends the leader the new runs, one message at a time. A commit often overtakes it.
func (d *daemon) report() {
	if d.reporting || !d.ledger.Due() {
		return
	}
	d.reporting = true
	w, ledger := d.l.w, d.ledger
	runs, delay := ledger.Take(math.MaxInt), w.lookupDelay(d.l.dice)
	if d.isCut() || w.cluster.leading() == nil {
		delay += reportPause
	}
	w.soon(w.now+delay, func() {
		if d.ledger != ledger { // it has gone with the message
			return
		}
		if d.reporting = false; !d.isCut() && w.cluster.leading() != nil {
			w.cluster.step(event.LanesServed{Runs: slices.Clone(runs)})
			ledger.Reported()
		}
		d.report()
	})
}
