package sim

import (
	"fmt"
	"runtime/debug"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/assignment"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/keyrange"
)

// world plays one episode.
type world struct {
	ep        *Episode
	now       time.Duration
	queue     queue
	dice      dice
	kafka     *kafka
	txns      *txnCoordinator
	cluster   *cluster
	cursors   *cursorLoop
	oracle    *oracle
	lanes     *laneWorld // nil: the episode has no lanes
	stats     Stats
	seats     []*process // who is at each seat; nil: nobody
	live      []*process // all that have not ended
	processes int
	joins     int
	hangs     []*hang
	ended     bool          // the operations are over: nothing goes wrong any more
	calm      time.Duration // until then nothing goes wrong
	silent    bool          // producers have stopped
	changedAt time.Duration // when a member last came, went or rejoined by itself, or a topic changed
	recreated time.Duration // when a topic was created again
	act       int           // of the end: 1 while handlers may hang on, 2 when they may not
	actEnds   time.Duration
	next      []func() // what follows at once
	still     int      // steps since time has passed
	failure   *Failure
	trace     func(format string, args ...any) // told what happens; nil: nobody asks

	wallClockError time.Duration // by which the coordinator's wall clock is ahead
}

// hang is a handler that takes long.
type hang struct {
	h   *handler
	end func()
}

// Failure is a broken rule.
type Failure struct {
	Seed   uint64
	Step   uint64
	At     time.Duration
	Reason string
}

func (f *Failure) Error() string {
	return fmt.Sprintf("episode %d, step %d, %.3fs: %s", f.Seed, f.Step, f.At.Seconds(), f.Reason)
}

// tooStill is how many steps at one instant can only be a circle.
const tooStill = 20_000

func (w *world) at(at time.Duration, do func())   { w.queue.add(max(at, w.now), do) }
func (w *world) after(d time.Duration, do func()) { w.at(w.now+d, do) }

// soon lets something happen at an instant: as part of this step, after what is being done, if that is but a moment away.
func (w *world) soon(at time.Duration, do func()) {
	if at > w.now+moment {
		w.at(at, do)
		return
	}
	w.next = append(w.next, do)
}

// moment is less than what two nodes of a network can tell apart.
const moment = 2 * time.Millisecond

// fail notes the first broken rule; the episode ends.
func (w *world) fail(format string, args ...any) {
	if w.failure == nil {
		w.failure = &Failure{Seed: w.ep.Seed, Step: w.stats.Steps, At: w.now, Reason: fmt.Sprintf(format, args...)}
	}
}

// faults tells whether things may go wrong now.
func (w *world) faults() bool { return !w.ended && w.now >= w.calm }

func newWorld(ep *Episode) *world {
	w := &world{ep: ep, dice: newDice(ep.Seed, 1), seats: make([]*process, max(ep.Setting.Seats, 1))}
	w.oracle = newOracle(w)
	w.kafka = newKafka(w, ep.Setting.Topics, ep.Setting.Partitions)
	w.txns = &txnCoordinator{w: w, dice: newDice(ep.Seed, 3), producers: make(map[int64]*producer)}
	w.oracle.present()
	if ep.Setting.Lanes.On {
		w.lanes = newLaneWorld(w)
	}
	w.cursors = &cursorLoop{w: w, dice: newDice(ep.Seed, 6), busy: make(map[event.GroupPartition]bool)}
	w.cluster = newCluster(w)
	return w
}

// Play plays an episode to its end, or to the first broken rule.
func Play(ep *Episode) (*Stats, *Failure) {
	w := newWorld(ep)
	w.play()
	return &w.stats, w.failure
}

func (w *world) play() {
	defer func() {
		if r := recover(); r != nil {
			w.fail("panic: %v\n%s", r, debug.Stack())
		}
	}()
	for _, op := range w.ep.Ops {
		w.at(op.At, func() { w.do(op) })
	}
	w.watchTopics()
	w.cursors.run()
	for i := range w.kafka.topics {
		w.produce(i)
	}
	end := time.Duration(0)
	if n := len(w.ep.Ops); n > 0 {
		end = w.ep.Ops[n-1].At
	}
	w.at(end+time.Millisecond, w.finale)
	for w.failure == nil {
		next, ok := w.queue.take()
		if !ok || next.at > end+time.Hour {
			return
		}
		if w.stats.Steps++; next.at > w.now {
			w.now, w.still = next.at, 0
		} else if w.still++; w.still > tooStill {
			w.fail("stuck: %d steps without any time passing", w.still)
		}
		next.do()
		for len(w.next) > 0 && w.failure == nil {
			do := w.next[0]
			w.next = w.next[1:]
			do()
		}
		w.next = w.next[:0]
		if w.settled() {
			return
		}
	}
}

// watchTopics tells the coordinator of topics now and then.
func (w *world) watchTopics() {
	w.cluster.watch()
	w.after(3*time.Second, w.watchTopics)
}

// produce appends to the partitions of a topic.
func (w *world) produce(place int) {
	s := &w.ep.Setting
	if w.silent {
		return
	}
	if t := w.kafka.topics[place]; t != nil {
		p := t.parts[w.dice.below(len(t.parts))]
		if quiet := s.QuietPartition && p.number == 0 && !w.ended; w.now >= p.closedTo && !quiet {
			w.append(p, 1+w.dice.below(s.Batch))
		}
	}
	w.after(w.dice.around(s.Rate/time.Duration(max(1, s.Partitions))), func() { w.produce(place) })
}

func (w *world) append(p *partition, n int) {
	p.append(w.dice, n, w.ep.Setting.NullKeys)
	for _, c := range w.live {
		if c.alive && w.now >= c.pausedTo && c.member.reads(p) {
			c.goOn()
		}
	}
}

func (w *world) wakeAll() {
	for _, p := range w.live {
		if p.alive && !p.pumping && w.now >= p.pausedTo {
			p.wake(p.dice.between(0, 5*time.Millisecond))
		}
	}
}

// enlist makes a process known.
func (w *world) enlist(p *process) {
	w.live = slices.DeleteFunc(w.live, func(o *process) bool { return !o.alive })
	w.live = append(w.live, p)
	w.seats[p.seat] = p
	w.changedAt = w.now
	if w.txns.dice.chance(w.ep.Setting.Transactional) {
		w.txns.initProducer(p)
	}
}

// hung notes a handler that takes long, so that it can be seen what it holds back.
func (w *world) hung(h *handler, end func()) {
	w.hangs = slices.DeleteFunc(w.hangs, func(g *hang) bool { return g.h.ended })
	w.hangs = append(w.hangs, &hang{h, end})
}

// mayBegin tells whether a partition may begin at an offset although what lies below was not processed.
func (w *world) mayBegin(p *partition, offset int64) bool {
	if p.grown || w.lanes != nil && !w.lanes.hasWorkers() { // consumers begin by their own policy
		return false
	}
	switch w.ep.Setting.Reset {
	case keyrange.ResetLatest, keyrange.ResetDuration:
		return offset <= p.end()
	case keyrange.ResetEarliest, keyrange.ResetNone:
	}
	return false
}

func (t *topic) forgotten() bool {
	for _, p := range t.parts {
		if p.view.image != nil || p.keys[0].view.known {
			return false
		}
	}
	return true
}

func position(offset int64, epoch int32) keyrange.Position {
	return keyrange.Position{Offset: offset, LeaderEpoch: epoch}
}

// config is the machine's configuration in this world.
func (w *world) config() group.Config {
	s := &w.ep.Setting
	cfg := group.DefaultConfig()
	cfg.MinSessionTimeout = 100 * time.Millisecond
	cfg.InitialRebalanceDelay = 50 * time.Millisecond
	cfg.Assign = assignment.KeyRange
	cfg.DrainTimeout, cfg.DrainPolicy = s.Drain, s.Policy
	cfg.PlainJoin, cfg.AlignTimeout = s.PlainJoin, s.Align
	cfg.MaxSteps, cfg.MaxRanges, cfg.MaxOwners = s.MaxSteps, s.MaxRanges, s.MaxOwners
	cfg.RebalancePause, cfg.LogCheck = s.Pause, s.LogCheck
	if s.Retention > 0 {
		cfg.OffsetsRetention, cfg.RetentionCheckInterval = s.Retention, s.Retention/10
	}
	if s.Lanes.On {
		cfg.Consumer.SessionTimeout = s.Session
		cfg.Lanes = group.LaneConfig{Inspects: true, Fenced: true, Enabled: true, Groups: func(string) bool { return s.Lanes.BySetting }}
	}
	return cfg
}
