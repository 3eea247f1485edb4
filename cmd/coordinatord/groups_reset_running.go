package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/ops/attention"
)

// The reset of a running group takes these steps:
//
//  1. It plans the reset, so that bad input pauses nobody.
//  2. It pauses the group under a token of its own, and renews that pause while it works. If it dies, the leader ends the pause.
//  3. Once no member has a partition, it plans again from the last commits, and commits as for a stopped group. The leader refuses that
//     commit if the pause has ended meanwhile.
//  4. It ends its pause, also after an error or a signal. An operator's pause has no token, and so stays.

const (
	// pauseLease is how long a group stays paused after the death of the command. It outlasts an election.
	pauseLease = 15 * time.Second
	// resumeTimeout bounds the last step, which has to run after the command's own time is over.
	resumeTimeout = 5 * time.Second
)

// whilePaused runs reset while no member of a group has a partition. It reports whether the group stays paused by an operator.
func (a *app) whilePaused(ctx context.Context, c *laneClient, group string, force bool, reset func() error) (staysPaused bool, err error) {
	change := laneconfig.PauseChange{
		Paused: true, Reason: "groups reset-offsets --running", Force: force, Token: rand.Uint64() | 1, Millis: pauseLease.Milliseconds(),
	}
	err = c.changePause(ctx, group, change)
	if err != nil && !errors.Is(err, errOutcomeUnknown) {
		return false, fmt.Errorf("cannot pause group %s, so nothing was reset: %w", printable(group), err)
	}
	renewing, stop := context.WithCancel(ctx)
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		renewal := change
		renewal.Renew = true
		for await.Sleep(renewing, pauseLease/5) {
			_ = c.sendPause(renewing, group, renewal) // the wait and the commit notice a pause that has ended
		}
	}()
	var state laneconfig.PauseState
	if err == nil {
		state, err = a.awaitRelease(ctx, c, group)
	}
	if err != nil {
		err = fmt.Errorf("group %s was not reset: %w", printable(group), err)
	} else {
		err = reset()
	}
	stop()
	<-stopped

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), resumeTimeout)
	defer cancel()
	if cause := c.sendPause(ctx, group, laneconfig.PauseChange{Token: change.Token}); cause != nil {
		a.warnf("cannot resume group %s: %v. The daemons resume it within %s of having a leader, as does coordinatord groups resume %s",
			printable(group), cause, pauseLease, attention.ShellWord(group))
		return false, err
	}
	after, cause := c.pauseOf(ctx, group)
	if cause == nil {
		state = after
	}
	staysPaused = state.Pause != nil && state.Pause.Until.IsZero()
	switch {
	case err == nil:
		return staysPaused, nil
	case staysPaused:
		return true, fmt.Errorf("%w; it stays paused until groups resume", err)
	}
	return false, fmt.Errorf("%w; it has resumed", err)
}
