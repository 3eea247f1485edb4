package ranges_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/build"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/kind"
	"github.com/coordinatord/coordinatord/keyrange"
)

// actor is a client that has at most one request under way and may lose sight of it.
type actor struct {
	*client
	want  event.ReqID
	then  func(event.Result)
	group bool // the request is a JoinGroup or a SyncGroup
	again bool // it lost sight of one, and joins again
}

// stage is a shared world in which proposals wait, fail, or stay in doubt, and leaders change.
type stage struct {
	*rangeWorld
	rnd    *rand.Rand
	actors []*actor
	named  int
	parts  int32
	calm   bool // there are no faults any more
}

// TestRandomRangeGroups plays random clients of a range group. After each step the invariants hold and the replica has the
// same image; when the faults stop, everything is owned.
func TestRandomRangeGroups(t *testing.T) {
	runs := uint64(150)
	switch {
	case testing.Short():
		runs = 30
	case build.Race:
		runs = 50
	}
	for seed := range runs {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { playShared(t, seed, 1500) })
	}
}

func playShared(t *testing.T, seed uint64, steps int) {
	rnd := rand.New(rand.NewPCG(seed, 2))
	cfg := rangeConfig()
	cfg.DrainTimeout = 20 * time.Second
	cfg.AlignTimeout = 20 * time.Second
	cfg.DrainPolicy = []group.DrainPolicy{group.DrainWait, group.DrainSteal}[rnd.IntN(2)]
	cfg.PlainJoin = []group.PlainJoin{group.PlainAlign, group.PlainLW, group.PlainTake}[rnd.IntN(3)]
	s := &stage{rangeWorld: newRangeWorld(t, cfg, 2), rnd: rnd, parts: 2}
	s.Hold = true
	for range steps {
		s.move()
	}
	s.finish()
}

func (s *stage) move() {
	s.T.Helper()
	switch n := s.rnd.IntN(100); {
	case n < 60:
		s.act()
	case n < 85:
		s.landSome()
	case n < 90:
		s.pass(time.Duration(s.rnd.IntN(4000)) * time.Millisecond)
	case n < 91:
		s.pass(time.Duration(s.rnd.IntN(40)) * time.Second)
	case n < 93:
		s.silent = s.rnd.IntN(3) == 0
		s.answer()
	case n < 94:
		s.Failover(s.rnd.IntN(2) == 0)
	case n < 95 && s.parts < 5 && s.rnd.IntN(10) == 0:
		s.parts++
		s.topic("t", s.id[15], s.parts)
	case n < 96 && s.rnd.IntN(30) == 0:
		old := s.id
		s.topic("t", old[15]+1, s.parts)
		s.do(event.TopicGone{Name: "t", ID: old})
	case n < 97:
		for p := range s.parts {
			s.logOf("t", p)[0] += int64(s.rnd.IntN(20))
			s.logOf("t", p)[1] += 30
		}
	}
}

// landSome lets proposals land in their order; some are reported failed, and may have been committed all the same.
func (s *stage) landSome() {
	s.T.Helper()
	for n := s.rnd.IntN(4); n > 0 && len(s.Pending) > 0; n-- {
		p := s.Pending[0]
		s.Pending = s.Pending[1:]
		switch s.rnd.IntN(30) {
		case 0:
			s.do(event.ProposalFailed{Token: p.Token, Err: image.CoordinatorNotAvailable})
		case 1:
			s.do(event.ProposalFailed{Token: p.Token, Err: image.CoordinatorNotAvailable})
			s.Apply(p.Record)
		default:
			s.Land(p)
			s.answer()
		}
	}
}

// newActor is another client, or the next process of a static member.
func (s *stage) newActor() *actor {
	s.named++
	name := fmt.Sprint("w", s.rnd.IntN(12))
	var c *client
	switch s.rnd.IntN(5) {
	case 0:
		c = s.plainClient("p"+name, "range")
	case 1:
		c = s.plainClient("p"+name, "cooperative-sticky", "range")
		if s.rnd.IntN(2) == 0 {
			c.protocols = c.protocols[:1]
		}
	case 2:
		c = s.worker(name, name+"b")
	default:
		c = s.worker(name)
	}
	if s.rnd.IntN(4) == 0 {
		instance := "i" + c.name
		c.instance = &instance
	}
	c.joins = 100 * s.named
	return &actor{client: c}
}

// act lets one client go on.
func (s *stage) act() {
	s.T.Helper()
	if len(s.actors) == 0 || len(s.actors) < 6 && s.rnd.IntN(20) == 0 {
		s.actors = append(s.actors, s.newActor())
	}
	i := s.rnd.IntN(len(s.actors))
	a := s.actors[i]
	if a.want != 0 {
		if r, ok := s.replies[a.want]; ok {
			a.want = 0
			a.then(r)
		} else if s.rnd.IntN(40) == 0 {
			a.want, a.again = 0, a.group // it has lost its connection
		}
		return
	}
	switch n := s.rnd.IntN(100); {
	case n == 0: // it crashes
		s.actors = slices.Delete(s.actors, i, i+1)
	case n == 1 && a.id != "":
		l := event.Leave{Req: s.Request("leave"), Version: 3, Group: s.group, Members: []event.LeaveMember{{MemberID: a.id, InstanceID: a.instance}}}
		s.ask(a, l.Req, l, func(event.Result) { s.actors = slices.DeleteFunc(s.actors, func(o *actor) bool { return o == a }) })
	case a.id == "" || n < 4 || a.again:
		s.startJoin(a)
	case n < 40:
		h := event.Heartbeat{Req: s.Request("heartbeat"), Group: s.group, MemberID: a.id, InstanceID: a.instance, Generation: a.generation}
		s.ask(a, h.Req, h, func(r event.Result) { s.heed(a, r.(event.HeartbeatResult).Code) })
	default:
		s.startCommit(a)
	}
}

func (s *stage) ask(a *actor, req event.ReqID, ev event.Event, then func(event.Result)) {
	s.T.Helper()
	a.want, a.then, a.group = req, then, false
	s.do(ev)
}

// heed does what a code says.
func (s *stage) heed(a *actor, code image.Code) {
	s.T.Helper()
	if code == image.RebalanceInProgress {
		s.startJoin(a)
		return
	}
	if code == image.FencedInstanceID && s.calm { // two processes of one instance or worker-id would go on for ever
		s.actors = slices.DeleteFunc(s.actors, func(o *actor) bool { return o == a })
		return
	}
	if code == image.UnknownMemberID || code == image.IllegalGeneration || code == image.FencedInstanceID {
		a.id, a.has, a.applied, a.owned = "", nil, 0, nil
	}
}

func (s *stage) startJoin(a *actor) {
	s.T.Helper()
	j := a.joinEvent()
	j.Version = 3 + 2*int16(s.rnd.IntN(2))
	a.again = false
	s.ask(a, j.Req, j, func(r event.Result) {
		s.T.Helper()
		jr := r.(event.JoinResult)
		if jr.Code == image.MemberIDRequired {
			a.id = jr.MemberID
			s.startJoin(a)
			return
		}
		if jr.Code != image.None {
			s.heed(a, jr.Code)
			return
		}
		a.id, a.generation, a.protocol = jr.MemberID, jr.Generation, *jr.ProtocolName
		s.startSync(a, jr)
	})
	if a.want == j.Req {
		a.group = true
	}
}

func (s *stage) startSync(a *actor, jr event.JoinResult) {
	s.T.Helper()
	ev := a.syncEvent()
	for i, m := range jr.Members { // it leads a classic group
		ev.Assignments = append(ev.Assignments, image.Assignment{
			MemberID: m.MemberID, Bytes: consumerproto.EncodeAssignment([]image.PartitionSet{{Topic: "t", Partitions: classicShare(i, len(jr.Members), s.parts)}}),
		})
	}
	before := a.partitions()
	s.ask(a, ev.Req, ev, func(r event.Result) {
		s.T.Helper()
		sr := r.(event.SyncResult)
		if sr.Code != image.None {
			a.again = true
			s.heed(a, sr.Code)
			return
		}
		if sr.Shared == nil {
			sr.Shared = &image.RangeAssignment{}
			held, ok := consumerproto.ReadAssignment(sr.Assignment)
			require.True(s.T, ok)
			for _, set := range held {
				at := image.AssignedTopic{Topic: set.Topic}
				for _, p := range set.Partitions {
					at.Partitions = append(at.Partitions, image.AssignedPartition{Partition: p, Ranges: []image.AssignedRange{{Range: keyrange.Whole()}}})
				}
				sr.Shared.Topics = append(sr.Shared.Topics, at)
			}
		}
		s.replies[ev.Req] = sr
		a.take(ev.Req)
		if slices.Equal(a.protocols, []string{"cooperative-sticky"}) && slices.ContainsFunc(before, func(p int32) bool {
			return !slices.Contains(a.partitions(), p)
		}) {
			s.startJoin(a) // it has given up something, and says so
		}
	})
	if a.want == ev.Req {
		a.group = true
	}
}

func classicShare(i, of int, partitions int32) []int32 {
	var out []int32
	for p := range partitions {
		if int(p)%of == i {
			out = append(out, p)
		}
	}
	return out
}

func (s *stage) startCommit(a *actor) {
	s.T.Helper()
	p := int32(s.rnd.IntN(int(s.parts)))
	if parts := a.partitions(); len(parts) > 0 && s.rnd.IntN(10) > 0 {
		p = parts[s.rnd.IntN(len(parts))]
	}
	ends := s.logOf("t", p)
	offset := ends[0] + s.rnd.Int64N(max(1, ends[1]-ends[0]+1))
	ev := a.commitOf(p)
	ev.Topics[0].Partitions[0].Offset = offset
	released := false
	if !a.plain && a.has != nil {
		pr := event.PartitionRanges{Form: image.CommitFine, Entries: a.entries(p, offset, false, keeping)}
		if s.rnd.IntN(2) == 0 {
			pr.Entries = a.entries(p, offset, true, draining)
			released = true
			if len(pr.Entries) > 0 && s.rnd.IntN(4) == 0 { // all but a slot
				pr.Entries[0].Range.Lo++
				released = false
			}
		}
		if s.rnd.IntN(10) == 0 {
			pr = event.PartitionRanges{Form: image.CommitCoarse, Worker: a.workers[0].ID, Applied: a.applied, Position: keyrange.Position{Offset: offset}}
			released = false
		}
		if s.rnd.IntN(5) == 0 {
			pr.Loads = []keyrange.SlotLoad{{Slot: uint32(s.rnd.IntN(8)) << 28, PerMille: uint16(s.rnd.IntN(1001))}}
		}
		ev.Ranges = []event.PartitionRanges{pr}
	}
	s.ask(a, ev.Req, &ev, func(r event.Result) {
		cr := r.(*event.CommitResult)
		switch {
		case cr.Code != image.None:
			s.heed(a, cr.Code)
		case cr.Partitions != nil:
			s.heed(a, cr.Partitions[0])
		case released:
			a.forget(p)
		}
	})
}

// finish stops all faults: then everything settles, and whatever somebody may have is owned.
func (s *stage) finish() {
	s.T.Helper()
	s.silent, s.Hold, s.calm = false, false, true
	for len(s.Pending) > 0 {
		p := s.Pending[0]
		s.Pending = s.Pending[1:]
		s.Land(p)
	}
	s.answer()
	s.topic("t", s.id[15], s.parts)
	for _, a := range s.actors {
		if a.want != 0 && s.replies[a.want] == nil {
			a.want, a.again = 0, a.group
		}
	}
	for i := range 400 {
		for _, a := range slices.Clone(s.actors) {
			if a.want != 0 {
				r, ok := s.replies[a.want]
				if !ok {
					continue
				}
				a.want = 0
				a.then(r)
				continue
			}
			if a.id == "" || a.again {
				s.startJoin(a)
				continue
			}
			if !a.plain && a.has != nil {
				if a.tryGiveBack() {
					a.again = true
					continue
				}
			}
			h := event.Heartbeat{Req: s.Request("heartbeat"), Group: s.group, MemberID: a.id, InstanceID: a.instance, Generation: a.generation}
			s.ask(a, h.Req, h, func(r event.Result) { s.heed(a, r.(event.HeartbeatResult).Code) })
		}
		s.pass(500 * time.Millisecond)
		if i > 200 && s.atRest() {
			return
		}
	}
	if !s.atRest() {
		s.T.Fatalf("it does not settle:\n%s", s.picture())
	}
}

// tryGiveBack releases what is draining, and tells whether any of it was refused.
func (c *client) tryGiveBack() (refused bool) {
	c.w.T.Helper()
	for _, p := range c.partitions() {
		if e := c.entries(p, c.w.logOf("t", p)[1], true, draining); len(e) > 0 {
			r := c.commit(p, e)
			if r.Code == image.None && r.Partitions == nil {
				c.forget(p)
				continue
			}
			refused = true
		}
	}
	return refused
}

// atRest tells whether every partition is owned as a whole, and nothing drains.
func (s *stage) atRest() bool {
	if !s.Leader.Image().Group(s.group).IsRange() {
		g := s.Leader.Volatile(s.group)
		return g == nil || g.State != kind.StatePreparing
	}
	for p := range s.parts {
		pi := s.image().Ranges.Partition("t", s.id, p)
		if pi == nil || len(pi.Drains) > 0 {
			return false
		}
		for _, o := range pi.Owners.All() {
			if o.Free() {
				return false
			}
		}
	}
	return true
}
