package sim

import (
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// groupName is the group that the oracle judges.
const groupName = "g"

// condition is where a process stands with the coordinator.
type condition uint8

const (
	apart   condition = iota // no member
	joining                  // JoinGroup is sent, or waits to be
	syncing                  // SyncGroup likewise
	settled                  // has its assignment
	leaving                  // LeaveGroup is sent, or will be as soon as nothing runs
)

// member is what distinguishes range members from plain ones.
type member interface {
	describe(j *event.Join)                       // what it says when it joins
	ready() bool                                  // may join now: nothing that would have to be finished before
	assign(r event.JoinResult) []image.Assignment // as leader of a classic generation
	synced(r event.SyncResult) bool               // takes its assignment; false: one that it cannot use
	lost()                                        // whatever it held is somebody else's
	pump()                                        // goes on with what it can
	reads(p *partition) bool                      // has something of it
	commit()                                      // tells how far it is, if it has to
	depart() bool                                 // gives back all that it can; true: nothing is left to give
}

// process is a consumer process.
type process struct {
	w        *world
	seat     int
	number   int
	dice     dice
	member   member
	plain    bool
	eager    bool
	alive    bool
	conn     *conn
	instance *string
	id       string
	gen      int32
	group    string
	client   lane.Client
	beats    *consumerSession // nil: it speaks the classic protocol
	unfit    bool             // its last join was refused for its protocols
	parted   bool             // it has sent its last request

	stand       condition
	joinedAs    event.JoinResult // the answer to its last JoinGroup
	rejoin      bool             // must join again
	asking      bool             // a JoinGroup is out
	tries       int              // how often it has sent JoinGroup, or meant to a little later
	acked       time.Duration    // when the last acknowledged heartbeat was sent
	beating     bool             // a heartbeat is out
	pausedTo    time.Duration
	deferred    []func() // what is to happen in it as soon as it wakes, in order
	cutTo       time.Duration
	troubled    time.Duration // until then a pause, a lost network or a crash of it explains what looks wrong
	explained   string        // why it may be out of step with the coordinator until its next sync; "": it may not
	explainedAt time.Duration
	hang        time.Duration // how long the next handler takes; 0: as usual
	handlers    []*handler
	pumping     bool
	rival       bool          // another process declares its instance id, or a worker of its: whichever did so last has it
	deaf        bool          // never joins again when it is told to
	zombie      bool          // its next commit goes out whatever the clock says
	breaks      int           // 2: its connection breaks when the next RELEASE is sent; 3: when it is served
	robbed      map[*key]bool // what was stolen from it since its last sync

	producer  *producer // nil: it uses no transactions
	inTxn     bool
	repeatTxn time.Duration // when a transaction commits all positions again
}

func newProcess(w *world, seat int) *process {
	w.processes++
	p := &process{w: w, seat: seat, number: w.processes, alive: true, dice: newDice(w.ep.Seed, uint64(100+w.processes)), gen: -1}
	p.group, p.client = groupName, lane.Client{ID: "c", Host: "/127.0.0.1"}
	p.conn = newConn(p)
	return p
}

func (p *process) String() string {
	kind := "range"
	if p.plain {
		kind = "plain"
	}
	return fmt.Sprintf("%s process %d of seat %d (%s)", kind, p.number, p.seat, p.id)
}

// judged tells whether the process is of the group that the oracle judges.
func (p *process) judged() bool { return p.group == groupName }

// at lets something happen in the process at an instant: later if it stands still then, never if it has ended.
func (p *process) at(at time.Duration, do func()) { p.w.at(at, p.awake(do)) }

// awake makes of something that happens in the process what happens when it does not stand still, and while it lives.
func (p *process) awake(do func()) func() {
	return func() {
		switch {
		case !p.alive:
		case p.w.now < p.pausedTo:
			p.deferred = append(p.deferred, do)
		default:
			do()
		}
	}
}

// resume lets a process that stood still go on.
func (p *process) resume() {
	p.pausedTo = p.w.now
	deferred := p.deferred
	p.deferred = nil
	for _, do := range deferred {
		p.at(p.w.now, do)
	}
}

func (p *process) after(d time.Duration, do func()) { p.at(p.w.now+d, do) }

// cut tells whether nothing of it gets through.
func (p *process) cut() bool { return p.w.now < p.cutTo }

// start begins the life of the process.
func (p *process) start() {
	p.acked = p.w.now
	p.stand = joining
	if p.beats != nil {
		p.beats.start()
	} else {
		p.after(p.dice.around(10*time.Millisecond), p.join)
	}
	p.after(p.beat(), p.heartbeat)
	p.after(p.w.ep.Setting.Commit, p.commitTimer)
}

func (p *process) beat() time.Duration {
	third := p.w.ep.Setting.Session / 3
	return third*3/4 + p.dice.between(0, third/4)
}

func (p *process) commitTimer() {
	p.after(p.w.ep.Setting.Commit/2+p.dice.around(p.w.ep.Setting.Commit/2), p.commitTimer)
	p.member.commit()
}

// wake lets the member go on after a while.
func (p *process) wake(d time.Duration) {
	if p.pumping {
		return
	}
	p.pumping = true
	p.after(d, func() {
		p.pumping = false
		p.goOn()
	})
}

// goOn lets the member go on with what it can.
func (p *process) goOn() {
	p.member.pump()
	if p.alive && p.stand == joining && p.rejoin && p.member.ready() {
		p.join()
	}
}

// overdue tells whether the process must take itself for expired.
func (p *process) overdue() bool { return p.w.now-p.acked > p.w.ep.Setting.Session*9/10 }

// reset breaks the connection.
func (p *process) reset() {
	if !p.conn.open {
		return
	}
	p.w.stats.add(ConnectionReset)
	p.w.lanes.fault(0)
	old := p.conn
	p.conn = newConn(p)
	p.beating = false
	old.giveUp()
}

// leave finishes what runs, gives back what it can, and leaves.
func (p *process) leave() {
	if p.stand == leaving {
		return
	}
	p.stand = leaving
	p.w.changedAt = p.w.now
	if _, waits := p.member.(*consumer); !waits { // a consumer's thread finishes its poll
		p.after(p.w.ep.Setting.Session, p.sayGoodbye)
	}
	p.wake(0)
}

// sayGoodbye leaves the group with whatever is left.
func (p *process) sayGoodbye() {
	if _, once := p.member.(*consumer); once && p.parted {
		return
	}
	if p.parted = true; p.beats != nil {
		p.beats.leave()
		return
	}
	if p.instance != nil || p.id == "" {
		p.end()
		return
	}
	l := event.Leave{Version: 5, Group: p.group, Members: []event.LeaveMember{{MemberID: p.id}}}
	p.w.stats.add(map[bool]Event{false: Leave, true: PlainLeave}[p.plain])
	p.conn.send("leave", func(id event.ReqID) event.Event { l.Req = id; return l }, p.w.ep.Setting.Session/2, func(event.Result) { p.end() })
}

// crash ends the process at once.
func (p *process) crash() {
	p.w.lanes.fault(0)
	p.w.stats.add(map[bool]Event{false: Crash, true: PlainCrash}[p.plain])
	p.end()
}

// end ends the process; what runs in it is never finished.
func (p *process) end() {
	if !p.alive {
		return
	}
	p.alive = false
	p.w.changedAt = p.w.now
	for _, h := range p.handlers {
		p.w.oracle.abort(h)
	}
	p.handlers = nil
	p.conn.giveUp()
	if m, ok := p.member.(*consumer); ok {
		m.disconnect()
	}
	if p.w.seats[p.seat] == p {
		p.w.seats[p.seat] = nil
	}
}

// arriving is told that a request of the process begins to be served.
func (p *process) arriving(r *request) {
	if r.name == "release" && p.breaks == 3 && p.alive {
		p.breaks = 0
		p.at(p.w.now, p.reset)
	}
	if r.name == "join" && r.late {
		p.w.stats.add(DelayedJoin)
		if p.instance != nil { // perhaps its first one: it stands for another process, and fences who is there
			for _, o := range p.w.live {
				if o.instance != nil && *o.instance == *p.instance {
					o.rival = true
					p.w.oracle.orphan(o, rivalry)
				}
			}
		}
		if p.plain && p.alive { // nothing in it says that it is old
			p.explain("a delayed join of a plain member gave up what it has got since")
		}
	}
}

// explain says why the process may be out of step with the coordinator until a sync that it sends from now on.
func (p *process) explain(why string) { p.explained, p.explainedAt = why, p.w.now }

// handle runs the handler of a record; done is called when it has finished, unless the process ends before.
func (p *process) handle(k *key, offset int64, worker string, lease uint64, done func(*handler)) *handler {
	h := p.w.oracle.start(p, k, offset, worker, lease)
	p.handlers = append(p.handlers, h)
	end := func() {
		if h.ended {
			return
		}
		p.handlers = slices.DeleteFunc(p.handlers, func(r *handler) bool { return r == h })
		p.w.oracle.finish(h)
		done(h)
		p.goOn()
	}
	d := p.dice.around(p.handlerTime())
	if p.w.lanes != nil && p.w.lanes.slow == k {
		d = slowHandler
		p.w.stats.add(SlowRecord)
	}
	if p.hang > 0 {
		d, p.hang = p.hang, 0
		p.w.lanes.fault(min(d, p.w.ep.Setting.Rebalance))
		p.w.stats.add(HungKey)
		p.w.hung(h, func() { p.at(p.w.now, end) })
	}
	p.after(d, end)
	return h
}

// handling tells whether a handler of the key runs in this process.
func (p *process) handling(k *key) bool {
	for _, h := range p.handlers {
		if h.key == k {
			return true
		}
	}
	return false
}
