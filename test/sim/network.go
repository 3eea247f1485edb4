package sim

import (
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
)

// conn is a connection of a process to the coordinator. What goes one way arrives in order; the other end serves one
// request after another.
type conn struct {
	w         *world
	owner     *process
	open      bool
	arrives   time.Duration // when the last request gets there
	returns   time.Duration // when the last answer gets back
	busy      bool
	waiting   []*request
	unsettled []*request // sent and not answered, in order
}

// request is a request on its way, being served, or on its way back.
type request struct {
	conn  *conn
	event func(event.ReqID) event.Event
	name  string
	due   time.Duration      // when it is given up; looked at with each heartbeat
	done  func(event.Result) // called in the process; nil result: lost
	ended bool
	there bool // it has arrived
	late  bool // the connection broke, and it arrived all the same
}

func newConn(p *process) *conn {
	return &conn{w: p.w, owner: p, open: true, arrives: -1, returns: -1}
}

// send puts a request on the wire. Done is called with the answer, or with nil when the connection is given up.
func (c *conn) send(name string, event func(event.ReqID) event.Event, timeout time.Duration, done func(event.Result)) {
	w := c.w
	r := &request{conn: c, event: event, name: name, due: w.now + timeout, done: done}
	c.unsettled = append(c.unsettled, r)
	before := c.arrives
	c.arrives = max(before, w.now+c.delay())
	if !c.owner.cut() {
		c.follow(before, c.arrives, func() {
			if c.open {
				c.arrive(r)
			}
		})
	}
}

// follow lets something happen at an instant, after what happens at the instant before it.
func (c *conn) follow(before, at time.Duration, do func()) {
	if before >= c.w.now {
		c.w.at(at, do)
		return
	}
	c.w.soon(at, do)
}

// stuck tells whether a request has waited too long.
func (c *conn) stuck() bool {
	for _, r := range c.unsettled {
		if c.w.now >= r.due {
			return true
		}
	}
	return false
}

func (c *conn) delay() time.Duration { return c.owner.dice.around(c.w.ep.Setting.Delay) }

// arrive gives a request to the coordinator, or lets it wait for the one before.
func (c *conn) arrive(r *request) {
	r.there = true
	if c.busy {
		c.waiting = append(c.waiting, r)
		return
	}
	c.busy = true
	c.serve(r)
}

func (c *conn) serve(r *request) {
	if c.w.trace != nil {
		c.w.trace("%s: %s arrives, late=%t", c.owner, r.name, r.late)
	}
	c.owner.arriving(r)
	c.w.cluster.deliver(r)
}

// answered sends an answer back and takes up the next request.
func (c *conn) answered(r *request, res event.Result) {
	if c.w.trace != nil {
		c.w.trace("%s: %s is answered, heard=%t: %s", c.owner, r.name, c.open && !c.owner.cut(), short(res))
	}
	if c.open && !c.owner.cut() {
		before := c.returns
		c.returns = max(before, c.w.now+c.delay())
		c.follow(before, c.returns, c.owner.awake(func() {
			if c.open && !r.ended {
				c.settle(r)
				r.done(res)
			}
		}))
	}
	if len(c.waiting) == 0 {
		c.busy = false
		return
	}
	next := c.waiting[0]
	c.waiting = c.waiting[1:]
	c.w.soon(c.w.now, func() { c.serve(next) })
}

func (c *conn) settle(r *request) {
	r.ended = true
	for i, u := range c.unsettled {
		if u == r {
			c.unsettled = append(c.unsettled[:i], c.unsettled[i+1:]...)
			return
		}
	}
}

// giveUp closes the connection from the process's side. What is on its way to the coordinator is lost, or comes late.
func (c *conn) giveUp() {
	if !c.open {
		return
	}
	c.open = false
	lost := c.unsettled
	c.unsettled = nil
	at := c.w.now
	for _, r := range lost {
		r.ended = true
		if !r.there && c.owner.dice.chance(700) {
			r.late = true
			at += c.owner.dice.around(300 * time.Millisecond)
			c.w.at(at, func() { c.arrive(r) })
		}
	}
	for _, r := range lost {
		if c.owner.alive {
			r.done(nil)
		}
	}
}
