package groupsim

import (
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// checkExclusive demands that no other live client consumes what c does.
func (w *world) checkExclusive(c *client) {
	if w.app != nil {
		w.app.checkOneProtocol()
	}
	for _, other := range w.clients {
		if other == c || other.excused || c.excused {
			continue
		}
		for _, h := range c.held {
			if slices.ContainsFunc(other.held, func(o holding) bool { return h.overlaps(o) && w.certain(h) && w.certain(o) }) {
				w.violate("%s and %s both consume %s", c.name, other.name, h)
			}
		}
	}
}

func (h holding) overlaps(o holding) bool {
	return h.topic == o.topic && h.partition == o.partition && !h.slots.Overlap(o.slots).Empty()
}

// certain tells whether a holding is known to be of a topic that exists. A name alone does not tell that once a topic was deleted.
func (w *world) certain(h holding) bool {
	return len(w.topic(h.topic).former) == 0 || h.id != (image.TopicID{}) && !w.deleted(h)
}

// checkCommit judges the answer to a client that has consumed the partitions of a commit ever since it made the commit (KIP-1251).
func (w *world) checkCommit(c *client, request *event.Commit, r *event.CommitResult) {
	for _, code := range append([]image.Code{r.Code}, r.Partitions...) {
		switch {
		case code == image.None:
		case retriable(code), c.excused, w.app != nil:
			return
		case !c.protocol.byEpoch() && (code == image.RebalanceInProgress || code == image.IllegalGeneration):
			return // the classic protocol refuses commits across a rebalance
		default:
			w.violate("a commit of %s, which owns the partitions, is refused with %s", c.name, code)
		}
	}
	w.count("owner's commit")
	if request.Generation < c.epoch {
		w.count("owner's commit in an older epoch")
	}
}

// checkRefusal judges a code that ends a client or its membership.
func (w *world) checkRefusal(c *client, code image.Code) {
	switch {
	case c.excused:
	case w.app != nil: // a classic client among stream threads, which may take the group at any time
	case code == image.UnreleasedInstanceID && c.mayCollide:
	case code == image.FencedMemberEpoch && c.failures > 1:
		// KIP-848 makes up for one lost answer.
	case code == image.FencedMemberEpoch && c.failures > 0 && slices.ContainsFunc(c.reported, w.deleted):
		// A range group forgets a deleted topic at once, so the client seems to own a foreign partition.
	case code == image.IllegalGeneration && c.downgraded:
		// As in Kafka, a classic group stores one generation for all members.
	case !c.protocol.byEpoch() && len(c.held) == 0 && (code == image.UnknownMemberID || code == image.IllegalGeneration):
		// An election forgets issued ids and joins under way. The client loses nothing.
	default:
		w.violate("%s has kept all rules, and is answered %s", c.name, code)
	}
}

// finale ends the faults. The group has to settle, and to become empty when its clients are gone.
func (w *world) finale() {
	w.faultRate = 0
	w.log("--", "the faults end")
	for end := w.now + settlingTime; w.broken == nil; {
		w.run(3 * time.Second)
		why := w.unsettled()
		if why == "" {
			break
		}
		if w.now > end {
			w.violate("the %s group does not settle: %s", w.kind(), why)
		}
	}
	w.count("settled as " + w.kind())
	for len(w.clients) > 0 {
		w.clients[0].stop()
	}
	w.checkEmptied()
}

// checkEmptied demands that the members of clients that have stopped are removed.
func (w *world) checkEmptied() {
	w.operatorLeaves = w.now + offsetsRetention
	w.run(settlingTime)
	if s := w.leader.Stats(); len(w.pending) > 0 || s.Delayed != 0 || s.Members != 0 {
		w.violate("without clients, %d requests are not answered, %d count as delayed, %d members stay", len(w.pending), s.Delayed, s.Members)
	}
}

// unsettled returns what has yet to happen; "" if nothing.
func (w *world) unsettled() string {
	if len(w.clients) == 0 {
		return ""
	}
	var d event.DescribedGroup
	w.step(event.Describe{Req: w.expect(func(r event.Result) { d = r.(event.DescribeResult).Groups[0] }), Groups: []string{groupName}})
	if d.State != "Stable" || len(d.Members) != len(w.clients) || w.kind() != w.wantedKind() {
		return fmt.Sprintf("%s with %d members, for %d clients of a %s group", d.State, len(d.Members), len(w.clients), w.wantedKind())
	}
	for _, c := range w.clients {
		for _, h := range c.held {
			if !c.subscribes(h.topic) || w.deleted(h) {
				return fmt.Sprintf("%s keeps %s", c.name, h)
			}
		}
	}
	for _, p := range w.partitions() {
		wanted, consumed := uint64(0), uint64(0)
		for _, c := range w.clients {
			if c.subscribes(p.topic) {
				wanted = p.slots.Size()
			}
			for _, h := range c.held {
				if h.overlaps(p) {
					consumed += h.slots.Size()
				}
			}
		}
		if consumed != wanted {
			return fmt.Sprintf("%s is consumed %.2f times", p, float64(consumed)/float64(p.slots.Size()))
		}
	}
	if w.kind() == "consumer" && d.Generation != w.classicEpoch {
		return w.unbalanced(d.Protocol == "range")
	}
	return ""
}

func (w *world) wantedKind() string {
	switch {
	case slices.ContainsFunc(w.clients, func(c *client) bool { return c.protocol == keyRange }):
		return "range"
	case slices.ContainsFunc(w.clients, func(c *client) bool { return c.protocol.byEpoch() }):
		return "consumer"
	}
	return "classic"
}

// unbalanced names a partition that could go to a client that has at least two less, in all or of that topic; "" if there is none.
func (w *world) unbalanced(byTopic bool) string {
	load := func(c *client, topic string) int {
		return len(slices.DeleteFunc(slices.Clone(c.held), func(h holding) bool { return byTopic && h.topic != topic }))
	}
	for _, from := range w.clients {
		for _, h := range from.held {
			for _, to := range w.clients {
				if to.subscribes(h.topic) && load(from, h.topic) > load(to, h.topic)+1 {
					return fmt.Sprintf("%s could move from %s %v to %s %v", h, from.name, from.held, to.name, to.held)
				}
			}
		}
	}
	return ""
}
