package ranges

import (
	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/layout"
	"github.com/coordinatord/coordinatord/keyrange"
)

// update holds the requests and effects of the RangeUpdate in flight.
type update struct {
	joins          []*joining
	gaveUp         map[string][]layout.Key // by member: the partitions and lane numbers that an eager member gave up
	leaves         []*leaving
	timedOut       []*member // members whose session or rebalance timeout has expired
	syncs          []syncing
	lost           []string     // members that have lost a worker to another one
	lowered        []layout.Key // partitions whose truncation it carries out
	begin          bool
	changesMembers bool // the record adds, changes or removes members
	counts         changeCounts
}

// syncing is a SyncGroup that the record in flight serves.
type syncing struct {
	mb  *member
	req event.ReqID
}

// changeCounts are how many changes of a kind a record holds, for the log.
type changeCounts struct{ granted, drained, returned, stolen int }

// composer builds one RangeUpdate from all waiting requests. It decides on the current image: no other update of the group is in
// flight, and the effects of concurrent commits are checked again when the record is applied.
type composer struct {
	g  *Group
	im *image.Group
	r  *image.RangeUpdate
	fl *update

	next      keyrange.Worker
	count     int // members after the record
	touched   map[string]bool
	instances map[string]bool
	removed   map[string]bool
	claims    map[string]string // worker-id → the member that has it
	rejoins   []rejoining
	omittedBy map[string]int
	gaveUp    map[string][]layout.Key
	lost      []string
	opened    map[layout.Key]bool
}

func (g *Group) newComposer() *composer {
	im := g.Image
	c := &composer{
		g: g, im: im,
		r: &image.RangeUpdate{
			Group: g.Name, Sequence: g.Image.NextSequence(), Time: g.Leader.Wall, ProtocolType: consumerproto.Type,
		},
		fl: &update{}, next: 1, count: len(im.Members),
		touched: make(map[string]bool), instances: make(map[string]bool), removed: make(map[string]bool),
		omittedBy: make(map[string]int), gaveUp: make(map[string][]layout.Key), opened: make(map[layout.Key]bool),
	}
	if s := im.Ranges; s != nil {
		c.next = max(1, s.NextWorker)
		c.r.Generation = s.Generation
	}
	return c
}

// compose proposes one record for all waiting requests and due changes. Requests that need no record are answered at once.
func (g *Group) compose() {
	unasked := len(g.dueChanges)+len(g.logChanges) > 0 || g.canOpen
	if unasked && g.Leader.Now < g.retryAt {
		unasked = false // the last record has just failed, and no client waits for these changes
	}
	if len(g.joins)+len(g.leaves)+len(g.timedOut) == 0 && !unasked && !g.syncsWait() {
		return
	}
	c := g.newComposer()
	c.composeLeaves()
	if !c.endsRangeGroup(true) && len(g.joins) > 0 {
		c.composeJoins()
	}
	if c.endsRangeGroup(false) {
		c.composeEnd()
		g.propose(c)
		return
	}
	c.openPartitions()
	c.r.Changes = append(append(c.r.Changes, g.logChanges...), g.dueChanges...)
	c.fl.lowered, g.lowering = g.lowering, nil
	c.fl.counts.stolen = g.steals
	c.lost = append(c.lost, g.revokedFrom...)
	for i := range g.dueChanges {
		if g.dueChanges[i].Kind == image.ChangeReturn {
			c.fl.counts.returned++
		}
	}
	g.logChanges = nil
	g.dueChanges = g.dueChanges[:0]
	g.canOpen = false
	g.steals = 0
	c.composeSyncs()
	if len(c.r.Members)+len(c.r.Removed)+len(c.r.Changes)+len(c.r.Applied) == 0 {
		g.answerLeaves(c.fl.leaves) // their members are gone already
		return
	}
	g.propose(c)
}

// syncsWait reports whether a SyncGroup is delayed.
func (g *Group) syncsWait() bool {
	for _, mb := range g.Members {
		if mb.Sync != 0 {
			return true
		}
	}
	return false
}

// remove lets the record remove a member.
func (c *composer) remove(id string) {
	if !c.removed[id] && c.im.MemberIndex(id) >= 0 {
		c.removed[id] = true
		c.r.Removed = append(c.r.Removed, id)
		c.count--
	}
}

// claimant returns the member that has a worker-id, as of the record; "" if none has.
func (c *composer) claimant(worker string) string {
	if c.claims == nil {
		c.claims = make(map[string]string)
		for i := range c.im.Members {
			if !c.im.IsRange() {
				break
			}
			sm := c.im.Ranges.MemberAt(i)
			if sm == nil || sm.Plain || c.removed[c.im.Members[i].MemberID] {
				continue
			}
			for _, w := range sm.Workers {
				c.claims[w.ID] = c.im.Members[i].MemberID
			}
		}
	}
	return c.claims[worker]
}

func (c *composer) claim(worker, id string) {
	if c.claims != nil {
		c.claims[worker] = id
	}
}

// openPartitions creates a frontier for the partitions that have a target owner and a known start offset.
func (c *composer) openPartitions() {
	for i, key := range c.g.target.Parts {
		pi := c.g.partitionOf(key)
		if pi != nil && !c.g.awaitsStart(key, pi) || !layout.HasTarget(c.g.target.Pieces[i]) {
			continue
		}
		if p, ok := c.g.startOf(key); ok {
			ch := layout.ChangeOf(image.ChangeOpen, key, keyrange.Whole(), 0, 0)
			ch.Position = p
			c.r.Changes = append(c.r.Changes, ch)
			c.opened[key] = true
		} else if c.g.lanes.OpensUncommitted(key) {
			c.r.Changes = append(c.r.Changes, layout.ChangeOf(image.ChangeOpenUncommitted, key, keyrange.Whole(), 0, 0))
			c.opened[key] = true
		}
	}
}
