package worker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/worker/internal/board"
	"github.com/coordinatord/coordinatord/worker/internal/engine"
)

// session is the membership of this process in the group. One goroutine joins, syncs and commits, so none of these
// overlaps with another; heartbeats have their own.
type session struct {
	c   *Client
	cl  *kgo.Client
	e   *engine.Engine
	log *slog.Logger

	heart    *heart
	workers  map[string]*board.Worker
	fetching *fetchers

	epoch    uint64 // of the last assignment that was applied
	maxSteps int
	txn      transactions
}

// errRejoin says that the member is to join again at once; errUnknown that the coordinator does not know it any more.
var (
	errRejoin  = errors.New("worker: the member is to join again")
	errUnknown = errors.New("worker: the coordinator does not know the member")
)

func (c *Client) runRanges(ctx context.Context, base *kgo.Client) error {
	e := c.newEngine(base, false)
	s := &session{
		c: c, cl: base, e: e, log: c.cfg.Logger.With("group", c.cfg.Group), workers: map[string]*board.Worker{}, maxSteps: 1,
	}
	for _, w := range e.Workers() {
		s.workers[w.ID] = w
	}
	defer s.txn.closeProducer()
	// What is needed for a clean end lives longer than ctx.
	life, end := context.WithCancel(context.WithoutCancel(ctx))
	defer end()
	s.heart = newHeart(c, base, e, s.log)
	s.fetching = newFetchers(c, e, s.log)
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

// errCrash ends a run without a trace. Only tests do so.
var errCrash = errors.New("worker: crashed")

func closedContext() context.Context {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	return ctx
}

// run joins again and again until ctx ends, or somebody refuses the member for good.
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
	requests, end := lingering(ctx, crashed)
	defer end()
	err := s.joinAndServe(ctx, requests)
	select {
	case <-crashed:
		return errCrash
	default:
		return err
	}
}

// lingering returns a context that ends a while after ctx, so that a request under way is answered, or at once with crashed
// or by its function.
func lingering(ctx context.Context, crashed <-chan struct{}) (context.Context, context.CancelFunc) {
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

// joinAndServe ends with ctx. Requests are made with the context of requests.
func (s *session) joinAndServe(ctx, requests context.Context) error {
	failures := 0
	for ctx.Err() == nil {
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
		case errors.Is(err, errUnknown):
			s.log.Warn("the coordinator does not know the member any more; joining anew")
			s.forget()
			if !joined {
				pause(ctx, 1)
			}
		case isFinal(err):
			return err
		default:
			failures++
			s.c.setProblem(fmt.Errorf("%w: %w", ErrNotJoined, err))
			s.log.Warn("cannot join the group; trying again", "error", err)
			pause(ctx, failures)
		}
	}
	return nil
}

// forget begins as a new member: all that was held is lost.
func (s *session) forget() {
	s.c.setProblem(ErrNotJoined)
	s.heart.leave()
	s.e.LoseAll()
	s.epoch = 0
}

// serve commits until the member is to join again.
func (s *session) serve(ctx, requests context.Context) error {
	tick := time.NewTicker(s.c.cfg.CommitInterval)
	defer tick.Stop()
	give := time.NewTimer(time.Hour)
	defer give.Stop()
	for {
		var err error
		select {
		case <-ctx.Done():
			return nil
		case err = <-s.heart.news:
			if errors.Is(err, errRejoin) && s.heart.joined() {
				// What is done is committed first: it is then part of the starts that come back.
				err = worse(err, s.commit(requests, true))
			}
		case <-tick.C:
			err = s.commit(requests, true)
		case <-s.e.Settled:
			err = s.giveBack(requests, give)
		case <-give.C:
			err = s.giveBack(requests, give)
		case answer := <-s.c.flush:
			err = s.commit(requests, true)
			answer <- flushed(err)
		}
		if errors.Is(err, errRejoin) || errors.Is(err, errUnknown) || isFinal(err) {
			return err
		}
	}
}

func flushed(err error) error {
	switch {
	case errors.Is(err, errRejoin):
		return kerr.RebalanceInProgress
	case errors.Is(err, errUnknown):
		return ErrNotJoined
	}
	return err
}

// giveBack commits if something can be given back or a batch is full, and otherwise has itself called when something may be.
func (s *session) giveBack(ctx context.Context, again *time.Timer) error {
	can, after := s.e.CommitDue()
	if can {
		return s.commit(ctx, true)
	}
	if after > 0 {
		again.Reset(after)
	}
	return nil
}

// shutDown ends the membership in good order, and returns how many handlers have not returned.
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
	// What has not ended by now does not count.
	grace, cancelGrace := context.WithTimeout(context.Background(), endGrace)
	defer cancelGrace()
	left := s.e.Close(grace)
	last, cancelLast := context.WithTimeout(context.Background(), endGrace)
	defer cancelLast()
	if s.heart.joined() {
		if err := s.commit(last, !static); err != nil {
			s.log.Warn("the last commit was not taken; what it held is handled again", "error", err)
		}
		if !static {
			s.leave(last)
		}
	}
	return left
}

// endGrace is how long handlers have after their contexts have ended, and how long the last commit and leaving may take.
const endGrace = 5 * time.Second

// finish waits until nothing is held, or for a static member until nothing runs, or ctx ends.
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
			case errors.Is(err, errUnknown), errors.Is(err, ErrFenced):
				s.forget()
				return
			case err != nil:
				s.log.Debug("a commit was refused while shutting down", "error", err)
			}
		}
		select {
		case <-ctx.Done():
		case <-s.e.Settled:
		case <-poll.C: // The grace of a drain, or a refused commit, is not signalled.
		case err := <-s.heart.news:
			if errors.Is(err, errUnknown) || errors.Is(err, ErrFenced) {
				s.forget()
				return
			}
		case answer := <-s.c.flush:
			answer <- flushed(s.commit(ctx, !static))
		}
	}
}
