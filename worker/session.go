package worker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/worker/internal/engine"
	"github.com/coordinatord/coordinatord/worker/internal/scheduler"
)

// session is the membership of this process in the group. One goroutine joins, syncs and commits, so none of these
// overlaps with another; heartbeats have their own.
type session struct {
	c   *Client
	cl  *kgo.Client
	e   *engine.Engine
	log *slog.Logger

	heart    *heartbeater
	workers  map[string]*scheduler.Worker
	fetching *fetchers

	epoch    uint64 // of the last assignment that was applied
	maxSteps int
	txn      transactions
}

// errRejoin means that the member must rejoin at once; errUnknownMember that the coordinator no longer knows it.
var (
	errRejoin        = errors.New("worker: the member must rejoin")
	errUnknownMember = errors.New("worker: the coordinator does not know the member")
)

func (c *Client) runRanges(ctx context.Context, base *kgo.Client, canFilter bool) error {
	e := c.newEngine(base, false)
	s := &session{
		c: c, cl: base, e: e, log: c.cfg.Logger.With("group", c.cfg.Group), workers: map[string]*scheduler.Worker{}, maxSteps: 1,
	}
	for _, w := range e.Workers() {
		s.workers[w.ID] = w
	}
	defer s.txn.closeProducer()
	// Heartbeats outlive ctx, as a clean shutdown needs them.
	life, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	s.heart = newHeartbeater(c, base, e, s.log)
	s.fetching = startFetchers(c, base, e, s.log, canFilter)
	beating := make(chan struct{})
	go func() {
		defer close(beating)
		s.heart.run(life)
	}()
	err := s.run(ctx)
	crashed := errors.Is(err, errCrash)
	left := 0
	switch {
	case crashed:
		s.fetching.close()
		e.Close(closedContext())
		err = nil
	case err == nil:
		left = s.shutDown()
	default:
		s.fetching.close()
		e.LoseAll()
		left = e.Close(closedContext())
	}
	end()
	s.heart.stop()
	<-beating
	if err == nil && left > 0 && !crashed {
		return &ShutdownError{Running: left}
	}
	return err
}

// errCrash ends a run without committing or leaving. Only tests cause it.
var errCrash = errors.New("worker: crashed")

func closedContext() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

// run joins and rejoins until ctx ends or an error is fatal.
func (s *session) run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	crashed := make(chan struct{})
	go func() {
		select {
		case <-s.c.crash:
			close(crashed)
			cancel()
		case <-ctx.Done():
		}
	}()
	requests, end := withGrace(ctx, crashed)
	defer end()
	err := s.joinAndServe(ctx, requests)
	select {
	case <-crashed:
		return errCrash
	default:
		return err
	}
}

// withGrace returns a context that ends endGrace after ctx, so that an in-flight request gets its response. It ends at once on a crash
// or when it is cancelled.
func withGrace(ctx context.Context, crashed <-chan struct{}) (context.Context, context.CancelFunc) {
	out, cancel := context.WithCancel(context.WithoutCancel(ctx))
	go func() {
		defer cancel()
		select {
		case <-ctx.Done():
		case <-out.Done():
			return
		}
		grace := time.NewTimer(endGrace)
		defer grace.Stop()
		select {
		case <-grace.C:
		case <-crashed:
		case <-out.Done():
		}
	}()
	return out, cancel
}

// maxQuickJoins is how many joins may follow one another without a pause. A commit that is refused after each join would otherwise spin.
const maxQuickJoins = 5

// joinAndServe runs until ctx ends. Its requests use the longer-lived context requests.
func (s *session) joinAndServe(ctx, requests context.Context) error {
	failures, quick := 0, 0
	var last time.Time
	for ctx.Err() == nil {
		quick++
		if time.Since(last) >= backoff(1) {
			quick = 0
		}
		if quick >= maxQuickJoins && !pause(ctx, 1) {
			break
		}
		last = time.Now()
		err := s.join(requests)
		joined := err == nil
		if joined {
			failures = 0
			s.c.setProblem(nil)
			err = s.serve(ctx, requests)
		}
		switch {
		case ctx.Err() != nil:
		case errors.Is(err, errRejoin) && joined:
		case errors.Is(err, errRejoin):
			pause(ctx, 1)
		case errors.Is(err, errUnknownMember):
			s.log.Warn("the coordinator no longer knows the member; joining as a new member")
			s.resetMembership()
			if !joined {
				pause(ctx, 1)
			}
		case isFinal(err):
			return err
		default:
			failures++
			s.c.setProblem(fmt.Errorf("%w: %w", ErrNotJoined, err))
			s.log.Warn("cannot join the group; retrying", "error", err)
			pause(ctx, failures)
		}
	}
	return nil
}

// resetMembership drops the member id and all ranges, so that the next join is that of a new member.
func (s *session) resetMembership() {
	s.c.setProblem(ErrNotJoined)
	s.heart.leave()
	s.e.LoseAll()
	s.epoch = 0
}

// serve commits until the member must rejoin.
func (s *session) serve(ctx, requests context.Context) error {
	tick := time.NewTicker(s.c.cfg.CommitInterval)
	defer tick.Stop()
	releaseTimer := time.NewTimer(time.Hour)
	defer releaseTimer.Stop()
	for {
		var err error
		select {
		case <-ctx.Done():
			return nil
		case err = <-s.heart.events:
			if errors.Is(err, errRejoin) && s.heart.joined() {
				// Commit first, so that the start offsets of the next assignment include this progress.
				err = moreSevere(err, s.commit(requests, true))
			}
		case <-s.e.Dropped:
			err = moreSevere(errRejoin, s.commit(requests, true))
		case <-tick.C:
			err = s.commit(requests, true)
		case <-s.e.Settled:
			err = s.releaseIfDue(requests, releaseTimer)
		case <-releaseTimer.C:
			err = s.releaseIfDue(requests, releaseTimer)
		case answer := <-s.c.flush:
			err = s.commit(requests, true)
			answer <- flushError(err)
		}
		if errors.Is(err, errRejoin) || errors.Is(err, errUnknownMember) || isFinal(err) {
			return err
		}
	}
}

func flushError(err error) error {
	switch {
	case errors.Is(err, errRejoin):
		return kerr.RebalanceInProgress
	case errors.Is(err, errUnknownMember):
		return ErrNotJoined
	}
	return err
}

// releaseIfDue commits if a range can be released or a batch is full. Otherwise it sets the timer for the next possible release.
func (s *session) releaseIfDue(ctx context.Context, again *time.Timer) error {
	can, after := s.e.CommitDue()
	if can {
		return s.commit(ctx, true)
	}
	if after > 0 {
		again.Reset(after)
	}
	return nil
}

// shutDown drains, commits and leaves the group. It returns the number of handlers still running.
func (s *session) shutDown() int {
	s.fetching.close()
	ctx, cancel := context.WithTimeout(context.Background(), s.c.cfg.ShutdownTimeout)
	defer cancel()
	static := s.c.cfg.InstanceID != ""
	if static {
		s.e.Pause()
	} else {
		s.e.DrainAll()
	}
	s.finish(ctx, static)
	// Records whose handlers are still running are not committed.
	grace, cancelGrace := context.WithTimeout(context.Background(), endGrace)
	defer cancelGrace()
	left := s.e.Close(grace)
	last, cancelLast := context.WithTimeout(context.Background(), endGrace)
	defer cancelLast()
	if s.heart.joined() {
		if err := s.commit(last, !static); err != nil {
			s.log.Warn("the final commit failed; uncommitted records will be handled again", "error", err)
		}
		if !static {
			s.leave(last)
		}
	}
	return left
}

// endGrace is how long handlers have after their contexts have ended, and how long the last commit and leaving may take.
const endGrace = 5 * time.Second

// finish waits until all ranges are released (for a static member: until no handler runs), or ctx ends.
func (s *session) finish(ctx context.Context, static bool) {
	poll := time.NewTicker(100 * time.Millisecond)
	defer poll.Stop()
	for ctx.Err() == nil && s.heart.joined() {
		held, _, _, _ := s.e.Held()
		if len(held) == 0 || (static && s.e.Running() == 0) {
			return
		}
		if can, _ := s.e.CommitDue(); can && !static {
			switch err := s.commit(ctx, true); {
			case errors.Is(err, errUnknownMember), errors.Is(err, ErrFenced):
				s.resetMembership()
				return
			case err != nil:
				s.log.Debug("cannot commit during shutdown", "error", err)
			}
		}
		select {
		case <-ctx.Done():
		case <-s.e.Settled:
		case <-poll.C: // Neither the end of a drain's grace period nor a rejected commit is signalled.
		case err := <-s.heart.events:
			if errors.Is(err, errUnknownMember) || errors.Is(err, ErrFenced) {
				s.resetMembership()
				return
			}
		case answer := <-s.c.flush:
			answer <- flushError(s.commit(ctx, !static))
		}
	}
}
