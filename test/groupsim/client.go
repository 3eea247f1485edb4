package groupsim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
)

// protocol names the model of a client.
type protocol string

const (
	java        protocol = "java"  // consumer protocol; sends only the fields that have changed
	franz       protocol = "franz" // consumer protocol; acknowledges with a full request, and takes a new id when it is unknown
	eager       protocol = "eager"
	cooperative protocol = "coop"
	keyRange    protocol = "range"
)

func (p protocol) byEpoch() bool { return p == java || p == franz }

// holding is what a client consumes of a partition.
type holding struct {
	topic     string
	id        image.TopicID // zero: the client knows topics by name
	partition int32
	slots     keyrange.Range
	lease     keyrange.Lease
}

func (h holding) String() string { return fmt.Sprintf("%s-%d", h.topic, h.partition) }

// client is one process, and what all models share. It has one request under way, and commits beside that.
type client struct {
	w        *world
	name     string
	protocol protocol
	next     func() // sends the model's next request
	instance *string
	id       string
	epoch    int32 // or generation

	names           []string
	regex           string
	assignor        *string
	settingsChanged bool
	metadataChanged bool

	held     []holding
	releases int // how often held has shrunk

	turn         int // cancels what was scheduled or awaited before
	waiting      bool
	failures     int       // heartbeats in a row without an answer
	unanswered   int       // requests that the leader has parked
	downgraded   bool      // the group has become classic since the client last sent a join
	reported     []holding // in its last report of owned partitions
	stopped      bool
	stalledUntil time.Duration
	excused      bool // it has overrun a timeout or was removed, so it may be a zombie
	released     bool // its static leave was acknowledged
	mayCollide   bool // the former owner of its instance id may still be a member
}

func (w *world) startClient(instance string) {
	// A parked join of the former process counts as a second running one: either of the two may be fenced.
	former := w.statics[instance]
	if former != nil && (!former.stopped || former.unanswered > 0) {
		return
	}
	w.started++
	c := &client{w: w, protocol: pick(w, w.mix...)}
	c.name = fmt.Sprint(c.protocol, w.started)
	if instance != "" {
		c.instance, c.mayCollide, w.statics[instance] = &instance, former != nil && !former.released, c
	}
	if c.protocol.byEpoch() {
		c.id, c.next = c.name, (&consumerClient{client: c}).heartbeat
	} else {
		c.next = (&classicClient{client: c}).request
	}
	w.clients = append(w.clients, c)
	c.subscribe()
	c.next()
	c.autoCommit()
}

func (c *client) subscribe() {
	c.names, c.regex, c.settingsChanged = strings.Split(pick(c.w, "a", "ab", "ab", "ab", "abc", "bc"), ""), "", true
	if c.protocol.byEpoch() && c.w.chance(25) {
		c.names, c.regex = c.names[:c.w.dice.IntN(2)], pick(c.w, "[ab]", "[bc]", "[c]")
	}
}

func (c *client) subscribes(topic string) bool {
	return slices.Contains(c.names, topic) || strings.Contains(c.regex, topic)
}

// later runs a part of the process, unless that has ended by then.
func (c *client) later(d time.Duration, do func()) {
	c.w.after(d, func() {
		switch {
		case c.stopped:
		case c.w.now < c.stalledUntil:
			c.later(c.stalledUntil-c.w.now, do)
		default:
			do()
		}
	})
}

// sleep schedules the next request, in place of one that was scheduled before.
func (c *client) sleep(d time.Duration) {
	c.turn++
	turn := c.turn
	c.later(d, func() {
		if c.turn == turn {
			c.next()
		}
	})
}

func (c *client) backOff() { c.sleep(c.w.upTo(200 * time.Millisecond)) }

// await returns the id for a request.
func await[R event.Result](c *client, lost R, hear func(R)) event.ReqID {
	return c.w.expect(listen(c, lost, hear))
}

// listen returns the way back for the answer to a request. If the connection breaks, the client hears lost, while the request may still be parked.
func listen[R event.Result](c *client, lost R, hear func(R)) func(event.Result) {
	c.turn++
	c.waiting = true
	deliver := func(within time.Duration, r R) {
		c.later(c.w.upTo(within), func() {
			c.waiting = false
			c.w.log(c.name+" hears", r)
			hear(r)
		})
	}
	broken := c.w.fault()
	if broken {
		c.w.count("lost answer")
		deliver(300*time.Millisecond, lost)
	}
	c.unanswered++
	return func(r event.Result) {
		if c.unanswered--; !broken {
			deliver(pick(c.w, 5*time.Millisecond, 100*time.Millisecond), r.(R))
		}
	}
}

func (c *client) send(request event.Event) {
	c.w.log(c.name, request)
	c.w.step(request)
}

func retriable(code image.Code) bool {
	return code == image.CoordinatorNotAvailable || code == image.NotCoordinator || code == image.CoordinatorLoadInProgress
}

// consume replaces what the client consumes.
func (c *client) consume(list []holding) {
	if len(without(c.held, list)) > 0 {
		c.releases++
	}
	if !slices.Equal(c.held, list) {
		c.held = list
		c.w.log(c.name+" consumes", list)
		c.w.checkExclusive(c)
	}
}

func without(list, others []holding) []holding {
	return slices.DeleteFunc(slices.Clone(list), func(h holding) bool { return slices.Contains(others, h) })
}

// revoke runs the application's callback, which commits and may be slow.
func (c *client) revoke(done func()) {
	c.w.count("revocation")
	d := c.w.upTo(pick(c.w, 10*time.Millisecond, 300*time.Millisecond, 3*time.Second))
	if c.w.fault() && c.w.chance(10) {
		c.w.count("stuck revocation")
		c.excused, d = true, d+rebalanceTimeout
	}
	c.commit()
	c.later(d, done)
}

func (c *client) autoCommit() {
	c.commit()
	c.later(c.w.upTo(6*time.Second), c.autoCommit)
}

// commit sends the offsets of all that a plain client holds. The request may be overtaken by heartbeats.
func (c *client) commit() {
	request := &event.Commit{Version: 9, Group: groupName, MemberID: c.id, InstanceID: c.instance, Generation: c.epoch, Retention: -1}
	for _, h := range c.held {
		if t := c.w.topic(h.topic); t.name != "c" { // which may be deleted before the commit is applied
			request.Topics = append(request.Topics, image.OffsetTopic{Name: t.name, ID: t.id, Partitions: []image.OffsetPartition{c.w.newOffset(t, h.partition)}})
			request.Ends = append(request.Ends, int64(len(c.w.sent)))
		}
	}
	if len(request.Topics) == 0 || c.protocol == keyRange {
		return
	}
	releases := c.releases
	c.w.after(c.w.upTo(300*time.Millisecond), func() {
		request.Req = c.w.expect(func(r event.Result) {
			if c.releases == releases {
				c.w.checkCommit(c, request, r.(*event.CommitResult))
			}
		})
		c.send(request)
	})
}

// leave closes the client, which does not wait for the request under way.
func (c *client) leave() {
	c.stop()
	h := &event.ConsumerHeartbeat{Version: 1, Group: groupName, MemberID: c.id, InstanceID: c.instance, RebalanceTimeout: -1}
	switch {
	case c.protocol.byEpoch() && c.instance != nil:
		c.w.count("static leave")
		h.Epoch, h.Req = event.EpochAway, c.w.expect(func(r event.Result) {
			c.released = r.(*event.ConsumerHeartbeatResult).Code == image.None
		})
		c.send(h)
	case c.protocol.byEpoch():
		c.w.count("leave")
		h.Epoch, h.Req = event.EpochLeave, c.w.expect(func(event.Result) {})
		c.send(h)
	case c.instance == nil:
		c.w.count("leave")
		c.send(event.Leave{Req: c.w.expect(func(event.Result) {}), Version: 5, Group: groupName, Members: []event.LeaveMember{{MemberID: c.id}}})
	}
}

func (c *client) stop() {
	c.w.log(c.name, "stops")
	c.consume(nil)
	c.stopped = true
	c.w.clients = slices.DeleteFunc(c.w.clients, func(other *client) bool { return other == c })
}
