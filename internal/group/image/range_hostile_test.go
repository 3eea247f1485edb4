package image

import (
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/keyrange"
)

// hostile makes records of bytes, with numbers at every edge, that nobody who means well would write.
type hostile struct{ data []byte }

func (h *hostile) next() int {
	if len(h.data) == 0 {
		return 0
	}
	b := h.data[0]
	h.data = h.data[1:]
	return int(b)
}

func edge[T any](h *hostile, from ...T) T { return from[h.next()%len(from)] }

func (h *hostile) some(most int) int { return h.next() % (most + 1) }

func (h *hostile) offset() int64 {
	return edge(h, 0, 1, 2, 5, 9, int64(h.next()), -1, math.MinInt64, math.MaxInt64)
}

func (h *hostile) place() keyrange.Position {
	return keyrange.Position{Offset: h.offset(), LeaderEpoch: edge[int32](h, -1, -1, 0, 3, math.MinInt32, math.MaxInt32)}
}

func (h *hostile) slot() uint32 {
	return edge(h, 0, 1, uint32(h.next()), uint32(h.next())<<24, 1<<31-1, 1<<31, math.MaxUint32-1, math.MaxUint32)
}

func (h *hostile) slots() keyrange.Range {
	return edge(h, keyrange.Whole(), lowHalf, highHalf, keyrange.Range{Lo: h.slot(), Hi: h.slot()})
}

func (h *hostile) lease() keyrange.Lease {
	return keyrange.Lease(edge(h, 0, 1, 2, 3, 4, 5, uint64(h.next()), math.MaxInt64, math.MaxInt64+1, math.MaxUint64))
}

func (h *hostile) number() keyrange.Worker {
	return edge(h, 0, 1, 1, 2, 2, 3, 4, maxChosen, maxChosen+1, math.MaxUint32)
}

func (h *hostile) partition() int32 { return edge[int32](h, 0, 0, 0, 1, 1, -1, math.MaxInt32) }
func (h *hostile) id() string       { return edge(h, "a", "b", "c", "") }
func (h *hostile) topic() string    { return edge(h, "t", "t", "t", "u", "") }
func (h *hostile) topicID() TopicID { return edge(h, TopicID{}, TopicID{}, TopicID{1}, TopicID{2}) }

func (h *hostile) precondition() Precondition {
	g := Precondition{Generation: edge[int32](h, 1, 1, 1, 0, 2, -1), MemberID: h.id(), Simple: h.some(7) == 0}
	if h.some(7) == 0 {
		instance := edge(h, "i", "")
		g.InstanceID = &instance
	}
	return g
}

func (h *hostile) member() RangeMember {
	mb := RangeMember{
		Member: MemberImage{MemberID: h.id(), Assignment: []byte("x")}, Plain: h.some(2) == 0, Topics: []string{h.topic()},
		Generation: edge[int32](h, 1, 1, 1, 2, -1, math.MaxInt32), Applied: h.lease(), Replaces: edge(h, "", "", "", h.id()),
	}
	if h.some(3) == 0 {
		instance := edge(h, "i", "")
		mb.Member.InstanceID = &instance
	}
	for range h.some(3) {
		mb.Workers = append(mb.Workers, WorkerImage{Number: h.number(), ID: edge(h, "w", "x", ""), Weight: uint32(h.next())})
	}
	return mb
}

func (h *hostile) update(m *State, group string) Record {
	r := &RangeUpdate{
		Group: group, Sequence: 1, Time: h.offset(), Generation: edge[int32](h, 1, 2, 0, -1, math.MaxInt32), ProtocolType: edge(h, "", "consumer"),
		Begin: h.some(2) == 0, End: h.some(9) == 0, Protocol: "p", Leader: h.id(), Assignments: []Assignment{{MemberID: h.id(), Bytes: []byte("y")}},
	}
	if g := m.groups[group]; g != nil && h.some(15) > 0 {
		r.Sequence = g.Sequence + 1
	}
	for range h.some(9) / 8 {
		r.Removed = append(r.Removed, h.id(), h.id())
	}
	for range h.some(2) {
		r.Members = append(r.Members, h.member())
	}
	for range h.some(2) {
		r.Applied = append(r.Applied, h.id())
	}
	for range h.some(5) {
		r.Changes = append(r.Changes, RangeChange{
			Kind: ChangeKind(edge(h, 1, 1, 2, 2, 2, 3, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 0, 255)), Topic: h.topic(), ID: h.topicID(), Partition: h.partition(),
			Range: h.slots(), Worker: h.number(), Lease: edge(h, 0, 0, h.lease()), Until: h.offset(), Position: h.place(),
		})
	}
	return r
}

func (h *hostile) commit(group string) Record {
	r := &RangeCommit{Group: group, Precondition: h.precondition(), CommitTime: h.offset(), MaxSteps: edge(h, 256, 2, 1, 0, -1, math.MaxInt)}
	for range h.some(2) {
		t := RangeTopic{Name: h.topic(), ID: h.topicID()}
		for range h.some(3) {
			p := RangePartition{
				Partition: h.partition(), Form: CommitForm(edge(h, 0, 1, 1, 2, 3, 255)), Worker: edge(h, "w", "x", ""), Applied: h.lease(),
				Position: h.place(), Metadata: "m", End: edge(h, EndUnknown, math.MaxInt64, h.offset()),
			}
			for range h.some(4) {
				p.Entries = append(p.Entries, keyrange.CommitRange{
					Range: h.slots(), Lease: h.lease(), Release: h.some(1) == 0, Reset: h.some(3) == 0, Position: h.place(),
				})
			}
			t.Partitions = append(t.Partitions, p)
		}
		r.Topics = append(r.Topics, t)
	}
	return r
}

// image is never under no id where one is known: images come before topics.
func (h *hostile) image(m *State, group string) Record {
	r := &GroupImage{Meta: GroupMeta{Group: group, Sequence: uint64(h.next()), Generation: 1}, Shared: &RangeImage{
		Active: h.some(3) > 0, Generation: edge[int32](h, 1, -1, math.MaxInt32), Clock: h.lease(), NextWorker: h.number(),
	}}
	for i := range h.some(3) {
		r.Meta.Members = append(r.Meta.Members, MemberImage{MemberID: fmt.Sprint(i)})
		r.Meta.Phase = PhaseStable
		if h.some(7) > 0 {
			r.Shared.Members = append(r.Shared.Members, h.member())
		}
	}
	for range h.some(3) {
		topic := h.topic()
		p := &PartitionImage{
			Topic: topic, ID: m.PresentID(topic, h.topicID()), Partition: h.partition(), Frontier: keyrange.NewFrontier(h.place()), PlainAt: h.offset(),
		}
		p.Frontier.Raise(h.slots(), h.place())
		for range h.some(2) {
			owner := keyrange.Owner{Worker: h.number(), Lease: h.lease()}
			r := h.slots()
			_ = p.Owners.Grant(r, owner)
			p.Drains = append(p.Drains, DrainImage{Range: edge(h, r, h.slots()), Worker: owner.Worker, Lease: owner.Lease, Until: h.offset()})
		}
		r.Shared.Partitions = append(r.Shared.Partitions, p)
	}
	r.Staged = h.staged(m)
	return r
}

func (h *hostile) record(m *State) Record {
	group := edge(h, "g", "g", "g", "h")
	switch h.some(15) {
	case 0, 1, 2, 3:
		return h.update(m, group)
	case 4, 5, 6:
		return h.commit(group)
	case 7:
		return h.image(m, group)
	case 8:
		return &TopicUpsert{Name: h.topic(), ID: h.topicID(), Partitions: 2}
	case 9:
		return &TopicDrop{Name: h.topic(), ID: h.topicID()}
	case 10:
		return &OffsetDelete{Group: group, Topics: []PartitionSet{{Topic: h.topic(), Partitions: []int32{h.partition()}}}, DropEmpty: h.some(1) == 0}
	case 11, 12:
		return h.stage(m, group)
	case 13:
		return h.end(m.Transactions())
	case 14:
		return &GroupDelete{Group: group}
	default:
		return &OffsetCommit{Group: group, Precondition: h.precondition(), CommitTime: h.offset(), ExpireTime: -1, Topics: []OffsetTopic{{
			Name: h.topic(), ID: h.topicID(), Partitions: []OffsetPartition{{Partition: h.partition(), Offset: h.offset(), LeaderEpoch: -1}},
		}}}
	}
}

// playHostile applies records to two machines, of which one is rebuilt from its copy now and then.
func playHostile(t *testing.T, data []byte) {
	h := &hostile{data}
	one, two := New(nil), New(nil)
	copied := make(map[Key]Record)
	for i := uint64(0); len(h.data) > 0; i++ {
		index := edge(h, i, i, i, math.MaxInt64, math.MaxUint64)
		r := h.record(one)
		require.Equal(t, one.ApplyAt(index, r), two.ApplyAt(index, r), "%+v", r)
		require.NoError(t, one.Check(), "%+v", r)
		require.Equal(t, one.Hash(), two.Hash(), "%+v", r)
		if _, restored := r.(*GroupImage); restored { // it is no change: the copy has it
			one.MarkAllDirty()
		}
		if h.some(3) == 0 {
			materialise(one, copied)
			two = rebuilt(copied)
			require.NoError(t, two.Check())
			require.Equal(t, one.Hash(), two.Hash())
		}
	}
}

func FuzzRangeRecords(f *testing.F) {
	for seed := range uint64(8) {
		f.Add(randomBytes(seed, 600))
	}
	f.Fuzz(func(t *testing.T, data []byte) { playHostile(t, data[:min(len(data), 4096)]) })
}

// TestHostileRecordsKeepTheInvariants: whatever a record says, applying it ends well, and alike on each node.
func TestHostileRecordsKeepTheInvariants(t *testing.T) {
	runs := uint64(300)
	if testing.Short() {
		runs = 60
	}
	for seed := range runs {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { playHostile(t, randomBytes(seed+500, 3000)) })
	}
}

func randomBytes(seed uint64, n int) []byte {
	var key [32]byte
	binary.BigEndian.PutUint64(key[:], seed)
	b := make([]byte, n)
	rand.NewChaCha8(key).Read(b)
	return b
}
