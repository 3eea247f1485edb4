package homes

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home"
)

const (
	// maxGuardWait bounds the wait of a group for its guard member. It is below the shortest usual session timeout.
	maxGuardWait = 5 * time.Second
	guardPoll    = 10 * time.Millisecond
)

// Admit is for [coordinator.Config]. It refuses the requests of a gateway that has an old record, and lets a starting group
// wait for its guard member. A classic member waits in SyncGroup, so that the initial rebalance delays of both sides overlap.
func (d *Driver) Admit(ctx context.Context, msg kmsg.Request) image.Code {
	switch req := msg.(type) {
	case *kmsg.JoinGroupRequest:
		d.awaitPark(ctx, req.Group)
		return redirectIf(d.staysOnKafka(req) || d.admitJoin(req.Group, msg) != image.None)
	case *kmsg.SyncGroupRequest:
		if req.Generation <= 0 { // no assignment has such a generation
			return redirectIf(d.atKafka(req.Group))
		}
		if d.awaitGuard(ctx, req.Group) != image.None {
			return image.NotCoordinator
		}
		d.awaitHoldings(ctx, req)
	case *kmsg.ConsumerGroupHeartbeatRequest:
		if req.MemberEpoch == event.EpochJoin {
			d.awaitPark(ctx, req.Group)
			if code := d.admitJoin(req.Group, msg); code != image.None {
				return code
			}
			return d.awaitGuard(ctx, req.Group)
		}
		if regains(req) {
			return redirectIf(!d.admitRegain(ctx, req.Group))
		}
		if req.MemberEpoch < 0 {
			d.noteLeave(req.Group)
		}
		return redirectIf(d.atKafka(req.Group))
	case *kmsg.StreamsGroupHeartbeatRequest:
		return d.admitStreams(ctx, req)
	case *kmsg.HeartbeatRequest:
		return redirectIf(d.atKafka(req.Group))
	case *kmsg.LeaveGroupRequest:
		d.noteLeave(req.Group)
		return redirectIf(d.atKafka(req.Group))
	case *kmsg.OffsetCommitRequest:
		if req.Generation < 0 {
			d.awaitReturn(ctx, req.Group)
		}
		return redirectIf(d.atKafka(req.Group))
	case *kmsg.TxnOffsetCommitRequest:
		d.noteProducer(req)
		return redirectIf(d.atKafka(req.Group))
	case *kmsg.OffsetDeleteRequest:
		d.awaitReturn(ctx, req.Group)
		return redirectIf(d.atKafka(req.Group))
	case *kmsg.OffsetFetchRequest:
		return redirectIf(!d.admitFetch(req))
	case *kmsg.DeleteGroupsRequest: // the copy of a group on Kafka may go, unless a takeover is filling it
		return redirectIf(slices.ContainsFunc(req.Groups, func(group string) bool { return d.loop.Home(group).Phase == home.TakingOver }))
	}
	return image.None
}

// redirectIf returns the error that makes a refused client look for its coordinator again.
func redirectIf(refused bool) image.Code {
	if refused {
		return image.NotCoordinator
	}
	return image.None
}

// joinRefusal returns the error of a joining heartbeat that is refused in a phase. If its group stays on the daemon, it has met the end
// of the guard member, and has no other coordinator to look for.
func joinRefusal(phase home.Phase) image.Code {
	if phase.AtKafka() {
		return image.NotCoordinator
	}
	return image.CoordinatorLoadInProgress
}

func (d *Driver) atKafka(group string) bool { return d.loop.Home(group).Phase.AtKafka() }

// awaitReturn holds a reset while the guard member leaves. That is when scripts send one, and some admin clients do not retry.
func (d *Driver) awaitReturn(ctx context.Context, group string) {
	for range maxGuardWait / guardPoll {
		phase := d.loop.Home(group).Phase
		closed := phase == home.Returning || phase == home.Unguarded && d.published(group).closed
		if !closed || !d.leads.Load() || !await.Sleep(ctx, guardPoll) {
			return
		}
	}
}

func (d *Driver) admitJoin(group string, msg kmsg.Request) image.Code {
	switch phase := d.loop.Home(group).Phase; {
	case phase.AtKafka() || phase.Revokes():
		return joinRefusal(phase)
	case phase == home.None && (group == "" || !d.guardsAll()):
		return image.None
	}
	joining := joiner{group: d.joiningGroup(msg), kind: joiningKind(msg), at: time.Now()}
	d.mu.Lock()
	defer d.mu.Unlock()
	if r := d.startLocked(group); r != nil {
		if phase := d.loop.Home(group).Phase; r.closing || phase.Revokes() {
			return joinRefusal(phase)
		}
		r.joiner = joining
		r.maxSync = syncPatience(msg)
		r.beginWait()
		await.Signal(r.wake)
	}
	return image.None
}

// syncPatience returns how long the SyncGroup after a join may be held, or 0. The member's timeouts run meanwhile.
func syncPatience(msg kmsg.Request) time.Duration {
	req, ok := msg.(*kmsg.JoinGroupRequest)
	if !ok {
		return 0
	}
	millis := req.SessionTimeoutMillis
	if req.RebalanceTimeoutMillis > 0 { // version 0 has none
		millis = min(millis, req.RebalanceTimeoutMillis)
	}
	return time.Duration(millis) * time.Millisecond / 2
}

// noteLeave is for a member that leaves before the runner has seen it in the image.
func (d *Driver) noteLeave(group string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if r := d.runners[group]; r != nil {
		r.joiner.mayHaveLeft = !r.joiner.at.IsZero()
	}
}

// checkJoiner forgets the joiner after a leave, unless a member still waits in its join.
func (r *runner) checkJoiner(ctx context.Context) {
	r.mu.Lock()
	before := r.joiner
	r.mu.Unlock()
	if !before.mayHaveLeft {
		return
	}
	if has, err := r.loop.HasMembers(ctx, r.group); has || err != nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.joiner.at.Equal(before.at) {
		r.joiner = joiner{}
	}
}

func (d *Driver) awaitGuard(ctx context.Context, group string) image.Code {
	began := time.Now()
	d.awaitResume(ctx, group)
	for {
		changed := d.nextChange(group)
		phase := d.loop.Home(group).Phase
		if !d.leads.Load() || phase.Grants(d.pool.Status(group).Held, d.goesUnguarded(group, time.Since(began))) { // the loop declines on a follower
			return image.None
		}
		if phase != home.None && phase != home.Unguarded || !awaitChange(ctx, changed) {
			return joinRefusal(phase)
		}
	}
}

// nextChange returns a channel that is closed before the next action of a group's runner; nil: it has none.
func (d *Driver) nextChange(group string) <-chan struct{} {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.runners[group]
	if r == nil {
		return nil
	}
	if r.changed == nil {
		r.changed = make(chan struct{})
	}
	return r.changed
}

// awaitChange also returns after a while, for the time limits of its caller, and reports whether ctx goes on. Thousands of requests may
// wait at once, whose polling would keep the leader from its heartbeats.
func awaitChange(ctx context.Context, changed <-chan struct{}) bool {
	select {
	case <-changed:
	case <-time.After(10 * guardPoll):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// goesUnguarded reports whether a group's members need not wait for a guard member. Each join of a group that needs one starts a runner.
func (d *Driver) goesUnguarded(group string, held time.Duration) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	r := d.runners[group]
	if r == nil {
		return true
	}
	r.beginWait()
	return r.state.unguarded || time.Since(r.waiting) >= maxGuardWait || r.syncIsDue(held)
}

// syncIsDue needs Driver.mu.
func (r *runner) syncIsDue(held time.Duration) bool { return r.maxSync > 0 && held >= r.maxSync }

// beginWait needs Driver.mu.
func (r *runner) beginWait() {
	if r.waiting.IsZero() {
		r.waiting = time.Now()
	}
}
