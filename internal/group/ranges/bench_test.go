package ranges_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/group/ranges"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

// crowd is a group of so many range members on some partitions, each with its share, on a leader alone.
func crowd(b *testing.B, members int, partitions int32) (*group.Machine, func(ev event.Event) event.Result, []*event.Join) {
	b.Helper()
	cfg := rangeConfig()
	cfg.MaxOwners = 1 << 20
	m := group.New(cfg)
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	m.Lead(now)
	index := uint64(0)
	var last event.Result
	var take func(fx event.Effects)
	take = func(fx event.Effects) {
		if n := len(fx.Replies); n > 0 {
			last = fx.Replies[n-1].Result
		}
		asks := fx.Asks
		if len(asks) > 0 {
			ev := event.OffsetsListed{Group: "g"}
			for _, a := range asks {
				ev.Answers = append(ev.Answers, event.ListedOffset{Ask: a})
			}
			defer func() { take(m.Step(now, ev)) }()
		}
		for _, p := range append([]event.Proposal(nil), fx.Proposals...) {
			index++
			take(m.Step(now, event.Committed{Token: p.Token, Outcome: m.ApplyAt(index, p.Record)}))
		}
	}
	do := func(ev event.Event) event.Result {
		take(m.Step(now, ev))
		return last
	}
	do(event.TopicSeen{Name: "t", ID: image.TopicID{15: 1}, Partitions: partitions})
	var joins []*event.Join
	for i := range members {
		id := fmt.Sprintf("w%05d", i)
		joins = append(joins, &event.Join{
			Req: event.ReqID(i + 1), Version: 3, Group: "g", Client: image.Client{ID: id, Host: "/127.0.0.1"}, FreshID: "x",
			SessionTimeout: 30 * time.Second, RebalanceTimeout: time.Minute, ProtocolType: consumerproto.Type,
			Protocols:    []image.Protocol{{Name: image.RangeProtocol, Metadata: grouptest.Subscription(0, "t")}},
			Subscription: &event.Subscription{Topics: []string{"t"}},
			Range:        &event.RangeSubscription{Workers: []keyrange.DeclaredWorker{{ID: id, Weight: 100}}},
		})
	}
	return m, do, joins
}

// settleCrowd lets all members sync and release until each has its share.
func settleCrowd(b *testing.B, m *group.Machine, do func(event.Event) event.Result, joins []*event.Join) {
	b.Helper()
	for _, j := range joins {
		do(*j)
	}
	for range 3 {
		for _, mb := range append([]*ranges.Member(nil), awake(m).Members...) {
			rejoinAll(m, do, mb)
		}
		awake(m).EndPause()
	}
}

func rejoinAll(m *group.Machine, do func(event.Event) event.Result, mb *ranges.Member) {
	protocolType, protocol := consumerproto.Type, image.RangeProtocol
	do(event.Sync{Req: 1, Version: 5, Group: "g", MemberID: mb.ID, Generation: mb.Generation(), ProtocolType: &protocolType, ProtocolName: &protocol})
	g := awake(m)
	c := &event.Commit{Req: 1, Version: 8, Group: "g", MemberID: mb.ID, Generation: mb.Generation()}
	for _, pi := range g.Image.Ranges.Partitions {
		var e []keyrange.CommitRange
		for _, d := range pi.Drains {
			if d.Worker == mb.FirstWorker() {
				e = append(e, keyrange.CommitRange{Range: d.Range, Lease: d.Lease, Release: true, Position: keyrange.Position{}})
			}
		}
		if len(e) > 0 {
			c.Topics = append(c.Topics, image.OffsetTopic{Name: "t", ID: image.TopicID{15: 1}, Partitions: []image.OffsetPartition{{Partition: pi.Partition}}})
			c.Ranges = append(c.Ranges, event.PartitionRanges{Form: image.CommitFine, Entries: e})
			c.Ends = append(c.Ends, 0)
		}
	}
	if len(c.Topics) > 0 {
		do(c)
	}
}

func benchmarkJoin(b *testing.B, members int, partitions int32) {
	m, do, joins := crowd(b, members+1, partitions)
	settleCrowd(b, m, do, joins[:members])
	newcomer := joins[members]
	b.ReportAllocs()
	b.ResetTimer()
	for b.Loop() {
		id := do(*newcomer).(event.JoinResult).MemberID
		mb := awake(m).ByID[id]
		protocolType, protocol := consumerproto.Type, image.RangeProtocol
		do(event.Sync{Req: 1, Version: 5, Group: "g", MemberID: id, Generation: mb.Generation(), ProtocolType: &protocolType, ProtocolName: &protocol})
		b.StopTimer()
		do(event.Leave{Req: 2, Version: 3, Group: "g", Members: []event.LeaveMember{{MemberID: id}}})
		b.StartTimer()
	}
}

// BenchmarkRangeJoin is a join and its sync, with all that follows from it, applied.
func BenchmarkRangeJoin(b *testing.B) {
	for _, c := range []struct {
		members    int
		partitions int32
	}{{10, 1}, {1000, 1}, {1000, 100}, {1000, 1000}} {
		b.Run(fmt.Sprintf("%d workers %d partitions", c.members, c.partitions), func(b *testing.B) {
			benchmarkJoin(b, c.members, c.partitions)
		})
	}
}

// BenchmarkRangeHeartbeat is a heartbeat of a member that has nothing to do.
func BenchmarkRangeHeartbeat(b *testing.B) {
	m, do, joins := crowd(b, 1000, 100)
	settleCrowd(b, m, do, joins)
	mb := awake(m).Members[500]
	h := &event.Heartbeat{Req: 1, Group: "g", MemberID: mb.ID, Generation: mb.Generation()}
	b.ReportAllocs()
	b.ResetTimer()
	for b.Loop() {
		do(h)
	}
}
