package group_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/build"
	"github.com/coordinatord/coordinatord/internal/group/classic"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

// player makes events of bytes: whatever they are, they mean something, and the same bytes mean the same.
type player struct {
	*grouptest.World
	data   []byte
	ids    []string       // member ids that were told to clients
	gens   []int32        // generations, likewise
	doubt  []image.Record // proposals that were reported failed, and nobody knows
	copied grouptest.Copy
	untold []event.Committed // applied, and the leader has not heard
}

// Seeds that once found a fault, or that reach far.
func FuzzMachine(f *testing.F) {
	for seed := range uint64(8) {
		f.Add(randomBytes(seed, 600))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		if len(data) > 4096 {
			data = data[:4096]
		}
		play(t, data)
	})
}

// TestRandomEventsKeepTheInvariants plays random events, with proposals that land, fail or stay in doubt, and leaders
// that change; after each, the invariants hold and the replica has the same image.
func TestRandomEventsKeepTheInvariants(t *testing.T) {
	runs := uint64(300)
	switch {
	case testing.Short():
		runs = 40
	case build.Race: // there is nothing to race with; it only takes ten times as long
		runs = 100
	}
	for seed := range runs {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { play(t, randomBytes(seed+1000, 3000)) })
	}
}

func randomBytes(seed uint64, n int) []byte {
	r := rand.New(rand.NewPCG(seed, 1))
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return b
}

func play(t *testing.T, data []byte) {
	cfg := group.DefaultConfig()
	cfg.InitialRebalanceDelay = time.Second
	cfg.OffsetsRetention = 2 * time.Minute
	cfg.RetentionCheckInterval = 30 * time.Second
	cfg.OffsetMetadataMaxBytes = 8
	p := &player{World: grouptest.NewWorld(t, cfg), data: data, ids: []string{""}, gens: []int32{-1, 0}, copied: make(grouptest.Copy)}
	p.OnReply = p.learn
	p.Hold = true
	p.TakeEffects(p.Leader.Lead(p.Now))
	for len(p.data) > 0 {
		p.move()
	}
	p.finish()
}

// finish stops all faults: then every request that is delayed must end, and no group may be left preparing.
func (p *player) finish() {
	p.T.Helper()
	p.settleDoubts(true)
	p.landAll()
	for range 400 { // longer than any session, join phase and sync phase
		p.Advance(time.Second)
		p.landAll()
	}
	for id, label := range p.Labels {
		require.True(p.T, p.Answered[id], "request %d (%s) was never answered", id, label)
	}
	require.Zero(p.T, p.Leader.Stats().Delayed)
	p.compareCopy()
	p.TakeEffects(p.Leader.Resign())
	require.Zero(p.T, p.Leader.Stats().Delayed)
}

func (p *player) landAll() {
	p.tell()
	for len(p.Pending) > 0 {
		next := p.Pending[0]
		p.Pending = p.Pending[1:]
		p.Land(next)
	}
}

// tell gives the leader the outcomes that it has not heard.
func (p *player) tell() {
	for _, c := range p.untold {
		p.Step(&c)
	}
	p.untold = nil
}

// settleDoubts decides, before anything later is committed, whether proposals in doubt are.
func (p *player) settleDoubts(committed bool) {
	for _, r := range p.doubt {
		if committed {
			p.Apply(r)
		}
	}
	p.doubt = nil
}

// compareCopy checks that what TakeDirty told so far rebuilds the image.
func (p *player) compareCopy() {
	p.T.Helper()
	grouptest.Materialise(p.Leader, p.copied)
	copied := make(grouptest.Copy)
	maps.Copy(copied, p.copied)
	m := grouptest.Rebuilt(copied, p.Config)
	require.NoError(p.T, m.Check())
	require.Equal(p.T, p.Leader.Hash(), m.Hash())
	require.Equal(p.T, p.Leader.Stats().Offsets, m.Stats().Offsets)
	p.Replica = m // what follows is applied to the copy as well: a snapshot and the tail of the log give the whole
}

func (p *player) learn(r event.Reply) {
	if j, ok := r.Result.(event.JoinResult); ok && j.MemberID != "" {
		p.ids = append(p.ids, j.MemberID)
		p.gens = append(p.gens, j.Generation)
		if len(p.ids) > 12 {
			p.ids = append([]string{""}, p.ids[len(p.ids)-8:]...)
			p.gens = append([]int32{-1, 0}, p.gens[len(p.gens)-4:]...)
		}
	}
}

func (p *player) next() int {
	if len(p.data) == 0 {
		return 0
	}
	b := p.data[0]
	p.data = p.data[1:]
	return int(b)
}

func pick[T any](p *player, from ...T) T { return from[p.next()%len(from)] }

func (p *player) group() string { return pick(p, "g", "g", "g", "h") }

// lastID prefers the ids that were told last.
func (p *player) id() string { return p.ids[len(p.ids)-1-p.next()%len(p.ids)] }

func (p *player) gen() int32 { return p.gens[len(p.gens)-1-p.next()%len(p.gens)] }

func (p *player) instance() *string {
	if p.next()%3 != 0 {
		return nil
	}
	s := pick(p, "i1", "i2")
	return &s
}

// instanceOf is mostly the one that the member has.
func (p *player) instanceOf(id string) *string {
	if g := p.Leader.Volatile("g"); g != nil && p.next()%8 != 0 {
		if mb := g.Kind.(*classic.Group).ByID[id]; mb != nil {
			return mb.Instance
		}
	}
	return p.instance()
}

func (p *player) protocols() []image.Protocol {
	x := image.Protocol{Name: "range", Metadata: grouptest.Subscription(int16(p.next()%2), pick(p, "t", "u"))}
	y := image.Protocol{Name: "rr", Metadata: []byte{byte(p.next() % 2)}}
	return pick(p, []image.Protocol{x}, []image.Protocol{x}, []image.Protocol{x}, []image.Protocol{x, y}, []image.Protocol{y, x}, []image.Protocol{y}, nil)
}

// move makes one event.
func (p *player) move() {
	switch op := p.next() % 32; {
	case op < 9:
		p.moveMember(op)
	case op < 18:
		p.moveOffsets(op)
	case op < 22:
		p.Advance(pick(p, 0, 100*time.Millisecond, time.Second, 5*time.Second, 7*time.Second, 20*time.Second))
	case op < 28:
		p.moveLog(op)
	default:
		p.moveAdmin(op)
	}
}

func (p *player) moveMember(op int) {
	switch op {
	case 0, 1:
		p.Fresh++
		p.Step(event.Join{
			Req: p.Request("join"), Version: int16(pick(p, 0, 3, 4, 8, 9)), Group: p.group(), InstanceID: p.instance(),
			Client: image.Client{ID: "c"}, SessionTimeout: pick(p, 6*time.Second, 20*time.Second), RebalanceTimeout: pick(p, 10*time.Second, time.Second, 0),
			ProtocolType: pick(p, "consumer", "consumer", "consumer", "x", ""), Protocols: p.protocols(), FreshID: fmt.Sprint(p.Fresh),
		})
	case 2, 3:
		id := p.id()
		p.Fresh++
		p.Step(event.Join{
			Req: p.Request("rejoin"), Version: int16(pick(p, 3, 9)), Group: p.group(), MemberID: id, InstanceID: p.instanceOf(id),
			Client: image.Client{ID: "c"}, SessionTimeout: pick(p, 6*time.Second, 20*time.Second, time.Second), RebalanceTimeout: 10 * time.Second,
			ProtocolType: "consumer", Protocols: p.protocols(), FreshID: fmt.Sprint(p.Fresh),
		})
	case 4, 5:
		s := event.Sync{Req: p.Request("sync"), Group: p.group(), MemberID: p.id(), Generation: p.gen()}
		s.InstanceID = p.instanceOf(s.MemberID)
		for _, id := range p.ids {
			s.Assignments = append(s.Assignments, image.Assignment{MemberID: id, Bytes: []byte(id)})
		}
		p.Step(s)
	case 6, 7:
		id := p.id()
		h := event.Heartbeat{Req: p.Request("heartbeat"), Group: p.group(), MemberID: id, InstanceID: p.instanceOf(id), Generation: p.gen()}
		p.Step(&h)
	default:
		l := event.Leave{Req: p.Request("leave"), Version: 3, Group: p.group()}
		for range p.next() % 3 {
			id := p.id()
			l.Members = append(l.Members, event.LeaveMember{MemberID: id, InstanceID: p.instanceOf(id)})
		}
		p.Step(l)
	}
}

func (p *player) moveOffsets(op int) {
	switch op {
	case 9, 10, 11, 12:
		id := p.id()
		c := &event.Commit{
			Req: p.Request("commit"), Version: int16(pick(p, 4, 8, 9)), Group: p.group(), MemberID: id, InstanceID: p.instanceOf(id),
			Generation: p.gen(), Retention: pick(p, -1, 10*time.Second),
		}
		for range 1 + p.next()%2 {
			topic := image.OffsetTopic{Name: pick(p, "t", "u", "v"), ID: topicID(pick(p, 0, 0, 1, 2))}
			for range 1 + p.next()%3 {
				topic.Partitions = append(topic.Partitions, image.OffsetPartition{
					Partition: pick(p, int32(0), 1, 5, 40, 1000, 1<<31-1, -1), Offset: int64(p.next()), LeaderEpoch: -1,
					Metadata: pick(p, "", "", "m", "too much of it"),
				})
			}
			c.Topics = append(c.Topics, topic)
		}
		p.Step(c)
	case 13, 14:
		p.Step(event.Fetch{Req: p.Request("fetch"), Groups: []event.FetchGroup{
			{Group: p.group(), All: true},
			{Group: p.group(), Topics: []image.PartitionSet{{Topic: "t", Partitions: []int32{0, 1, 1000, -1}}}},
		}})
	case 15:
		p.Step(event.DeleteOffsets{Req: p.Request("delete-offsets"), Group: p.group(), Topics: []image.PartitionSet{
			{Topic: pick(p, "t", "u"), Partitions: []int32{pick(p, int32(0), 1, 1000, -1), 0}},
		}})
	case 16:
		p.Step(event.TopicSeen{Name: pick(p, "t", "u"), ID: topicID(pick(p, 0, 1, 2)), Partitions: 6})
	default:
		p.Step(event.TopicGone{Name: pick(p, "t", "u"), ID: topicID(pick(p, 0, 1, 2))})
	}
}

// moveLog decides what becomes of the oldest proposal.
func (p *player) moveLog(op int) {
	if len(p.Pending) == 0 {
		p.tell()
		return
	}
	switch op {
	case 25: // a whole batch is applied before the leader hears of its parts
		p.settleDoubts(p.next()%2 == 0)
		first := p.Pending[0]
		p.Pending = p.Pending[1:]
		p.untold = append(p.untold, event.Committed{Token: first.Token, Outcome: p.Apply(first.Record)})
	case 26: // it was sent, and no answer came
		first := p.Pending[0]
		p.Pending = p.Pending[1:]
		p.doubt = append(p.doubt, first.Record)
		p.Step(event.ProposalFailed{Token: first.Token, Err: image.CoordinatorNotAvailable})
	case 27: // the last one found the queue full
		last := p.Pending[len(p.Pending)-1]
		p.Pending = p.Pending[:len(p.Pending)-1]
		p.Step(event.ProposalFailed{Token: last.Token, Err: image.CoordinatorNotAvailable})
	default:
		p.tell()
		if len(p.Pending) == 0 {
			return
		}
		p.settleDoubts(p.next()%2 == 0)
		first := p.Pending[0]
		p.Pending = p.Pending[1:]
		p.Land(first)
	}
}

func (p *player) moveAdmin(op int) {
	switch op {
	case 28:
		p.Step(event.DeleteGroups{Req: p.Request("delete"), Groups: []string{p.group(), p.group()}})
	case 29:
		p.Step(event.Describe{Req: p.Request("describe"), Version: 6, Groups: []string{"g", "h"}})
		p.Step(event.List{Req: p.Request("list")})
	case 30:
		p.compareCopy()
		p.Leader.Config().MaxSize = pick(p, 2, 3, 1<<31-1)
	default:
		if p.next()%4 == 0 {
			p.settleDoubts(p.next()%2 == 0)
			p.untold = nil
			p.Failover(p.next()%2 == 0)
			p.copied = make(grouptest.Copy)
			p.Leader.Image().MarkAllDirty()
		}
	}
}
