package coordinator

import (
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/protocol"
	clients "github.com/coordinatord/coordinatord/test/load"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

var simSeed = flag.Uint64("seed", 0, "play this one seed of the simulation")

// sim is a core with a log that delays, loses and, after it has said that it lost something, commits it all the same;
// with leadership that comes and goes, and clients that do anything at any time. All of it follows from the seed.
type sim struct {
	t    *testing.T
	rnd  *rand.Rand
	core *Core
	now  time.Time

	inFlight  []command // proposed, outcome unknown to the core
	undead    []command // reported as failed, and perhaps committed later
	committed []Batch
	asks      []event.Ask    // Kafka has yet to answer
	applied   uint64         // the newest batch
	last      map[string]int // by group: the offset that the log says is the newest
	inLog     map[int]bool   // offsets that are in the log
	proof     bool           // one is under way

	sent    int
	replies []*simReply
	members map[string]memberOf
	ranges  map[string]*clients.RangeMember // by worker-id
	granted int                             // ranges in assignments
	taken   int                             // ranges of commits
	offset  int
}

type memberOf struct {
	id         string
	generation int32
}

type simReply struct {
	s      *sim
	what   string
	offset int // of a commit
	want   int // of a fetch: what the log said when it was sent
	member *clients.RangeMember
	done   bool
	resp   kmsg.Response
}

func (r *simReply) Reply(resp kmsg.Response) {
	require.False(r.s.t, r.done, "%s answered twice", r.what)
	require.NotNil(r.s.t, resp)
	r.done, r.resp = true, resp
	if r.member != nil {
		r.s.took(r.member, resp)
		return
	}
	switch m := resp.(type) {
	case *kmsg.OffsetCommitResponse:
		if m.Topics[0].Partitions[0].ErrorCode == 0 {
			require.True(r.s.t, r.s.inLog[r.offset], "%s: acknowledged, and not in the log", r.what)
		}
	case *kmsg.OffsetFetchResponse:
		if m.Groups[0].ErrorCode == 0 {
			require.EqualValues(r.s.t, r.want, m.Groups[0].Topics[0].Partitions[0].Offset, "%s: a stale read", r.what)
		}
	case *kmsg.JoinGroupResponse:
		if m.ErrorCode == 0 || m.ErrorCode == int16(image.MemberIDRequired) {
			r.s.members[r.what] = memberOf{m.MemberID, m.Generation}
		}
	}
}

func (s *sim) pick(n int) bool { return s.rnd.IntN(n) == 0 }

// drain does what the core asks for, until it asks for nothing.
func (s *sim) drain() {
	for {
		out := s.core.Take()
		if len(out.Proposals) == 0 && len(out.Replies) == 0 && len(out.Notices) == 0 && len(out.OffsetRequests) == 0 && !out.Confirm {
			return
		}
		s.asks = append(s.asks, out.OffsetRequests...)
		var refused []uint64
		for _, p := range out.Proposals {
			if s.pick(20) {
				refused = append(refused, p.Ref)
				continue
			}
			s.inFlight = append(s.inFlight, command{p.Ref, append([]byte(nil), s.core.Command(p)...)})
		}
		if out.Confirm {
			require.False(s.t, s.proof, "two proofs at once")
			s.proof = true
		}
		for _, r := range out.Replies {
			r.To.Reply(r.Resp)
		}
		s.core.Reset()
		s.core.Failed(s.now, refused, image.CoordinatorNotAvailable, false)
	}
}

// commit puts commands into the log and applies them as one batch.
func (s *sim) commit(cmds []command, own bool) {
	if len(cmds) == 0 {
		return
	}
	s.applied++
	b := Batch{Index: s.applied}
	for _, c := range cmds {
		b.Commands = append(b.Commands, c.cmd)
		b.Refs = append(b.Refs, c.ref)
		rec, err := image.DecodeRecord(c.cmd)
		require.NoError(s.t, err)
		if c, ok := rec.(*image.OffsetCommit); ok && c.Precondition.Simple {
			offset := int(c.Topics[0].Partitions[0].Offset)
			s.inLog[offset] = true
			s.last[c.Group] = offset
		}
	}
	if !own {
		b.Refs = nil
	}
	s.committed = append(s.committed, Batch{Index: b.Index, Commands: b.Commands})
	require.NoError(s.t, s.core.Apply(s.now, &b, nil))
}

func (s *sim) serve(msg kmsg.Request, version int16, r *simReply) {
	r.s = s
	msg.SetVersion(version)
	s.sent++
	req, err := protocol.New(msg, image.Client{ID: "c", Host: "/127.0.0.1"}, func() string { return fmt.Sprint("id-", s.sent) })
	require.NoError(s.t, err)
	if q, ok := req.(protocol.Questioner); ok {
		q.Question(new(protocol.Question), s.core.assigned.isRange)
		answer := protocol.Answer{Topics: newModelTopics(orders)}
		if msg.Key() == int16(kmsg.OffsetCommit) && !s.pick(10) {
			answer.Ends = endsAt(simEnd)
		}
		q.Accept(answer)
	}
	s.replies = append(s.replies, r)
	key := msg.Key()
	s.core.Serve(s.now, &Request{Request: req, Key: key, To: r, Read: key == 9 || key == 15 || key == 16, ChangedTopics: []Topic{orders}})
}

func (s *sim) client() {
	simple := fmt.Sprint("simple-", s.rnd.IntN(3))
	slot := fmt.Sprintf("g%d/%d", s.rnd.IntN(2), s.rnd.IntN(3))
	name := slot[:2]
	m := s.members[slot]
	switch s.rnd.IntN(9) {
	case 0, 1, 2:
		s.offset++
		s.serve(commitRequest(simple, "", -1, "orders", 0, int64(s.offset)), 8, &simReply{what: fmt.Sprint("commit ", s.offset), offset: s.offset})
	case 3:
		want, ok := s.last[simple]
		if !ok {
			want = -1
		}
		s.serve(&kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{
			{Group: simple, Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "orders", Partitions: []int32{0}}}},
		}}, 8, &simReply{what: "fetch of " + simple, want: want})
	case 4:
		s.serve(joinRequest(name, m.id), int16(s.rnd.IntN(6)), &simReply{what: slot})
	case 5:
		s.serve(&kmsg.SyncGroupRequest{Group: name, MemberID: m.id, Generation: m.generation}, 3, &simReply{what: "sync"})
	case 6:
		s.serve(&kmsg.HeartbeatRequest{Group: name, MemberID: m.id, Generation: m.generation}, 3, &simReply{what: "heartbeat"})
	case 7:
		s.serve(&kmsg.DescribeGroupsRequest{Groups: []string{name}}, 5, &simReply{what: "describe"})
	case 8:
		if s.pick(3) {
			s.serve(&kmsg.LeaveGroupRequest{Group: name, MemberID: m.id}, 1, &simReply{what: "leave"})
		}
	}
}

// simEnd is where each log ends.
const simEnd = 1000

// ranger does something as one of a few range members, of which two share a worker-id now and then.
func (s *sim) ranger() {
	worker := fmt.Sprint("w", s.rnd.IntN(4))
	m := s.ranges[worker]
	if m == nil {
		m = clients.NewRangeMember(fmt.Sprint("g", s.rnd.IntN(2)), "orders", worker)
		s.ranges[worker] = m
	}
	what := &simReply{what: "range member " + worker, member: m}
	switch s.rnd.IntN(6) {
	case 0:
		s.serve(m.JoinRequest(), int16(s.rnd.IntN(10)), what)
	case 1:
		s.serve(&kmsg.SyncGroupRequest{Group: m.Group, MemberID: m.ID, Generation: m.Generation}, 4, what)
	case 2:
		s.serve(&kmsg.HeartbeatRequest{Group: m.Group, MemberID: m.ID, Generation: m.Generation}, 4, what)
	case 3, 4:
		p := int32(s.rnd.IntN(int(orders.Partitions)))
		f := new(krframe.Commit)
		for _, r := range m.Ranges("orders", p) {
			f.Ranges = append(f.Ranges, keyrange.CommitRange{
				Range: r.Range, Lease: r.Lease, Release: r.Draining || s.pick(20), Reset: s.pick(20),
				Position: keyrange.Position{Offset: int64(s.rnd.IntN(simEnd + 10)), LeaderEpoch: -1},
			})
		}
		s.serve(m.CommitRequest("orders", p, f), 8, what)
	case 5:
		if s.pick(4) {
			s.serve(&kmsg.LeaveGroupRequest{Group: m.Group, MemberID: m.ID}, 2, what)
			s.ranges[worker] = nil
		}
	}
}

// took lets a range member go by an answer.
func (s *sim) took(m *clients.RangeMember, resp kmsg.Response) {
	switch r := resp.(type) {
	case *kmsg.JoinGroupResponse:
		m.ID = r.MemberID
		if r.ErrorCode == 0 {
			m.Generation = r.Generation
		} else if r.ErrorCode != int16(image.MemberIDRequired) {
			m.ID = ""
		}
	case *kmsg.SyncGroupResponse:
		if r.ErrorCode != 0 {
			return
		}
		var a kmsg.ConsumerMemberAssignment
		require.NoError(s.t, a.ReadFrom(r.MemberAssignment))
		f, err := krframe.ParseAssignment(a.UserData)
		require.NoError(s.t, err)
		m.Assignment = *f
		for _, t := range f.Topics {
			for _, p := range t.Partitions {
				s.granted += len(p.Ranges)
			}
		}
	case *kmsg.OffsetCommitResponse:
		if r.Topics[0].Partitions[0].ErrorCode == 0 {
			s.taken++
		}
	}
}

// world is what happens to the core besides.
func (s *sim) world() {
	switch s.rnd.IntN(9) {
	case 8:
		answers := answered(s.asks)
		for i := range answers {
			if s.pick(5) {
				answers[i].Code = image.CoordinatorNotAvailable
			}
		}
		s.asks = nil
		s.core.Listed(s.now, answers)
	case 0, 1, 2:
		if n := len(s.inFlight); n > 0 {
			n = 1 + s.rnd.IntN(n)
			s.commit(s.inFlight[:n], true)
			s.inFlight = s.inFlight[n:]
		}
	case 3:
		if n := len(s.inFlight); n > 0 && s.pick(3) {
			c := s.inFlight[n-1]
			s.inFlight = s.inFlight[:n-1]
			s.undead = append(s.undead, c)
			s.core.Failed(s.now, []uint64{c.ref}, image.CoordinatorNotAvailable, true)
		}
	case 4:
		if n := len(s.undead); n > 0 {
			s.commit(s.undead[:n], s.pick(2))
			s.undead = nil
		}
	case 5:
		s.now = s.now.Add(time.Duration(s.rnd.IntN(2500)) * time.Millisecond)
		s.core.Tick(s.now)
	case 6:
		if s.proof {
			s.proof = false
			var err error
			if s.pick(5) {
				err = errors.New("lost")
			}
			s.core.Confirmed(err)
		}
	case 7:
		if s.pick(10) {
			s.core.Resign(s.now)
			s.drain()
			s.asks = nil
			s.undead = append(s.undead, s.inFlight...)
			s.inFlight = nil
			require.Zero(s.t, s.core.waiting.len())
			require.Zero(s.t, s.core.pending.len())
			s.core.Lead(s.now, 1)
		}
	}
}

func TestSimulation(t *testing.T) {
	seeds := []uint64{*simSeed}
	if *simSeed == 0 {
		seeds = seeds[:0]
		for i := range uint64(120) {
			seeds = append(seeds, i+1)
		}
	}
	acknowledged, parked, granted, taken := 0, 0, 0, 0
	for _, seed := range seeds {
		s := &sim{
			t: t, rnd: rand.New(rand.NewPCG(seed, 0)), core: NewCore(groupConfig()), now: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC),
			last: map[string]int{}, inLog: map[int]bool{}, members: map[string]memberOf{}, ranges: map[string]*clients.RangeMember{},
		}
		s.core.deadline.timeout = 5 * time.Second
		t.Logf("seed %d", seed) // shown when it fails: go test -run TestSimulation -seed=N
		s.core.Lead(s.now, 1)
		for range 400 {
			if seed%2 == 0 && s.pick(2) {
				s.ranger()
			} else {
				s.client()
			}
			s.drain()
			s.world()
			s.drain()
		}
		// Nothing is lost any more, and time passes: everything is answered without leadership having to end, but for
		// members that wait for others.
		if s.proof {
			s.core.Confirmed(nil)
		}
		s.core.Resign(s.now)
		s.drain()
		for _, r := range s.replies {
			require.True(t, r.done, "seed %d: %s was never answered", seed, r.what)
			if m, ok := r.resp.(*kmsg.OffsetCommitResponse); ok && r.member == nil && m.Topics[0].Partitions[0].ErrorCode == 0 {
				acknowledged++
			}
			if m, ok := r.resp.(*kmsg.JoinGroupResponse); ok && m.ErrorCode == 0 {
				parked++
			}
		}
		follower := NewCore(groupConfig())
		for i := range s.committed {
			require.NoError(t, follower.Apply(s.now, &s.committed[i], nil))
		}
		granted, taken = granted+s.granted, taken+s.taken
		require.Equal(t, dirty(s.core), dirty(follower), "seed %d", seed)
	}
	if len(seeds) > 1 {
		require.Greater(t, acknowledged, 400)
		require.Greater(t, parked, 40)
		require.Greater(t, granted, 400)
		require.Greater(t, taken, 100)
	}
}
