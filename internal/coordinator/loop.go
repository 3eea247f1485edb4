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

	"github.com/coordinatord/coordinatord/group"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/coordinator/resolver"
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/raftstore"
)

// ErrClosed means that the loop has been closed.
var ErrClosed = errors.New("coordinator: closed")

// Loop owns a [Core], with one goroutine, one inbox and one timer. Every input of the state machine passes through the inbox in order,
// so the machine needs no lock.
type Loop struct {
	cfg       Config
	core      *Core
	log       Log // nil until Attach
	notices   *noticeLog
	turnovers turnovers
	withheld  withheldTasks
	leading   atomic.Bool
	resolver  *resolver.Resolver
	txns      transactions
	isRange   func(group string) bool // bound once, so that a commit does not allocate it

	configure   func(*group.Config) // see Configure; nil: it has not been called
	outsiders   outsiders
	commitOrder commitOrder
	unready     sync.Map // the names of the streams groups whose last response had NotReady

	backlogsDue func()          // see [Loop.OnBacklogsDue]; may be nil
	found       []foundBacklogs // oldest first

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	done   sync.WaitGroup

	mu     sync.Mutex
	inbox  []input
	since  time.Time // arrival time of the first input in the inbox
	closed bool
	wake   chan struct{}

	timer   <-chan time.Time
	stop    func() bool
	timerAt time.Time
	statsAt time.Time
	stale   bool // the gauges may be out of date
}

// input is one entry of the inbox; exactly one field is set.
type input struct {
	req   *Request
	batch *Batch
	do    func(now time.Time) // any rare kind of input
}

// mayTakeLong reports whether the cost of an input can grow with the size of a group. The responses and proposals of earlier inputs, which
// are mostly of other groups, do not wait for it.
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

// Attach gives the loop its log; proposals wait for it.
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

// push adds an input to the inbox; false means that the loop has been closed.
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
	if first {
		select {
		case l.wake <- struct{}{}:
		default:
		}
	}
	return true
}

func (l *Loop) do(f func(now time.Time)) bool { return l.push(input{do: f}) }

// call runs f on the loop and waits for it. Inputs that were pushed before Close are always handled.
func (l *Loop) call(f func(now time.Time)) error {
	end := make(chan struct{})
	if !l.do(func(now time.Time) { f(now); close(end) }) {
		return ErrClosed
	}
	<-end
	return nil
}

// maxInbox is the largest capacity that is kept after a burst.
const maxInbox = 1 << 14

// flushEvery bounds how long the first of many inputs waits for the others before its proposal goes out.
const flushEvery = 64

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

// round handles a batch of inputs with one reading of the clock; since is when the first arrived. Inputs are handled before deadlines,
// so that after a stall the queued heartbeats keep their members' sessions alive.
func (l *Loop) round(batch []input, since time.Time) {
	now := l.cfg.Clock.Now()
	l.cfg.Metrics.round(len(batch), now.Sub(since))
	for i := range batch {
		in := &batch[i]
		if in.mayTakeLong() {
			l.flush(now)
		}
		switch {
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

// replyEvery is how many commands of a batch are applied before their responses are sent. Other cores then write those responses while
// the rest is applied.
const replyEvery = 48

func (l *Loop) apply(now time.Time, b *Batch) {
	if len(b.Commands) > 0 && image.IsRangeUpdate(b.Commands[0]) {
		l.flush(now)
	}
	for from := 0; ; {
		to := partEnd(b.Commands, from)
		if err := l.core.applyPart(now, b, from, to, l.cfg.Metrics.proposed); err != nil {
			l.cfg.Fatal(err)
			panic(err)
		}
		if to == len(b.Commands) {
			return
		}
		l.flush(now)
		from = to
	}
}

// partEnd returns up to which command the next responses are gathered. They wait for no RangeUpdate, after which a group is reconciled.
func partEnd(commands [][]byte, from int) int {
	end := min(from+replyEvery, len(commands))
	for i := from + 1; i < end; i++ {
		if image.IsRangeUpdate(commands[i]) {
			return i
		}
	}
	return end
}

func (l *Loop) tick(now time.Time) {
	if at, ok := l.core.NextDeadline(); ok && !at.After(now) {
		l.flush(now) // a deadline may reconcile a large group
		l.core.Tick(now)
	}
}

// sleep waits for an input or for the next deadline.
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

// arm sets the timer. A timer that would fire too early is kept: heartbeats postpone deadlines all the time, and a spurious wake-up is
// cheaper than a new timer for each.
func (l *Loop) arm() {
	at, ok := l.core.NextDeadline()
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

// flush carries out the core's output until there is none left.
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
				if errors.Is(err, raftstore.ErrTooLarge) { // not logged anywhere else
					l.cfg.Logger.Warn("a record is too large for the Raft log; its request is refused", zap.Int("bytes", len(cmd)))
				}
				if errors.Is(err, raftstore.ErrClosed) {
					err = raftstore.ErrNotLeader // this node is about to hand leadership over
				}
				refused = append(refused, refusal{p.Ref, err})
				continue
			}
			if plant.EarlyAck {
				if waiting, ok := l.core.pending.get(p.Ref); ok && waiting.rec != nil {
					_ = l.core.applyOne(now, l.core.index, p.Ref, nil, nil)
				}
			}
		}
		if len(out.OffsetRequests) > 0 {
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
		for _, r := range refused {
			l.core.Failed(now, []uint64{r.ref}, l.code(r.err), false)
		}
	}
}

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

func (l *Loop) confirm() {
	end := func(err error) { l.do(func(time.Time) { l.core.Confirmed(err) }) }
	if l.log == nil {
		end(errNoLog)
		return
	}
	l.log.Confirm(end)
}

// code maps an error of the log to the client's error code: find another coordinator, give up, or retry.
func (l *Loop) code(err error) image.Code {
	switch {
	case errors.Is(err, raftstore.ErrNotLeader):
		return image.NotCoordinator
	case errors.Is(err, raftstore.ErrTooLarge): // as Kafka, when a group does not fit into one record
		return image.UnknownServerError
	}
	return image.CoordinatorNotAvailable
}

// end fails the requests that are still waiting.
func (l *Loop) end() {
	if l.stop != nil {
		l.stop()
	}
	now := l.cfg.Clock.Now()
	l.core.Resign(now)
	l.leading.Store(false)
	l.flush(now)
}
