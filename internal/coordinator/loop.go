package coordinator

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/coordinator/resolver"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/raftstore"
)

// This file is the one goroutine that runs the state machine of all groups. Requests from many connections, committed Raft entries, changes
// of leadership, lookups at Kafka and timeouts all change the same state. Instead of locking that state, they queue in one inbox. [Core]
// turns each input into output (proposals, responses and lookups), and the loop carries that out.
//
// For example, 100 OffsetCommit requests arrive while the loop is busy. Its next round takes all of them. The state machine checks each and
// makes a record of it. The loop proposes the first 64 records, and then the other 36; no client has a response yet. Suppose that Raft
// commits all 100 in one entry. That entry comes back through the inbox, and a later round applies it in parts of 48, 48 and 4 records. The
// responses of each part are sent before the next is applied. A follower applies the same entry, and has nobody to respond to.
//
// The steps are:
//
//  1. Any goroutine adds an input with push, do or call. Clients come through [Loop.Serve], and the log through handler.go.
//  2. run takes the whole inbox at once, and leaves an empty one.
//  3. round reads the clock, and handles the inputs in order: [Core.Serve] for a request, apply for a committed entry, and a function for
//     anything else. It then proposes the outcomes of transactions, and handles the deadlines that have passed (tick).
//  4. flush carries out the output: at the end of a round, after every 64 inputs, and before any work that may take long.
//  5. When the inbox is empty, sleep waits for an input or for the earliest deadline.
//
// After [Loop.Close], run handles the inputs that are still queued, and end fails the requests that still wait.
//
// The invariants are:
//
//   - Inputs take effect in the order in which they were pushed. [Loop.Lead] thus follows all entries of earlier terms, and a new leader
//     never decides on an outdated state.
//   - The loop never waits for Raft, Kafka or a client, and push never waits for the loop. Raft's goroutine hands entries to the loop, so a
//     loop that waited for Raft could deadlock (ADR 4). A wait for anything else would stall every group. Slow work runs on another
//     goroutine, and its result comes back through the inbox.
//   - A round handles its inputs before its deadlines. After a stall, heartbeats that are already queued then keep their members' sessions
//     alive. In the other order, a slow coordinator would expel healthy members.
//   - A committed record that cannot be applied ends the process. If this node skipped it, its state would differ from the other nodes'.
//   - Every input that push has accepted is handled, even during Close. Otherwise call would wait for ever, and a request would get no
//     response.
//
// Loop.mu guards only inbox, since and closed, and is not held while an input is handled. The core, the log, the timer and the state of the
// gauges belong to the loop's goroutine. Other goroutines reach them through do and call, or read the copies that the core publishes. Code
// on the loop must not use call, which would wait for itself.

// ErrClosed means that the loop has been closed.
var ErrClosed = errors.New("coordinator: closed")

// Loop drives a [Core] with one goroutine, one inbox and one timer. Every input of the state machine passes through the inbox, so the
// machine needs no lock.
type Loop struct {
	cfg       Config
	core      *Core
	log       Log // nil until Attach
	notices   *noticeLog
	turnovers turnovers
	withheld  withheldTasks
	leading   atomic.Bool // a copy of core.leading that other goroutines may read
	resolver  *resolver.Resolver
	txns      transactions
	isRange   func(group string) bool // a method value, stored once so that each commit need not allocate it

	configure    func(*group.Config) // the last argument of [Loop.Configure], to repeat after a Load; nil: none
	outsiders    outsiders
	commitOrder  commitOrder
	unready      sync.Map // the names of the streams groups whose last response had NotReady
	descriptions descriptions

	backlogsDue func()          // see [Loop.OnBacklogsDue]; may be nil
	found       []foundBacklogs // results of lookups that the machine has yet to get, oldest first

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	done   sync.WaitGroup

	mu     sync.Mutex
	inbox  []input
	since  time.Time // when the first input in the inbox arrived
	closed bool
	wake   chan struct{} // is signalled when the inbox gets its first input; capacity 1

	timer   <-chan time.Time // nil while no timer is set
	stop    func() bool      // stops the timer
	timerAt time.Time        // when the timer fires
	statsAt time.Time        // when the gauges were last updated
	stale   bool             // an update of the gauges was skipped, and the timer must make up for it
}

// input is one entry of the inbox; exactly one of its first three fields is set.
type input struct {
	req   *Request            // a request of a client, or a query of the daemon itself
	batch *Batch              // a committed Raft entry
	do    func(now time.Time) // anything else; the two frequent kinds have fields, which saves a closure for each
	check *markCheck          // may come with req
}

// mayTakeLong reports whether the cost of an input can grow with the size of a group. round flushes before such an input, so that the
// responses and proposals of earlier ones, which are mostly for other groups, do not wait for it. The cost of a function is not known, so
// it counts as long. For a committed entry, apply decides.
func (in *input) mayTakeLong() bool {
	if in.req == nil {
		return in.do != nil
	}
	key := kmsg.Key(in.req.Key)
	return key == kmsg.JoinGroup || key == kmsg.SyncGroup || key == kmsg.LeaveGroup || key == kmsg.DescribeGroups
}

// New returns a running loop. It serves once [Loop.Attach] has given it a log and the log has called [Loop.Lead].
func New(cfg Config) *Loop {
	cfg.setDefaults()
	l := &Loop{
		cfg:     cfg,
		core:    NewCore(cfg.Group),
		notices: newNoticeLog(cfg.Logger, cfg.Metrics), turnovers: make(turnovers), withheld: make(withheldTasks),
		wake: make(chan struct{}, 1),
	}
	l.core.laneSource = cfg.Lanes
	l.isRange = l.core.assigned.isRange
	l.core.deadline.timeout = cfg.Group.OffsetCommitTimeout
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.resolver = resolver.New(l.ctx, resolver.Config{
		Topics: cfg.Topics, Offsets: cfg.Offsets, Groups: loopGroups{l}, Image: l.core.topics, Clock: cfg.Clock, Logger: cfg.Logger,
		TopicFailed: cfg.Metrics.topicsFailed.Inc, EndFailed: cfg.Metrics.endsFailed.Inc, Timing: cfg.Timing,
	})
	l.startTransactions()
	l.done.Go(l.run)
	l.done.Go(l.resolver.Run)
	return l
}

// Attach gives the loop its log. A proposal that is made before then fails with COORDINATOR_NOT_AVAILABLE.
func (l *Loop) Attach(log Log) {
	l.do(func(time.Time) { l.log = log })
}

// Close fails all waiting requests with COORDINATOR_NOT_AVAILABLE or NOT_COORDINATOR, and ends the loop. Later requests get
// COORDINATOR_NOT_AVAILABLE.
func (l *Loop) Close() {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		l.done.Wait()
		return
	}
	l.closed = true
	l.mu.Unlock()
	l.cancel()
	l.done.Wait()
}

// push adds an input to the inbox, which has no size limit, and does not wait for the loop. It returns false, and drops the input, if the
// loop has been closed.
func (l *Loop) push(in input) bool {
	l.mu.Lock()
	if l.closed {
		l.mu.Unlock()
		return false
	}
	l.inbox = append(l.inbox, in)
	first := len(l.inbox) == 1
	if first {
		l.since = l.cfg.Clock.Now()
	}
	l.mu.Unlock()
	// Only the first input has to wake the loop, which takes the later ones along with it.
	if first {
		select {
		case l.wake <- struct{}{}:
		default:
		}
	}
	return true
}

// do queues f to run on the loop, and does not wait for it. It returns false if the loop has been closed.
func (l *Loop) do(f func(now time.Time)) bool { return l.push(input{do: f}) }

// call runs f on the loop and waits for it, or returns [ErrClosed]. The wait always ends, because an input that push has accepted is
// handled even during Close. It must not be called on the loop.
func (l *Loop) call(f func(now time.Time)) error {
	end := make(chan struct{})
	if !l.do(func(now time.Time) { f(now); close(end) }) {
		return ErrClosed
	}
	<-end
	return nil
}

// maxInbox is the largest capacity of an inbox that is reused. A larger one is left from a burst, and is freed.
const maxInbox = 1 << 14

// flushEvery is how many inputs a round handles at most between two flushes. Raft can then replicate the first proposals of a long round
// while the loop handles the rest.
const flushEvery = 64

// run is the loop's goroutine. Two slices take turns as the inbox, so that other goroutines fill one while the loop handles the other.
func (l *Loop) run() {
	var batch []input
	for {
		l.mu.Lock()
		batch, l.inbox = l.inbox, batch[:0]
		closed, since := l.closed, l.since
		l.mu.Unlock()
		if len(batch) == 0 {
			if closed {
				l.end()
				return
			}
			l.sleep()
			continue
		}
		l.round(batch, since)
		clear(batch)
		if cap(batch) > maxInbox {
			batch = nil
		}
	}
}

// round handles the inputs that were in the inbox together, all with one reading of the clock. since is when the first of them arrived.
// Inputs are handled before deadlines, so that after a stall the queued heartbeats keep their members' sessions alive.
func (l *Loop) round(batch []input, since time.Time) {
	now := l.cfg.Clock.Now()
	l.cfg.Metrics.round(len(batch), now.Sub(since))
	for i := range batch {
		in := &batch[i]
		if in.mayTakeLong() {
			l.flush(now)
		}
		switch {
		case in.check != nil:
			l.serveIfProven(now, in.req, in.check)
		case in.req != nil:
			l.core.Serve(now, in.req)
		case in.batch != nil:
			l.apply(now, in.batch)
		default:
			in.do(now)
		}
		if i%flushEvery == flushEvery-1 {
			l.flush(now)
		}
	}
	l.decideTransactions(now)
	l.tick(now)
	l.flush(now)
	l.gauge(now)
}

// replyEvery is how many commands of a committed entry are applied at most before their responses are sent. The connections' goroutines
// then write those responses while the loop applies the rest.
const replyEvery = 48

// apply applies a committed entry in parts, and flushes between them.
func (l *Loop) apply(now time.Time, b *Batch) {
	// partEnd begins a new part at each later RangeUpdate. One at the very start needs this flush, for the output of earlier inputs.
	if len(b.Commands) > 0 && image.IsRangeUpdate(b.Commands[0]) {
		l.flush(now)
	}
	for from := 0; ; {
		to := partEnd(b.Commands, from)
		if err := l.core.applyPart(now, b, from, to, l.cfg.Metrics.proposed); err != nil {
			l.cfg.Fatal(err)
			panic(err) // Fatal must not return, and the loop must not go on if it does
		}
		if to == len(b.Commands) {
			return
		}
		l.flush(now)
		from = to
	}
}

// partEnd returns the end, exclusive, of the part that begins at from. A part ends before a RangeUpdate: applying one makes the leader
// reconcile that range group, which may take long, and the responses to earlier commands should not wait for that.
func partEnd(commands [][]byte, from int) int {
	end := min(from+replyEvery, len(commands))
	for i := from + 1; i < end; i++ {
		if image.IsRangeUpdate(commands[i]) {
			return i
		}
	}
	return end
}

// tick handles the deadlines that have passed, such as the ends of sessions and the timeouts of proposals.
func (l *Loop) tick(now time.Time) {
	if at, ok := l.core.NextDeadline(); ok && !at.After(now) {
		l.flush(now) // a deadline may cause long work on a large group, for which earlier output should not wait
		l.core.Tick(now)
	}
}

// sleep waits for an input, for Close or for the timer. If the timer fires, it handles the deadlines that have passed.
func (l *Loop) sleep() {
	l.arm()
	select {
	case <-l.wake:
		return
	case <-l.ctx.Done():
		return
	case <-l.timer:
	}
	l.timer, l.stop = nil, nil
	now := l.cfg.Clock.Now()
	l.core.Tick(now)
	l.flush(now)
	l.gauge(now)
}

// arm makes sure that the timer fires no later than the next deadline. It keeps a timer that will fire too early: heartbeats postpone
// deadlines all the time, and a needless wake-up is cheaper than a new timer for each.
func (l *Loop) arm() {
	at, ok := l.core.NextDeadline()
	// A skipped update of the gauges is a deadline too. Otherwise an idle coordinator would go on showing old values.
	if due := l.statsAt.Add(statPause); l.stale && (!ok || due.Before(at)) {
		at, ok = due, true
	}
	if !ok || l.timer != nil && !at.Before(l.timerAt) {
		return
	}
	if l.stop != nil {
		l.stop()
	}
	l.timerAt = at
	l.timer, l.stop = l.cfg.Clock.NewTimer(max(0, at.Sub(l.cfg.Clock.Now())))
}

// flush carries out the core's output. Responses go last, because notices and proposals may point into a request's memory, which its
// response releases. A proposal that the log refuses causes more output, so flush repeats until there is none.
func (l *Loop) flush(now time.Time) {
	for {
		out := l.core.Take()
		if out.empty() {
			return
		}
		for i := range out.Notices {
			l.notices.write(now, &out.Notices[i])
			l.withheld.note(now, &out.Notices[i])
			l.turnovers.note(&out.Notices[i])
		}
		var refused []refusal
		for _, p := range out.Proposals {
			cmd := l.core.Command(p)
			if err := l.propose(p.Ref, cmd); err != nil {
				// The client only gets UNKNOWN_SERVER_ERROR, and nothing else logs the cause.
				if errors.Is(err, raftstore.ErrTooLarge) {
					l.cfg.Logger.Warn("a record is too large for the Raft log; its request is refused", zap.Int("bytes", len(cmd)))
				}
				if errors.Is(err, raftstore.ErrClosed) {
					// This node is stopping, and is about to hand over its leadership. The client should look for the next coordinator, not
					// retry here.
					err = raftstore.ErrNotLeader
				}
				refused = append(refused, refusal{p.Ref, err})
				continue
			}
			// This is a planted fault, off in normal builds, which the tests of durability must find: a commit is answered before Raft has
			// committed it.
			if plant.EarlyAck {
				if waiting, ok := l.core.pending.get(p.Ref); ok && waiting.rec != nil {
					_ = l.core.applyOne(now, l.core.index, p.Ref, nil, nil)
				}
			}
		}
		if len(out.OffsetRequests) > 0 {
			// The requests are copied because another goroutine sends them, and Reset reuses the slice.
			l.requestOffsets(slices.Clone(out.OffsetRequests))
		}
		if !out.LaneLookups.Empty() {
			l.lookUpLanes(out.LaneLookups)
		}
		if out.Confirm {
			l.confirm()
		}
		for i := range out.Replies {
			r := &out.Replies[i]
			// This node could not serve the request because it does not lead. If the request came through the relay, the relay decides
			// whether the next leader gets it, so that the client may never see the error.
			if r.Outcome != outcomeServed {
				if to, ok := r.To.(Decliner); ok {
					to.Decline(r.Resp, r.Outcome == outcomeUntouched)
					continue
				}
			}
			l.cfg.Metrics.countResponse(r.Key, r.Code)
			if r.Refused != nil {
				l.cfg.Metrics.refusedRanges(r.Refused)
			}
			r.To.Reply(r.Resp)
		}
		l.core.Reset()
		// Refusals are reported only now, because they add to the output, which Reset would have discarded.
		for _, r := range refused {
			l.core.Failed(now, []uint64{r.ref}, l.code(r.err), false)
		}
	}
}

// refusal is a proposal that the log did not accept.
type refusal struct {
	ref uint64
	err error
}

func (l *Loop) propose(ref uint64, cmd []byte) error {
	if l.log == nil {
		return errNoLog
	}
	return l.log.Propose(ref, cmd)
}

var errNoLog = errors.New("coordinator: no log is attached yet")

// confirm has the log verify that this node is still the leader. The core holds back the responses to reads until then, because a deposed
// leader could return outdated offsets. The result comes back through the inbox.
func (l *Loop) confirm() {
	end := func(err error) { l.do(func(time.Time) { l.core.Confirmed(err) }) }
	if l.log == nil {
		end(errNoLog)
		return
	}
	l.log.Confirm(end)
}

// code maps an error of the log to the client's error code. NOT_COORDINATOR makes the client look for another coordinator,
// UNKNOWN_SERVER_ERROR makes it give up, and COORDINATOR_NOT_AVAILABLE makes it retry.
func (l *Loop) code(err error) image.Code {
	switch {
	case errors.Is(err, raftstore.ErrNotLeader):
		return image.NotCoordinator
	case errors.Is(err, raftstore.ErrTooLarge): // Kafka responds likewise when a group does not fit into one record
		return image.UnknownServerError
	}
	return image.CoordinatorNotAvailable
}

// end is the loop's last act. It resigns, which fails all requests that still wait, and sends those responses.
func (l *Loop) end() {
	if l.stop != nil {
		l.stop()
	}
	now := l.cfg.Clock.Now()
	l.core.Resign(now)
	l.leading.Store(false)
	l.flush(now)
}
