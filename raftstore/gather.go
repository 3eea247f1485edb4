package raftstore

import "time"

const (
	// maxGathered commands are waited for at most. Larger batches share their sync well enough.
	maxGathered = 32
	// A batch waits for gatherFactor times what the batch before took to commit, and for maxGatherTime at most.
	gatherFactor  = 3
	maxGatherTime = time.Millisecond
	// maxGatherPause is the most batches that leave at once after a wait in vain.
	maxGatherPause = 255
)

// gathering is the commit delay of a lone voter (ADR 28). Callers that commit again as soon as they are answered otherwise form two
// halves that take turns at the disk, so each waits for two syncs. A batch therefore waits for the callers of the batch before.
// Where that is in vain, it tries ever more rarely. The zero value waits for nobody.
type gathering struct {
	want     int       // commands that the next batch waits for; 0: it does not wait
	until    time.Time // the end of that wait
	complete bool      // the batch in flight got what it waited for
	pause    int       // batches that left at once after the last wait in vain, less one for each useful wait since
	skip     int       // batches that are yet to leave at once
}

// committed notes that a batch with answered commands has taken a time to commit, and that others were queued meanwhile.
func (g *gathering) committed(now time.Time, took time.Duration, answered, queued int) {
	switch {
	case !g.complete:
	case 4*queued > answered: // commands keep coming without an answer, so their callers are independent
		g.backOff()
	default:
		g.pause = max(g.pause-1, 0)
	}
	g.want, g.complete = 0, false
	if g.skip > 0 {
		g.skip--
	} else if callers := answered + queued; callers > 1 && callers <= maxGathered {
		g.want, g.until = callers, now.Add(min(gatherFactor*took, maxGatherTime))
	}
}

// wait returns how much longer a batch of queued commands waits; 0: it leaves now.
func (g *gathering) wait(now time.Time, queued int) time.Duration {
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

// full ends the wait of a batch that has no room for more.
func (g *gathering) full() { g.want = 0 }

func (g *gathering) backOff() {
	g.pause = min(2*g.pause+1, maxGatherPause)
	g.skip = g.pause
}
