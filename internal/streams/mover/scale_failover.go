package mover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/streams/mover/logwrite"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// From the cutover on the application is down, so the command does not wait for a daemon that is frozen or cut off, nor for its operator.

const (
	// firstPatience is how long the first attempt may make no progress after the cutover. Each further one gets twice as long.
	firstPatience = 10 * time.Second
	maxAttempts   = 5
)

// fastestDaemon returns the application through the first of client's seeds that reaches the leader. Its client lives until ctx ends.
func fastestDaemon(ctx context.Context, client *kgo.Client, id string) (Application, scale.Status, error) {
	type answer struct {
		application Application
		status      scale.Status
		err         error
	}
	var asking sync.WaitGroup
	defer asking.Wait()
	race, cancel := context.WithCancel(ctx)
	defer cancel()
	seeds, _ := client.OptValue(kgo.SeedBrokers).([]string)
	answers := make(chan answer, len(seeds))
	for _, seed := range seeds {
		one, err := kgo.NewClient(append(slices.Clone(client.Opts()), kgo.SeedBrokers(seed))...)
		if err != nil {
			return Application{}, scale.Status{}, err
		}
		context.AfterFunc(ctx, one.Close)
		asking.Go(func() {
			a := answer{application: NewApplication(one, id)}
			a.status, a.err = a.application.status(race)
			answers <- a
		})
	}
	var last answer
	for range seeds {
		if last = <-answers; last.err == nil || errors.Is(last.err, scale.ErrRefused) {
			break
		}
	}
	return last.application, last.status, last.err
}

// failOver changes to a working daemon if the scaling is past its cutover, and then returns the record; otherwise nil.
func (a *Application) failOver(ctx context.Context) (*scale.App, error) {
	other, status, err := a.reconnect(ctx)
	if err != nil || status.App == nil || status.App.Phase < scale.Cut {
		return nil, err
	}
	other.reconnect = a.reconnect // which has all seeds
	*a = other
	return status.App, nil
}

// attempt runs the scaling with a producer of its own.
func (s *Scaling) attempt(ctx context.Context, patience time.Duration) (err error) {
	s.inTransaction = false
	s.writer, err = logwrite.New(s.client, transactionalID(s.name), s.stepBytes)
	if err != nil {
		return err
	}
	defer s.writer.Producer.Close()
	defer s.closeBackup()
	var renewing sync.WaitGroup
	defer renewing.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	s.renewOnce(ctx) // or the lease of a dead command could end after this one has read the record
	renewing.Go(func() { s.renew(ctx) })
	stalled := time.AfterFunc(patience, func() { cancel(fmt.Errorf("no progress for %v", patience)) })
	defer stalled.Stop()
	s.progressed = func() {
		stalled.Stop()
		if s.pastCutover() {
			stalled.Reset(patience)
		}
	}
	s.progressed()
	err = s.run(ctx)
	if errors.Is(err, context.Canceled) && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// mayResume reports whether a further attempt should follow a failure. It must not fence a command that has taken over.
func (s *Scaling) mayResume(ctx context.Context, failure error) bool {
	if ctx.Err() != nil || !s.App.Paused() || fenced(failure) || errors.Is(failure, errRestored) || errors.Is(failure, scale.ErrStale) {
		return false
	}
	record, err := s.failOver(ctx)
	return err == nil && record != nil && (record.Note == s.token || record.Sequence == s.App.Sequence)
}

func fenced(err error) bool {
	return errors.Is(err, kerr.ProducerFenced) || errors.Is(err, kerr.InvalidProducerEpoch)
}
