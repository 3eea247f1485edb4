package groupsim

import (
	"fmt"
	"io"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"sort"
	"time"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
)

// The timeouts are far above what lost answers and failed proposals add up to, so only a client that stalls may be removed.
const (
	groupName        = "g"
	sessionTimeout   = 20 * time.Second
	rebalanceTimeout = 30 * time.Second
	settlingTime     = 3 * time.Minute
)

// world is one episode.
type world struct {
	cluster
	positions
	dice   *rand.Rand
	stats  *Stats
	trace  io.Writer // nil: none
	now    time.Duration
	agenda []action // by time
	broken error

	faultRate int        // percent of answers and proposals
	crowd     int        // the most clients
	orderly   bool       // no client crashes, stalls or is static, so that few rebalances wait for a session to end
	mix       []protocol // of new clients
	topics    []*topic
	clients   []*client // running
	started   int
	statics   map[string]*client // the newest of each instance id
	app       *application       // nil unless the subject is Streams

	// classicEpoch is the epoch at which a classic group last became a consumer group. As in Kafka, its target is the classic leader's.
	classicEpoch int32

	lastReq event.ReqID
	pending map[event.ReqID]func(event.Result)
}

type action struct {
	at time.Duration
	do func()
}

// Subject is the kind of group that is simulated.
type Subject int

// The subjects.
const (
	Consumers Subject = iota
	Streams
)

// Play plays the episode of a seed, adds to stats, and returns the first violation. The trace may be nil.
func (s Subject) Play(seed uint64, stats *Stats, trace io.Writer) (violation error) {
	w := &world{
		dice: rand.New(rand.NewPCG(seed, 848)), stats: stats, trace: trace,
		statics: make(map[string]*client), pending: make(map[event.ReqID]func(event.Result)),
	}
	defer func() {
		if p := recover(); p != nil {
			violation = fmt.Errorf("episode %d at %v: panic: %v\n%s", seed, w.now, p, debug.Stack())
		}
	}()
	if seed%5 == 1 { // no roll, so that recorded episodes stay as they are
		w.operatorLeaves = time.Hour
	}
	finale := w.finale
	if s == Streams {
		w.setUpStreams()
		finale = w.app.finale
	} else {
		w.setUp()
	}
	pace := pick(w, 500*time.Millisecond, 1500*time.Millisecond, 5*time.Second)
	if s == Streams { // a move by a warm-up takes several rebalances
		pace *= 3
	}
	for range 10 + w.dice.IntN(100) {
		w.disturb()
		w.run(w.upTo(pick(w, 20*time.Millisecond, pace/4, pace)))
	}
	finale()
	if w.broken != nil {
		return fmt.Errorf("episode %d %w", seed, w.broken)
	}
	return nil
}

func (w *world) setUp() {
	w.config = group.DefaultConfig()
	w.config.Assign, w.config.InitialRebalanceDelay, w.config.RebalancePause = assignment.KeyRange, 0, pick(w, 0, time.Second)
	w.config.Consumer.SessionTimeout = sessionTimeout
	w.config.Consumer.AssignmentInterval = pick(w, 0, 100*time.Millisecond, time.Second)
	w.config.Consumer.RebalanceInterval = pick(w, 0, 200*time.Millisecond)
	w.faultRate = pick(w, 0, 3, 10, 15)
	w.crowd, w.orderly = pick(w, 3, 4, 7), w.chance(50)
	w.mix = pick(w,
		[]protocol{java, franz}, []protocol{java, franz, eager, cooperative}, []protocol{java, eager, cooperative, cooperative},
		[]protocol{java, franz, keyRange}, []protocol{java, franz, eager, cooperative, keyRange},
	)
	w.boot()
	w.createTopics(4)
}

// run lets time pass.
func (w *world) run(d time.Duration) {
	for end := w.now + d; w.broken == nil; {
		next := end
		if len(w.agenda) > 0 {
			next = min(next, w.agenda[0].at)
		}
		if due, ok := w.leader.NextDeadline(); ok && due.Sub(origin) < next {
			w.now = max(w.now+1, due.Sub(origin))
			w.step(event.Tick{})
			continue
		}
		if w.now = max(w.now, next); next == end {
			return
		}
		a := w.agenda[0]
		w.agenda = slices.Delete(w.agenda, 0, 1)
		a.do()
	}
}

func (w *world) after(d time.Duration, do func()) {
	i := sort.Search(len(w.agenda), func(i int) bool { return w.agenda[i].at > w.now+d })
	w.agenda = slices.Insert(w.agenda, i, action{w.now + d, do})
}

func (w *world) violate(format string, args ...any) {
	if w.broken == nil {
		w.broken = fmt.Errorf("at %v: %s", w.now, fmt.Sprintf(format, args...))
	}
}

func (w *world) chance(percent int) bool { return w.dice.IntN(100) < percent }

func (w *world) fault() bool { return w.chance(w.faultRate) }

// upTo draws whole milliseconds, at least one.
func (w *world) upTo(d time.Duration) time.Duration {
	return time.Duration(1+w.dice.Int64N(d.Milliseconds())) * time.Millisecond
}

func pick[T any](w *world, from ...T) T { return from[w.dice.IntN(len(from))] }
