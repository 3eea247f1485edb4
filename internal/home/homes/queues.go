package homes

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/home/handover"
)

// Thousands of groups may start, resume or stop at once, and their actions then queue: for a connection, for the mirror, at a broker. A
// time limit is for a Kafka that does not respond. If it also counted the queue, it would turn the queue into failures, and their retries
// would lengthen it. So time limits start after the queue:
//
//   - The limit of an action starts anew whenever an action of the same kind that was ahead of it gets a response. Only the steps of a
//     hand-over, during which members pause, have fixed limits.
//   - The release of an empty group holds up its next members. It first waits for a turn, which keeps the queue of its actions short.

// sameTime is by how much an action may have begun later than another, and yet be ahead of it in a queue.
const sameTime = time.Second

// progress remembers when actions got their responses. It is safe for concurrent use, and its zero value is ready.
type progress struct {
	mu   sync.Mutex
	byOp map[handover.Op][]span // in the order of both times: one that began earlier and ended later makes another needless
}

type span struct{ began, ended time.Time }

func byBeginning(s span, t time.Time) int { return s.began.Compare(t) }

func (p *progress) note(op handover.Op, began time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	now, spans := time.Now(), p.byOp[op]
	later, _ := slices.BinarySearchFunc(spans, began, byBeginning)
	spans = append(spans[:later], span{began, now})
	for now.Sub(spans[0].ended) > 2*maxJoinDelay { // longer than any limit
		spans = spans[1:]
	}
	if p.byOp == nil {
		p.byOp = make(map[handover.Op][]span)
	}
	p.byOp[op] = spans
}

// advancedAt returns when an action began, or when the last one ahead of it ended, if that is later.
func (p *progress) advancedAt(op handover.Op, began time.Time) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	spans := p.byOp[op]
	if ahead, _ := slices.BinarySearchFunc(spans, began.Add(sameTime), byBeginning); ahead > 0 && spans[ahead-1].ended.After(began) {
		return spans[ahead-1].ended
	}
	return began
}

// limit gives an action its time limit. The caller reports the outcome to done.
func (r *runner) limit(ctx context.Context, phase home.Phase, a *handover.Action) (_ context.Context, done func(handover.Outcome)) {
	if a.Op == handover.Wait || phase.AtKafka() || phase.Revokes() && r.releasing.IsZero() {
		ctx, cancel := r.cfg.Directory.WithPatience(ctx, r.timeoutOf(a), slack(a))
		return ctx, func(handover.Outcome) { cancel() }
	}
	op, began := a.Op, time.Now()
	ctx, cancel := r.cfg.Directory.WithPatienceFrom(ctx, func() time.Time { return r.progress.advancedAt(op, began) }, r.timeoutOf(a), slack(a))
	return ctx, func(outcome handover.Outcome) {
		cancel()
		if outcome != handover.Failed {
			r.progress.note(op, began)
		}
	}
}

const (
	// maxReleases bounds the empty groups whose guard members are leaving. The mirror writes that many in one batch.
	maxReleases = 128
	// releaseWait is how long a group waits for its turn before the machine looks at it again, as for a newcomer at Kafka.
	releaseWait = 500 * time.Millisecond
	// maxReleaseTurn ends the turn of a release that has become a return, and waits for something else than a queue.
	maxReleaseTurn = 15 * time.Second
)

// awaitRelease reports whether the group has got one of Driver.releases.
func (r *runner) awaitRelease(ctx context.Context) bool {
	select {
	case r.releases <- struct{}{}:
		r.releasing = time.Now()
		return true
	case <-r.wake:
	case <-time.After(releaseWait):
	case <-ctx.Done():
	}
	return false
}

// endRelease gives the turn back, unless the release goes on in this phase.
func (r *runner) endRelease(phase home.Phase) {
	if !r.releasing.IsZero() && (phase != home.Returning || time.Since(r.releasing) > maxReleaseTurn) {
		<-r.releases
		r.releasing = time.Time{}
	}
}
