package kind

import (
	"maps"
	"slices"
	"strconv"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/keyrange"
)

// This file stores a group's new rule, in the step [OrderAdopts]. Usually its partitions are level by then. But say that workers replace the
// consumers of a stopped group, whose lanes stand at 100 and 300. The two rules differ only in the records without a key. So the leader
// looks for the first such record from 100 on. If there is none below 300, the workers go on from both offsets. If it is at 250, the faster
// lane goes back to there.

// adoption is the leader's state of a group in the step [OrderAdopts].
type adoption struct {
	inFlight bool
	searches map[event.GroupPartition]*keyedSearch
}

// keyedSearch looks for the first record of a partition that lacks the key or header.
type keyedSearch struct {
	image.KeyedSpan
	done bool
}

// AdoptOrder proposes the new rule of a group, if that is due and possible, and reports whether its record is in flight. A range group must
// have planned in the step [OrderAdopts].
func (s *LaneState) AdoptOrder(group string) bool {
	if s.OrderStep(group) != OrderAdopts {
		return false
	}
	im := s.leader.Durable.Group(group)
	a := s.adoptions[group]
	if a == nil {
		a = &adoption{searches: make(map[event.GroupPartition]*keyedSearch)}
		s.adoptions[im.Name] = a
	}
	if !a.inFlight {
		if r, repeats := s.orderRecord(im, a); r != nil {
			s.proposeOrder(r, a, event.Notice{Group: im.Name, Generation: im.Generation, Value: r.Rule.String()}, repeats)
		}
	}
	return a.inFlight
}

// orderRecord returns the record of the new rule and the offsets that it takes back, or nil while that has to wait.
func (s *LaneState) orderRecord(im *image.Group, a *adoption) (r *image.LaneOrder, repeats int64) {
	r = &image.LaneOrder{Group: im.Name, Rule: s.wantedOrder(im)}
	waits := !im.MayReorder(r.Rule)
	for _, p := range im.UnevenPartitions() {
		if im.Order.SameValues(r.Rule) {
			search := s.keyedSearchOf(im, a, p)
			r.Keyed, waits = append(r.Keyed, search.KeyedSpan), waits || !search.done
		}
		high, _ := p.Frontier.High(keyrange.Whole())
		switch lowered := high.Offset - im.OrderFloor(p, r).Offset; {
		case lowered <= 0:
		case im.HasWorkers(): // consumers that workers have replaced do not come back, so only duplicates in committed output are worth a wait
			waits = waits || p.Lanes != nil && p.Lanes.Transactional && !s.leader.Durable.LaneSwitch(im.Name).ForcedOff()
			repeats += lowered
		case im.Order == order.Rule{} && r.Rule.By == order.Key: // workers may come back to their offsets before a consumer has passed them
			waits = true
		case p.Lanes != nil: // a whole partition is read from its lowest offset anyway
			repeats += lowered
		}
	}
	if waits {
		return nil, 0
	}
	return r, repeats
}

func (s *LaneState) keyedSearchOf(im *image.Group, a *adoption, p *image.PartitionImage) *keyedSearch {
	key, low := event.GroupPartition{Group: im.Name, Topic: p.Topic, ID: p.ID, Partition: p.Partition}, p.Frontier.LowWatermark().Offset
	if search := a.searches[key]; search == nil || low < search.From || search.done && low > search.To {
		a.searches[key] = &keyedSearch{Topic: p.Topic, ID: p.ID, Partition: p.Partition, From: low, To: low}
		s.leader.Effects.Lanes.BacklogsDue = true
	}
	return a.searches[key]
}

func (s *LaneState) proposeOrder(r *image.LaneOrder, a *adoption, n event.Notice, repeats int64) {
	a.inFlight = true
	failed := func(image.Code) { delete(s.adoptions, r.Group) }
	s.leader.Propose(r, &Waiter{Failed: failed, Abandoned: failed, Committed: func(o image.Outcome) {
		delete(s.adoptions, r.Group)
		if !o.Stale {
			s.noticeOrder(n, repeats)
		}
		s.Tables.Wake(r.Group)
	}})
}

func (s *LaneState) noticeOrder(n event.Notice, repeats int64) {
	n.Kind, n.Reason = event.LanesReordered, n.Value
	s.leader.Notice(n)
	if p := s.Probes[n.Group]; p != nil {
		p.Cancel("the order of the group's lanes has changed")
	}
	if repeats > 0 {
		s.Repeated[n.Group] += repeats
		s.leader.Notice(event.Notice{
			Kind: event.LanesRepeat, Group: n.Group, Generation: n.Generation, Count: int(min(repeats, 1<<31-1)),
			Reason: "the order has changed to " + strconv.Quote(n.Value) + ", and no consumer was left to level the lanes; " +
				"processed records within this many offsets come again",
		})
	}
}

// ListOrderLookups asks for the searches that are open, and forgets the groups that have no rule to adopt any more.
func (s *LaneState) ListOrderLookups() {
	for _, group := range slices.Sorted(maps.Keys(s.adoptions)) {
		if s.OrderStep(group) != OrderAdopts {
			delete(s.adoptions, group)
			continue
		}
		im := s.leader.Durable.Group(group)
		for _, p := range im.UnevenPartitions() {
			key := event.GroupPartition{Group: group, Topic: p.Topic, ID: p.ID, Partition: p.Partition}
			if search := s.adoptions[group].searches[key]; search != nil && !search.done {
				b := event.Backlog{GroupPartition: key, AskedAt: s.leader.Now, Order: im.Order, ForProbe: true, ForOrder: true, WithAborted: true}
				b.Order.Together = true
				slot := b.Order.Slot(nil, 0)
				b.Ranges = []event.RangeBacklog{{Range: keyrange.Range{Lo: slot, Hi: slot}, From: search.To}}
				s.leader.Effects.Lanes.Backlogs = append(s.leader.Effects.Lanes.Backlogs, b)
			}
		}
	}
}

// TakeOrderLookup takes a result of [LaneState.ListOrderLookups]. A search that cannot go on ends with what it has proved.
func (s *LaneState) TakeOrderLookup(b *event.Backlog) {
	a, r := s.adoptions[b.Group], &b.Ranges[0]
	if a == nil || a.searches[b.GroupPartition] == nil || a.searches[b.GroupPartition].To != r.From || !b.Order.SameValues(s.leader.Durable.Group(b.Group).OrderInForce()) {
		return
	}
	search := a.searches[b.GroupPartition]
	if b.Code == image.None {
		search.To = max(r.Next.Offset, b.Start)
		search.done = r.Pending && !r.Lost || r.Refused != "" || search.To >= b.Limit
	} else if slices.Contains([]image.Code{image.TopicAuthorizationFailed, image.UnknownTopicOrPartition, image.UnknownTopicID}, b.Code) {
		search.done = true
	}
	if search.done {
		s.Tables.Wake(b.Group)
	}
}
