package coordinator

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane/mark"
)

// This file brings the events of the fence (package mark) to the state machine. The daemons report what they serve at once, so the commit of
// a lane nearly always finds its mark high enough, and is served in its first visit to the loop. Otherwise it waits on its connection's
// goroutine while the [Prover] looks for the missing runs, which keeps the order of the connection's requests.

// Prover finds out whether the offsets above some marks were served.
type Prover interface {
	// Prove passes runs to [Loop.LanesServed] until recheck returns no gap, or there are no more. It returns false if the search of a gap
	// has failed, so that nothing may be decided yet. It is called concurrently.
	Prove(ctx context.Context, recheck func() []mark.Gap) bool
}

// LanesServed gives the machine runs, and returns the term in which it has taken them.
func (l *Loop) LanesServed(ev event.LanesServed) (term uint64, err error) {
	closed := l.call(func(now time.Time) {
		if !l.core.leading {
			err = ErrNotLeading
			return
		}
		term = l.core.term
		l.core.step(now, ev)
	})
	if closed != nil {
		return 0, closed
	}
	return term, err
}

// ClaimLanes has the machine decide some claims; see [event.ClaimLanes].
func (l *Loop) ClaimLanes(ctx context.Context, claims []mark.Claim, final bool) (event.ClaimLanesResult, error) {
	out := new(event.ClaimLanesResult)
	claims = slices.Clone(claims) // the loop may read them after ctx has ended
	request := func(id event.ReqID) event.Event { return event.ClaimLanes{Req: id, Claims: claims, Final: final} }
	code, err := l.query(ctx, request, func(res event.Result) image.Code {
		*out = res.(event.ClaimLanesResult)
		return out.Code
	})
	switch {
	case err != nil:
		return event.ClaimLanesResult{}, err
	case code != image.None:
		return event.ClaimLanesResult{}, ErrNotLeading
	}
	return *out, nil
}

// laneCommitOf returns the commit of a request if it names a lane, and else nil.
func (l *Loop) laneCommitOf(r *Request) (c *event.Commit) {
	if l.cfg.Prover == nil || r.Key != int16(kmsg.OffsetCommit) && r.Key != int16(kmsg.TxnOffsetCommit) {
		return nil
	}
	switch ev := r.Event(0).(type) {
	case *event.Commit:
		c = ev
	case *event.TxnCommit:
		c = &ev.Commit
	default:
		return nil
	}
	for i := range c.Ranges {
		if c.Ranges[i].Lane {
			return c
		}
	}
	return nil
}

// markCheck makes the loop serve a request only if its commit has no gap, and report the gaps.
type markCheck struct {
	commit *event.Commit
	gaps   chan []mark.Gap // capacity 1
}

func (l *Loop) serveIfProven(now time.Time, r *Request, check *markCheck) {
	gaps := l.core.m.Unproven(check.commit)
	if gaps == nil {
		l.core.Serve(now, r)
	}
	check.gaps <- gaps
}

// passFence looks into the gaps of a commit. It returns false if the request has been served or refused meanwhile.
func (l *Loop) passFence(r *Request, c *event.Commit) (goesOn bool) {
	recheck := func() (gaps []mark.Gap) {
		_ = l.call(func(time.Time) { gaps = l.core.m.Unproven(c) }) // after Close the caller refuses the request
		return gaps
	}
	var gaps []mark.Gap
	if r.Key == int16(kmsg.TxnOffsetCommit) { // it is verified before it is served
		gaps = recheck()
	} else if check := (&markCheck{c, make(chan []mark.Gap, 1)}); l.push(input{req: r, check: check}) {
		if gaps = <-check.gaps; gaps == nil {
			return false
		}
	}
	// A node that has lost its leadership meanwhile has no gaps, and declines the request as it does any other.
	if gaps == nil || l.cfg.Prover.Prove(l.ctx, recheck) || recheck() == nil {
		return true
	}
	l.refuse(r, image.CoordinatorLoadInProgress)
	return false
}
