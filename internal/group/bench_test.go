package group_test

import (
	"fmt"
	"runtime"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/build"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

// stable returns a leader with one Stable group "g" of n members, ids m-0, m-1 and so on.
func stable(tb testing.TB, m *group.Machine, now time.Time, n int) {
	tb.Helper()
	settle := func(fx event.Effects) {
		for len(fx.Proposals) > 0 {
			p := fx.Proposals[0]
			fx = m.Step(now, event.Committed{Token: p.Token, Outcome: m.Apply(p.Record)})
		}
	}
	for i := range n {
		settle(m.Step(now, event.Join{
			Req: event.ReqID(i + 1), Version: 3, Group: "g", Client: image.Client{ID: "m", Host: "/127.0.0.1"}, SessionTimeout: 10 * time.Second,
			RebalanceTimeout: time.Minute, ProtocolType: "consumer", FreshID: strconv.Itoa(i),
			Protocols: []image.Protocol{{Name: "range", Metadata: grouptest.Subscription(1, "orders", "payments")}},
		}))
	}
	for next, ok := m.NextDeadline(); ok && !next.After(now); next, ok = m.NextDeadline() {
		settle(m.Step(now, event.Tick{}))
	}
	for i := range n {
		s := event.Sync{Req: event.ReqID(n + i + 1), Group: "g", MemberID: "m-" + strconv.Itoa(i), Generation: 1}
		if i == 0 {
			s.Assignments = make([]image.Assignment, n)
			for j := range n {
				s.Assignments[j] = image.Assignment{MemberID: "m-" + strconv.Itoa(j), Bytes: make([]byte, 64)}
			}
		}
		settle(m.Step(now, s))
	}
	require.Equal(tb, 1, m.Stats().GroupsByState["Stable"])
}

func leading(now time.Time) *group.Machine {
	cfg := group.DefaultConfig()
	cfg.InitialRebalanceDelay = 0
	m := group.New(cfg)
	m.Lead(now)
	return m
}

func tenPartitions() []image.OffsetTopic {
	t := image.OffsetTopic{Name: "orders", Partitions: make([]image.OffsetPartition, 10)}
	for i := range t.Partitions {
		t.Partitions[i] = image.OffsetPartition{Partition: int32(i), LeaderEpoch: -1, Offset: 1}
	}
	return []image.OffsetTopic{t}
}

// BenchmarkCommit is what the owner of the machine does for one OffsetCommit of ten partitions: step, apply, answer.
func BenchmarkCommit(b *testing.B) {
	now := time.Now()
	m := leading(now)
	stable(b, m, now, 3)
	c := &event.Commit{Req: 1, Version: 9, Group: "g", MemberID: "m-0", Generation: 1, Retention: -1, Topics: tenPartitions()}
	done := &event.Committed{}
	b.ReportAllocs()
	for b.Loop() {
		fx := m.Step(now, c)
		p := fx.Proposals[0]
		done.Token, done.Outcome = p.Token, m.Apply(p.Record)
		if fx = m.Step(now, done); fx.Replies[0].Result.(*event.CommitResult).Code != image.None {
			b.Fatal("refused")
		}
	}
}

func BenchmarkApplyOffsetCommit(b *testing.B) {
	now := time.Now()
	m := leading(now)
	stable(b, m, now, 3)
	r := &image.OffsetCommit{Group: "g", Precondition: image.Precondition{Generation: 1, MemberID: "m-0"}, ExpireTime: -1, Topics: tenPartitions()}
	b.ReportAllocs()
	for b.Loop() {
		if m.Apply(r).Code != image.None {
			b.Fatal("refused")
		}
	}
}

func BenchmarkHeartbeat(b *testing.B) {
	for _, members := range []int{3, 10000} {
		b.Run(fmt.Sprintf("members=%d", members), func(b *testing.B) {
			now := time.Now()
			m := leading(now)
			stable(b, m, now, members)
			h := make([]event.Heartbeat, members)
			for i := range h {
				h[i] = event.Heartbeat{Req: 1, Group: "g", MemberID: "m-" + strconv.Itoa(i), Generation: 1}
			}
			b.ReportAllocs()
			i := 0
			for b.Loop() {
				now = now.Add(3 * time.Second / time.Duration(members))
				fx := m.Step(now, &h[i%members])
				if fx.Replies[0].Result.(event.HeartbeatResult).Code != image.None {
					b.Fatal("refused")
				}
				if next, ok := m.NextDeadline(); ok && !next.After(now) {
					m.Step(now, event.Tick{})
				}
				i++
			}
		})
	}
}

// BenchmarkRebalance forms one group of 10,000 members: joins, the generation, syncs.
func BenchmarkRebalance(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		now := time.Now()
		stable(b, leading(now), now, 10000)
	}
}

// fill commits all partitions of a topic in many groups, as ten members of each would.
func fillOffsets(m *group.Machine, groups, partitions int) {
	m.Apply(&image.TopicUpsert{Name: "orders", ID: image.TopicID{1}, Partitions: int32(partitions)})
	for g := range groups {
		name := fmt.Sprintf("group-%05d", g)
		for from := 0; from < partitions; from += 10 {
			topics := tenPartitions()
			topics[0].ID = image.TopicID{1}
			for i := range topics[0].Partitions {
				topics[0].Partitions[i].Partition += int32(from)
			}
			m.Apply(&image.OffsetCommit{Group: name, Precondition: image.Precondition{Generation: -1, Simple: true}, CommitTime: 1, ExpireTime: -1, Topics: topics})
		}
	}
}

// TestOffsetsAreSmall holds the image to 48 bytes of live heap per offset, with 10,000 groups of 100 partitions.
func TestOffsetsAreSmall(t *testing.T) {
	if build.Race {
		t.Skip("the race detector adds to every allocation")
	}
	live := func() uint64 {
		runtime.GC()
		runtime.GC()
		var s runtime.MemStats
		runtime.ReadMemStats(&s)
		return s.HeapAlloc
	}
	before := live()
	m := group.New(group.DefaultConfig())
	fillOffsets(m, 10000, 100)
	m.TakeDirty(func(image.Key, image.Record) {})
	perOffset := float64(live()-before) / float64(m.Stats().Offsets)
	require.Equal(t, 1_000_000, m.Stats().Offsets)
	require.Less(t, perOffset, 48.0)
	t.Logf("%.1f bytes of live heap per offset", perOffset)
	runtime.KeepAlive(m)
}

// BenchmarkFetch reads a hundred offsets of one of 10,000 groups.
func BenchmarkFetch(b *testing.B) {
	now := time.Now()
	m := leading(now)
	fillOffsets(m, 10000, 100)
	set := image.PartitionSet{Topic: "orders"}
	for i := range int32(100) {
		set.Partitions = append(set.Partitions, i)
	}
	f := event.Fetch{Req: 1, Groups: []event.FetchGroup{{Group: "group-04711", Topics: []image.PartitionSet{set}}}}
	b.ReportAllocs()
	for b.Loop() {
		if len(m.Step(now, f).Replies) != 1 {
			b.Fatal("no answer")
		}
	}
}

// BenchmarkRestart builds the image of a million offsets from what the materialised copy holds.
func BenchmarkRestart(b *testing.B) {
	from := group.New(group.DefaultConfig())
	fillOffsets(from, 10000, 100)
	copied := make(grouptest.Copy)
	grouptest.Materialise(from, copied)
	b.ReportAllocs()
	for b.Loop() {
		m := grouptest.Rebuilt(copied, group.DefaultConfig())
		m.Lead(time.Now())
		if m.Stats().Offsets != 1_000_000 {
			b.Fatal("offsets are missing")
		}
	}
}

// BenchmarkTakeDirty collects a million changed offsets.
func BenchmarkTakeDirty(b *testing.B) {
	m := group.New(group.DefaultConfig())
	fillOffsets(m, 10000, 100)
	b.ReportAllocs()
	for b.Loop() {
		m.Image().MarkAllDirty()
		m.TakeDirty(func(image.Key, image.Record) {})
	}
}

// BenchmarkSweep looks at 10,000 groups of which nothing has expired.
func BenchmarkSweep(b *testing.B) {
	now := time.Now()
	m := leading(now)
	fillOffsets(m, 10000, 100)
	for _, g := range m.Image().Groups() {
		g.ProtocolType, g.StateTime = consumerproto.Type, now.UnixMilli()
	}
	b.ReportAllocs()
	for b.Loop() {
		m.Sweep()
	}
}
