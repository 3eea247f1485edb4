package image

import (
	"cmp"
	"slices"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/plant"
	"github.com/coordinatord/coordinatord/keyrange"
)

// ParkOp is the type of a [ParkChange]. Its values are stored, and sent between daemons.
type ParkOp uint8

// The operations.
const (
	OpPark    ParkOp = iota + 1 // parks a slot of a partition that has a commit or a frontier
	OpRetry                     // ends a park
	OpSkip                      // raises a parked and released slot to To, if its offset is at least From and below To
	OpLose                      // the same for records that the log has deleted, which Lost counts
	OpDeliver                   // has a parked slot's records below To delivered before Until; without To it only sets that time
	OpAttempt                   // stores Attempts, with a delivery of the records below To before Until
)

// ParkChange is one change of a parked slot.
type ParkChange struct {
	Op        ParkOp
	Topic     string
	ID        TopicID
	Partition int32
	Slot      uint32
	Cause     ParkCause // with OpPark
	Offset    int64     // with OpPark: see [Park.Offset]
	From, To  int64
	Lost      int64
	Until     int64 // with OpDeliver: Unix milliseconds

	First      int64 `json:",omitempty"` // with OpPark: see [Park.First]
	FirstKnown bool  `json:",omitempty"`

	// Attempts is stored by OpPark and OpAttempt. MaxSkips marks an OpSkip of the policy, which needs these attempts, and fewer skips in the last hour.
	Attempts lane.Attempts `json:",omitzero"`
	MaxSkips int32         `json:",omitempty"`
}

// ParkUpdate changes the parked slots of a group of any kind. It is stale, and has no effect, unless the image allows each change.
type ParkUpdate struct {
	Group   string
	Time    int64 // Unix milliseconds
	Changes []ParkChange
}

func (*ParkUpdate) record() {}

// ParkChanges grows on this node with each [ParkUpdate] of the group.
func (s *Ranges) ParkChanges() uint64 { return s.parkChanges }

// ParkAt returns the frontier of a change's partition, and the park of its slot. Either may be nil.
func (im *Group) ParkAt(c *ParkChange) (*PartitionImage, *Park) {
	if im.Ranges == nil {
		return nil, nil
	}
	p := im.Ranges.Partition(c.Topic, c.ID, c.Partition)
	if parks := p.ParksIn(Park{Slot: c.Slot}.Range()); len(parks) > 0 {
		return p, &parks[0]
	}
	return p, nil
}

func (im *Group) allowsPark(c *ParkChange, now int64) bool {
	p, k := im.ParkAt(c)
	switch {
	case !im.allowsRetry(c, k, now):
		return false
	case c.Op == OpPark:
		_, committed := im.Committed(c.Topic, c.ID, c.Partition)
		return (committed || p != nil) && (c.Cause == ParkedWithJoined || im.CountParks() < MaxParks)
	case k == nil:
		return false
	case c.Op == OpRetry, c.Op == OpDeliver, c.Op == OpAttempt:
		return true
	}
	at := p.Frontier.At(c.Slot).Offset
	return c.From <= at && at < c.To && im.Released(p, *k) && !im.Uncommitted(p)
}

func (st *State) applyParkUpdate(r *ParkUpdate) Outcome {
	im := st.groups[r.Group]
	if im == nil || len(r.Changes) == 0 || slices.ContainsFunc(r.Changes, func(c ParkChange) bool { return !im.allowsPark(&c, r.Time) }) {
		return Outcome{Code: CoordinatorNotAvailable, Stale: true}
	}
	if im.Ranges == nil {
		im.Ranges = &Ranges{im: im}
	}
	for i := range r.Changes {
		st.applyParkChange(im, &r.Changes[i], r.Time)
	}
	im.Ranges.dropJoinedParks()
	if !im.IsRange() {
		im.Ranges.deactivate()
	}
	im.Ranges.parkChanges++
	st.markDirty(im)
	return Outcome{}
}

func (st *State) applyParkChange(im *Group, c *ParkChange, now int64) {
	st.openFrontier(im, c.Topic, c.ID, c.Partition, logBeginning, now)
	switch p, k := im.ParkAt(c); {
	case c.Op == OpPark && k == nil:
		i, _ := p.findPark(c.Slot)
		p.Parks = slices.Insert(p.Parks, i, Park{Slot: c.Slot, Cause: c.Cause, Offset: c.Offset, First: c.First, FirstKnown: c.FirstKnown, Since: now})
		p.Parks[i].Attempts = c.Attempts
	case k == nil:
	case c.Op == OpPark && k.Cause == ParkedWithJoined:
		k.Cause, k.Offset = c.Cause, c.Offset
		k.Attempts = c.Attempts
		k.First, k.FirstKnown = c.First, c.FirstKnown
	case c.Op == OpRetry:
		p.dropParks(func(k Park) bool { return k.Slot == c.Slot })
	case c.Op == OpDeliver:
		k.DeliverBelow, k.DeliverUntil = cmp.Or(c.To, k.DeliverBelow), c.Until
		if k.Attempts.Stage.Delivers() { // an operator takes over
			k.Attempts.Stage = lane.Resting
		}
	case c.Op == OpAttempt:
		k.Attempts = c.Attempts
		k.DeliverBelow, k.DeliverUntil = c.To, c.Until
	case c.Op == OpSkip, c.Op == OpLose:
		if c.MaxSkips > 0 {
			im.Skips = append(im.skipsInHour(now), now)
			k.Attempts = lane.Attempts{Since: now}
		}
		k.Lost += c.Lost
		if plant.SkipsBacklog {
			p.Frontier.Raise(k.Range(), p.UnparkedFrontier().At(k.Slot))
		}
		p.Frontier.Raise(k.Range(), keyrange.Position{Offset: c.To, LeaderEpoch: keyrange.NoLeaderEpoch})
		st.storeLowWatermark(im, p, now, "")
	}
}

func (p *PartitionImage) dropParks(drop func(Park) bool) {
	p.Parks = slices.DeleteFunc(p.Parks, drop)
	if len(p.Parks) == 0 {
		p.Parks = nil
	}
}

// ParkOrigin returns the first topic in which an operator or the probe has parked a slot of a partition number; "" if there is none.
func (s *Ranges) ParkOrigin(partition int32, slot uint32) string {
	for _, p := range s.Partitions {
		if i, found := p.findPark(slot); found && p.Partition == partition && p.Parks[i].Cause != ParkedWithJoined {
			return p.Topic
		}
	}
	return ""
}

// dropJoinedParks ends the parks that have lost their origin.
func (s *Ranges) dropJoinedParks() {
	for _, p := range s.Partitions {
		for _, k := range slices.Clone(p.Parks) {
			if k.Cause == ParkedWithJoined && s.ParkOrigin(p.Partition, k.Slot) == "" {
				p.dropParks(func(other Park) bool { return other == k })
			}
		}
	}
}

// isBare reports whether the committed offset says all that a group without owners has to know of a partition.
func (p *PartitionImage) isBare() bool {
	return p.Frontier.Len() == 1 && p.Lanes == nil && (!p.HasParks() || plant.ParkForgotten)
}

// capSteps bounds the steps of the frontier. A parked slot is far behind, so no neighbour is merged with it.
func (p *PartitionImage) capSteps(maxSteps int) {
	if !p.HasParks() || p.Frontier.Len() <= maxSteps {
		p.Frontier.Cap(maxSteps)
		return
	}
	capped := p.UnparkedFrontier()
	capped.Cap(max(1, maxSteps-2*len(p.Parks)))
	for _, k := range p.Parks {
		capped.Reset(k.Range(), p.Frontier.At(k.Slot))
	}
	p.Frontier = capped.Clone()
}

// withholds reports whether a partition has a parked slot without an owner.
func (p *PartitionImage) withholds() bool {
	return slices.ContainsFunc(p.Parks, func(k Park) bool { return p.FreeIn(k.Range()) })
}

// cutOutParks makes a lane of each parked slot in a free lane of a split partition, other than one that is being granted.
func (p *PartitionImage) cutOutParks(granted keyrange.Range) {
	for _, k := range p.Parks {
		if !granted.Has(k.Slot) && p.FreeIn(p.LaneAt(k.Slot)) {
			p.Lanes.cutAt(k.Slot)
			p.Lanes.cutAt(k.Slot + 1)
		}
	}
}
