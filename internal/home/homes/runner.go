package homes

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/home/handover"
)

// runner runs the machine of one group.
type runner struct {
	*Driver
	group string
	wake  chan struct{} // capacity 1: a member has joined, or the verdict has changed

	// Driver.mu guards these:
	state   published
	changed chan struct{} // closed when the state is published next; nil: nobody waits for that
	joiner  joiner
	closing bool          // the return of the empty group is being stored
	waiting time.Time     // since when members wait for a guard member; zero: none does
	maxSync time.Duration // see [syncPatience], for the last join; 0: no limit of its own

	producers map[string]producer // by transactional id; Driver.mu guards it

	// Only run uses these:
	machine handover.Machine
	hasTurn bool // it holds one of Driver.turns
	own     handover.Group
	version groupVersion // of own
	kind    kind         // of own, or of the joiner

	holdings holdings

	joinDelay time.Duration // a guess of the brokers' initial rebalance delay
	releasing time.Time     // since when it holds one of Driver.releases; zero: it holds none

	revoked      bool // the last return began with members
	pinsReported bool // a failure to end pins was logged
}

// published is the part of a machine's state that requests need.
type published struct {
	reason    string
	unguarded bool   // see [handover.Machine.StartsUnguarded]
	exposed   bool   // see [handover.Machine.Exposed]
	holdsOff  bool   // see [handover.Machine.HoldsOff]
	mayReturn bool   // see [handover.Machine.MayReturn]
	hidden    string // see [handover.View.Hidden]
	bound     string // see [handover.Group.Bound]
	closed    bool   // the daemon's group may refuse commits
	copied    uint64 // the last epoch in which the daemon's offsets were fit to be written

	holdings event.Holdings // that the daemon's group may assign; zero: it has no limit, or has yet to be told
	withheld int            // partitions that the guard member lacks beside a reader

	seeking    time.Time // since when a group with members has waited for the join or the resumption of its guard member; zero: it does not
	urgedUntil time.Time // see [Driver.Take]
	verdict    verdict
}

// joiner is the last member that has asked to join, which the image may not have yet.
type joiner struct {
	group handover.Group
	kind  kind
	at    time.Time // zero: the image has had members since

	mayHaveLeft bool // some member has asked to leave since
}

// joinTime is how long a join counts as in progress. One that takes longer is sent back, and counts anew.
const joinTime = time.Minute

type groupVersion struct {
	sequence  uint64
	stateTime int64
}

func (r *runner) run(ctx context.Context) {
	for ended := false; !ended; ended = r.end(ctx) {
		r.drive(ctx)
	}
}

// drive runs a new machine until it stops, or the term ends.
func (r *runner) drive(ctx context.Context) {
	defer r.pool.Forget(r.group)
	defer r.endTurn()
	defer r.endRelease(home.None)
	defer r.endHoldings(ctx)
	r.machine = handover.Machine{}
	var result handover.Result
	for view := r.observe(ctx); view != nil && ctx.Err() == nil; view = r.observe(ctx) {
		action := r.machine.Next(time.Now(), view, &result)
		if action.Op == handover.Stop {
			return
		}
		if view.Record.Phase != home.TakingOver && action.Record.Phase != home.TakingOver && action.Op != handover.Secure {
			r.endTurn()
		}
		r.endRelease(view.Record.Phase)
		r.publish(view, action.Op)
		result = r.performUnlessJoined(ctx, view, &action)
	}
}

// performUnlessJoined closes an empty group only if it is still empty, and admits no join until the record does the same. A member
// that joined in between would lose its first assignment at once.
func (r *runner) performUnlessJoined(ctx context.Context, view *handover.View, a *handover.Action) handover.Result {
	if a.Op != handover.Store || a.Record.Phase != home.Returning || len(view.Own.Members) > 0 || view.Joining {
		return r.perform(ctx, view.Record, a)
	}
	if !view.Guard.Contested && !r.awaitRelease(ctx) {
		return handover.Result{Outcome: handover.Pending}
	}
	r.mu.Lock()
	joined := time.Since(r.joiner.at) < joinTime
	r.closing = !joined
	r.mu.Unlock()
	if joined {
		return handover.Result{Outcome: handover.Pending}
	}
	result := r.perform(ctx, view.Record, a)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closing = false
	return result
}

// maxTakeovers bounds the running groups that are being taken over. Their requests share a connection, and their members pause.
const maxTakeovers = 24

var errNoTurn = errors.New("the takeover waits for those of other groups")

func (r *runner) awaitTurn(ctx context.Context) error {
	select {
	case r.turns <- struct{}{}:
		r.hasTurn = true
		return nil
	case <-ctx.Done():
		return errNoTurn
	}
}

func (r *runner) endTurn() {
	if r.hasTurn {
		<-r.turns
		r.hasTurn = false
	}
}

// end removes the runner, unless a member has joined since its last observation.
func (r *runner) end(ctx context.Context) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if ctx.Err() == nil && len(r.wake) > 0 {
		return false
	}
	delete(r.runners, r.group)
	return true
}

func (r *runner) publish(view *handover.View, op handover.Op) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.state.reason = r.machine.Reason()
	r.state.unguarded = r.machine.StartsUnguarded()
	r.state.closed = view.Record.Phase == home.Returning || r.state.closed && op == handover.Open
	r.state.mayReturn, r.state.hidden, r.state.bound = r.machine.MayReturn(), view.Hidden, view.Own.Bound
	r.publishGuard(view, op)
	if r.changed != nil {
		close(r.changed)
		r.changed = nil
	}
	if op == handover.Write {
		r.state.copied = view.Record.Epoch
	}
}

// observe returns nil once the loop is closed.
func (r *runner) observe(ctx context.Context) (v *handover.View) {
	select {
	case <-r.wake:
	default:
	}
	r.checkJoiner(ctx)
	var unsettled []string
	var deleted, paused bool
	parked, held := false, r.pool.Status(r.group).Held
	r.loop.ReadImage(func(st *image.State) {
		v = &handover.View{Record: r.loop.Home(r.group), Enabled: r.cfg.Enabled(), Selected: r.cfg.Selected(r.group), Mirrored: r.cfg.Mirrors()}
		v.Scaled = st.App(r.group) != nil
		im := st.Group(r.group)
		parked = im.HasParks() && len(im.Members) > 0
		v.Stored = im != nil
		paused = im.IsPaused() && !v.Record.Phase.AtKafka()
		v.Staged = im != nil && len(im.Staged) > 0
		v.Duplicates = wouldDuplicate(st, im)
		if im == nil {
			r.own, r.version = handover.Group{}, groupVersion{}
		} else if version := (groupVersion{im.Sequence, im.StateTime}); version != r.version {
			r.own, r.version = r.ownGroup(im), version
		}
		deleted = awaitsDeletion(st, r.group)
		unsettled = st.Unsettled(r.group, r.own.Spec.Topics)
		r.kind = kindOf(im, r.own.Spec)
		v.Restored = r.mirror.Restored(r.group, st.Link(r.group))
		v.NeverMirrored = !held && !v.Scaled && neverMirrored(st, im, r.isView, r.own.Spec.Topics)
	})
	if v == nil {
		return nil
	}
	v.Own = r.own
	if parked {
		v.Own.Bound, v.Own.Parked = cmp.Or(v.Own.Bound, "it has parked keys, which a return would deliver"), true
	}
	v.Guard = handover.Guard(r.pool.Status(r.group))
	if paused && (len(v.Own.Members) > 0 || !v.Guard.Contested) { // only a rollback of all members takes it to Kafka
		v.Own.Bound = cmp.Or(v.Own.Bound, pausedReason)
	}
	r.addRequests(v)
	if v.Scaled {
		v.Own.Bound = "it is scaled in place"
	}
	v.Guard.Leads = v.Guard.Leads && !deleted
	changed := r.noteTopics(v, unsettled)
	r.followHoldings(ctx, v)
	if v.Record.Phase == home.Guarded && (len(r.own.Spec.Topics) > 0 || len(r.own.Members) > 0 && !r.kind.ofConsumers()) {
		r.pool.Update(r.group, r.holdings.withKept(r.kind.guardSpec(r.own.Spec)))
	}
	if changed {
		r.pool.Hurry(r.group)
	}
	v.Hidden = r.hiddenAmong(v.Own.Spec.Topics)
	return v
}

// addRequests adds the joiner and the operator's wish to a view.
func (r *runner) addRequests(v *handover.View) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(v.Own.Members) > 0 || v.Record.Phase.AtKafka() {
		r.joiner = joiner{}
	}
	v.Urged = r.state.urged()
	if v.Record.Phase != home.OnKafka {
		r.state.verdict = verdict{}
	} else if verdict := r.state.verdict; verdict.missing != "" {
		v.Missing, v.Unused = verdict.missing.Error(), verdict.unused
	}
	if time.Since(r.joiner.at) < joinTime {
		v.Own, v.Joining = r.joiner.group, true
		r.kind = r.joiner.kind
	}
}
