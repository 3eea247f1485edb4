package raftstore

import "time"

const (
	// A batch waits for maxDelayedCommands at most. Larger batches share their sync well enough.
	maxDelayedCommands = 32
	// A batch waits for commitDelayFactor times the commit latency of the previous batch, and for maxCommitDelay at most.
	commitDelayFactor = 3
	maxCommitDelay    = time.Millisecond
	// maxDelayBackoff is the most batches that are sent without a delay after a useless one.
	maxDelayBackoff = 255
)

// commitDelay is the group commit delay of a single voter (ADR 28). Callers that commit again as soon as they have a response otherwise
// form two halves that take turns at the disk, so each waits for two syncs. A batch therefore waits for the callers of the previous
// batch, and backs off exponentially where that is useless. The zero value does not wait.
type commitDelay struct {
	want     int       // commands that the next batch waits for; 0: it does not wait
	until    time.Time // the end of that wait
	complete bool      // the batch in flight reached the size that it waited for
	pause    int       // batches sent without a delay after the last useless wait, less one for each useful wait since
	skip     int       // batches still to be sent without a delay
}

// committed records a batch of answered commands, its commit latency, and how many commands were queued meanwhile.
func (g *commitDelay) committed(now time.Time, took time.Duration, answered, queued int) {
	switch {
	case !g.complete:
	case 4*queued > answered: // commands arrive without waiting for a response, so their callers are independent
		g.backOff()
	default:
		g.pause = max(g.pause-1, 0)
	}
	g.want, g.complete = 0, false
	if g.skip > 0 {
		g.skip--
	} else if callers := answered + queued; callers > 1 && callers <= maxDelayedCommands {
		g.want, g.until = callers, now.Add(min(commitDelayFactor*took, maxCommitDelay))
	}
}

// wait returns how much longer a batch of queued commands waits; 0: it is sent now.
func (g *commitDelay) wait(now time.Time, queued int) time.Duration {
	switch {
	case g.want == 0:
	case !now.Before(g.until):
		g.backOff()
	case queued < g.want:
		return g.until.Sub(now)
	default:
		g.complete = true
	}
	g.want = 0
	return 0
}

// full ends the wait of a batch that has reached its size limit.
func (g *commitDelay) full() { g.want = 0 }

func (g *commitDelay) backOff() {
	g.pause = min(2*g.pause+1, maxDelayBackoff)
	g.skip = g.pause
}
