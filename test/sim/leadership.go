package sim

import (
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// lead changes the leader. So many proposals in flight survive; the old one goes on for a while without knowing.
func (c *cluster) lead(survive int, lease time.Duration) {
	if c.leader == none || c.stale != none {
		return
	}
	c.w.stats.add(LeaderChange)
	c.w.lanes.elected()
	old := c.leader
	c.term++
	c.leader, c.loading = none, 1-old
	c.commit(min(survive, len(c.queue)))
	c.queue, c.untold, c.due = nil, nil, -1
	c.tickAt = 0
	c.lose, c.doubt = 0, 0
	lease = min(lease, c.w.ep.Setting.Session/20)
	election := lease + c.dice.between(10*time.Millisecond, 600*time.Millisecond)
	if lease > 0 {
		c.stale = old
		c.w.after(lease, func() { c.resign(old) })
	} else {
		c.resign(old)
	}
	c.w.after(election, func() {
		c.leader, c.loading = c.loading, none
		c.catchUp(c.leader, len(c.log))
		c.compare()
		c.take(c.leading().Lead(c.w.time()))
		clear(c.told)
		c.watch()
	})
}

func (c *cluster) resign(at int) {
	if c.stale == at {
		c.stale = none
	}
	for _, reply := range c.nodes[at].m.Resign().Replies {
		c.answer(reply)
	}
	c.catchUp(at, len(c.log))
}

// restart lets a follower begin anew from its copy of the image, and from the log after it.
func (c *cluster) restart() {
	if c.leader == none || c.stale != none {
		return
	}
	c.w.stats.add(ReplicaRestart)
	n := c.nodes[1-c.leader]
	n.m.TakeDirty(func(key image.Key, r image.Record) {
		if r == nil {
			delete(n.copied, key)
			return
		}
		n.copied[key] = image.AppendRecord(nil, r)
	})
	keys := make([]image.Key, 0, len(n.copied))
	for key := range n.copied {
		keys = append(keys, key)
	}
	slices.SortFunc(keys, func(a, b image.Key) int {
		if a.Kind != b.Kind && max(a.Kind, b.Kind) >= image.KindLaneTable { // a table needs its topic
			return int(a.Kind) - int(b.Kind)
		}
		if a.Kind != b.Kind {
			return int(b.Kind) - int(a.Kind)
		}
		return strings.Compare(a.Name, b.Name)
	})
	was := n.m.Hash()
	n.m = group.New(c.w.config())
	for _, key := range keys {
		rec, err := image.DecodeRecord(n.copied[key])
		if err != nil {
			c.w.fail("the copy of %v cannot be read back: %v", key, err)
			return
		}
		n.m.Apply(rec)
	}
	if n.m.Hash() != was {
		c.w.fail("the copy of the image does not restore it")
	}
}

// watch tells the leader of topics that came, grew or went.
func (c *cluster) watch() {
	again := c.w.now >= c.tellAll // what was told may be lost, and nothing says so
	if again {
		c.tellAll = c.w.now + 2*time.Second
	}
	for _, t := range c.w.kafka.topics {
		if t != nil && (again || c.told[t.id] != len(t.parts)) {
			c.told[t.id] = len(t.parts)
			c.step(event.TopicSeen{Name: t.name, ID: t.id, Partitions: int32(len(t.parts))})
		}
	}
	for _, t := range c.w.kafka.retired {
		if c.told[t.id] != -1 || again && !t.forgotten() {
			c.told[t.id] = -1
			c.step(event.TopicGone{Name: t.name, ID: t.id})
		}
	}
}
