package group_test

import (
	"testing"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

// twoMembers is the image of a group of a dynamic and a static member, in generation 3.
func twoMembers(t *testing.T, extra int) *group.Machine {
	t.Helper()
	m := group.New(group.DefaultConfig())
	instance := "i1"
	meta := &image.GroupMeta{
		Group: "g", Sequence: 1, Phase: image.PhaseStable, Generation: 3, ProtocolType: "consumer", Protocol: "range", Leader: "a",
		Members: []image.MemberImage{{MemberID: "a"}, {MemberID: "s", InstanceID: &instance}},
	}
	for range extra {
		meta.Members = append(meta.Members, image.MemberImage{MemberID: "x" + string(rune('0'+len(meta.Members)))})
	}
	require.Equal(t, image.Outcome{}, m.Apply(meta))
	return m
}

func TestCommitIsCheckedAgainWhenApplied(t *testing.T) {
	i1, i2 := "i1", "i2"
	for name, c := range map[string]struct {
		precondition image.Precondition
		want         image.Code
	}{
		"a member":                         {image.Precondition{Generation: 3, MemberID: "a"}, image.None},
		"a static member":                  {image.Precondition{Generation: 3, MemberID: "s", InstanceID: &i1}, image.None},
		"a static member by its id":        {image.Precondition{Generation: 3, MemberID: "s"}, image.None},
		"a member that the image lacks":    {image.Precondition{Generation: 3}, image.None},
		"an older generation":              {image.Precondition{Generation: 2, MemberID: "a"}, image.IllegalGeneration},
		"a later generation":               {image.Precondition{Generation: 4, MemberID: "a"}, image.IllegalGeneration},
		"an unknown member":                {image.Precondition{Generation: 3, MemberID: "b"}, image.UnknownMemberID},
		"unknown, and an older generation": {image.Precondition{Generation: 2, MemberID: "b"}, image.UnknownMemberID},
		"a replaced static member":         {image.Precondition{Generation: 3, MemberID: "old", InstanceID: &i1}, image.FencedInstanceID},
		"the instance of another":          {image.Precondition{Generation: 3, MemberID: "a", InstanceID: &i1}, image.FencedInstanceID},
		"an unknown instance":              {image.Precondition{Generation: 3, MemberID: "a", InstanceID: &i2}, image.UnknownMemberID},
		"one without a generation":         {image.Precondition{Generation: -1, Simple: true}, image.UnknownMemberID},
	} {
		for _, extra := range []int{0, 20} { // members are found one after another, or by an index
			t.Run(name, func(t *testing.T) {
				m := twoMembers(t, extra)
				before := m.Hash()
				o := m.Apply(&image.OffsetCommit{Group: "g", Precondition: c.precondition, ExpireTime: -1, Topics: tenPartitions()})
				require.Equal(t, image.Outcome{Code: c.want, Stale: c.want != image.None}, o)
				require.Equal(t, c.want == image.None, before != m.Hash(), "a refused record changed the image")
			})
		}
	}
	t.Run("no group", func(t *testing.T) {
		m := group.New(group.DefaultConfig())
		require.Equal(t, image.Outcome{Code: image.GroupIDNotFound, Stale: true},
			m.Apply(&image.OffsetCommit{Group: "g", Precondition: image.Precondition{Generation: 1, MemberID: "a"}, Topics: tenPartitions()}))
		require.Zero(t, m.Stats().Groups)
	})
}

func TestStaleGroupMetaChangesNothing(t *testing.T) {
	m := twoMembers(t, 0)
	before := m.Hash()
	for _, sequence := range []uint64{0, 1, 3} {
		require.True(t, m.Apply(&image.GroupMeta{Group: "g", Sequence: sequence, Generation: 9}).Stale)
	}
	require.Equal(t, image.Outcome{Code: image.NonEmptyGroup, Stale: true}, m.Apply(&image.GroupDelete{Group: "g"}))
	require.Equal(t, image.Outcome{Code: image.GroupIDNotFound, Stale: true}, m.Apply(&image.GroupDelete{Group: "h"}))
	require.Equal(t, image.Outcome{Code: image.GroupIDNotFound, Stale: true}, m.Apply(&image.OffsetDelete{Group: "h"}))
	require.Equal(t, before, m.Hash())
}

// TestPartitionsThatCannotBeAreRefusedAlone covers numbers that no topic has; the caller lets none through.
func TestPartitionsThatCannotBeAreRefusedAlone(t *testing.T) {
	m := group.New(group.DefaultConfig())
	o := m.Apply(&image.OffsetCommit{Group: "g", Precondition: image.Precondition{Simple: true}, ExpireTime: -1, Topics: []image.OffsetTopic{
		{Name: "t", Partitions: []image.OffsetPartition{{Partition: -1}, {Partition: 2, Offset: 7}}},
		{Name: "u", Partitions: []image.OffsetPartition{{Partition: -1 << 31}}},
		{Name: "v"},
	}})
	require.Equal(t, []image.Code{image.UnknownTopicOrPartition, image.None, image.UnknownTopicOrPartition}, o.Partitions)
	require.Equal(t, 1, m.Stats().Offsets)
	require.NoError(t, m.Check())
}

// scribbler hands out strings and bytes in one buffer, as a decoder of requests does, and then uses the buffer again.
type scribbler struct{ buf []byte }

func (s *scribbler) bytes(v string) []byte {
	n := len(s.buf)
	s.buf = append(s.buf, v...)
	return s.buf[n:len(s.buf):len(s.buf)]
}

func (s *scribbler) text(v string) string {
	b := s.bytes(v)
	return unsafe.String(unsafe.SliceData(b), len(b))
}

func (s *scribbler) scribble() {
	for i := range s.buf {
		s.buf[i] = '#'
	}
}

// TestNothingOfARequestIsKept overwrites the buffers of requests and records after they were answered and applied.
func TestNothingOfARequestIsKept(t *testing.T) {
	w := grouptest.NewWorld(t, group.DefaultConfig())
	w.Config.InitialRebalanceDelay = 0
	w.Leader.Config().InitialRebalanceDelay = 0
	w.TakeEffects(w.Leader.Lead(w.Now))
	s := &scribbler{buf: make([]byte, 0, 1<<16)}
	instance := s.text("i1")
	join := event.Join{
		Version: 9, Group: s.text("g"), InstanceID: &instance, Client: image.Client{ID: s.text("client"), Host: s.text("/10.0.0.1")},
		SessionTimeout: 10 * time.Second, RebalanceTimeout: time.Minute, ProtocolType: s.text("consumer"), FreshID: s.text("1"),
		Protocols: []image.Protocol{{Name: s.text("range"), Metadata: s.bytes("metadata")}}, Reason: s.text("why"),
	}
	join.Req = w.Request("join")
	w.Step(join)
	w.Advance(0)
	s.scribble()
	describe := func() string {
		w.Out.Reset()
		w.Step(event.Describe{Req: w.Request("d"), Version: 6, Groups: []string{"g"}})
		w.Step(event.Fetch{Req: w.Request("f"), Groups: []event.FetchGroup{{Group: "g", All: true}}})
		return w.Out.String()
	}
	require.Contains(t, describe(), "i1-1 i1 client=client/10.0.0.1")

	s.buf = s.buf[:0]
	instance = s.text("i1")
	w.Step(event.Sync{
		Req: w.Request("sync"), Group: s.text("g"), MemberID: s.text("i1-1"), InstanceID: &instance, Generation: 1,
		Assignments: []image.Assignment{{MemberID: s.text("i1-1"), Bytes: s.bytes("assignment")}},
	})
	w.Step(&event.Commit{
		Req: w.Request("commit"), Group: s.text("g"), MemberID: s.text("i1-1"), InstanceID: &instance, Generation: 1, Retention: -1,
		Topics: []image.OffsetTopic{{Name: s.text("orders"), Partitions: []image.OffsetPartition{{Partition: 1, Offset: 5, Metadata: s.text("note")}}}},
	})
	w.Step(event.TopicSeen{Name: s.text("orders"), ID: topicID(1), Partitions: 3})
	before, hash := describe(), w.Leader.Hash()
	s.scribble()
	require.Equal(t, before, describe())
	require.Equal(t, hash, w.Leader.Hash())
	require.Contains(t, before, `metadata="metadata" assignment="assignment"`)
	require.Contains(t, before, `orders/1 [1: 5 epoch=0 "note" NONE]`)
	require.NoError(t, w.Leader.Check())
	require.Equal(t, w.Leader.Hash(), w.Replica.Hash())
}

// TestNothingOfARecordIsKept overwrites what a decoded GroupMeta pointed to.
func TestNothingOfARecordIsKept(t *testing.T) {
	m := group.New(group.DefaultConfig())
	s := &scribbler{buf: make([]byte, 0, 1<<16)}
	instance := s.text("i1")
	meta := &image.GroupMeta{
		Group: s.text("g"), Sequence: 1, Phase: image.PhaseStable, Generation: 1, ProtocolType: s.text("consumer"),
		Protocol: s.text("range"), Leader: s.text("a"),
		Members: []image.MemberImage{{
			MemberID: s.text("a"), InstanceID: &instance, Client: image.Client{ID: s.text("c"), Host: s.text("/h")},
			Protocols: []image.Protocol{{Name: s.text("range"), Metadata: s.bytes("m")}}, Assignment: s.bytes("assignment"),
		}},
	}
	require.False(t, m.Apply(meta).Stale)
	m.Apply(&image.TopicUpsert{Name: s.text("orders"), ID: topicID(1), Partitions: 3})
	before := m.Hash()
	s.scribble()
	require.Equal(t, before, m.Hash())
	require.NoError(t, m.Check())

	// What is as it was is kept from the image, not from the next record.
	s.buf = s.buf[:0]
	meta.Sequence, meta.Group = 2, "g"
	meta.ProtocolType, meta.Protocol, meta.Leader = s.text("consumer"), s.text("range"), s.text("a")
	instance = s.text("i1")
	meta.Members[0] = image.MemberImage{
		MemberID: s.text("a"), InstanceID: &instance, Client: image.Client{ID: s.text("c"), Host: s.text("/h")},
		Protocols: []image.Protocol{{Name: s.text("range"), Metadata: s.bytes("m")}}, Assignment: s.bytes("assignment"),
	}
	require.False(t, m.Apply(meta).Stale)
	before = m.Hash()
	s.scribble()
	require.Equal(t, before, m.Hash())
}

// TestCommitToAGroupThatIsGoneIsAnsweredByVersion is about a group that vanished while its commit was in flight.
func TestCommitToAGroupThatIsGoneIsAnsweredByVersion(t *testing.T) {
	for version, want := range map[int16]image.Code{2: image.IllegalGeneration, 8: image.IllegalGeneration, 9: image.GroupIDNotFound, 10: image.GroupIDNotFound} {
		now := time.Unix(0, 0)
		m := leading(now)
		stable(t, m, now, 1)
		fx := m.Step(now, &event.Commit{
			Req: 99, Version: version, Group: "g", MemberID: "m-0", Generation: 1, Retention: -1, Topics: tenPartitions(),
		})
		require.Len(t, fx.Proposals, 1)
		fx = m.Step(now, event.Committed{Token: fx.Proposals[0].Token, Outcome: image.Outcome{Code: image.GroupIDNotFound, Stale: true}})
		require.Len(t, fx.Replies, 1)
		require.Equal(t, &event.CommitResult{Code: want}, fx.Replies[0].Result)
	}
}

// A commit that is on its way to the log when the sweep looks stands before the removal there, and must survive it: its
// client hears that it is stored.
func TestSweepLeavesACommitInFlight(t *testing.T) {
	cfg := group.DefaultConfig()
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	m := group.New(cfg)
	m.Lead(now)
	commit := func(offset int64) event.Proposal {
		fx := m.Step(now, &event.Commit{Req: 1, Version: 8, Group: "g", Generation: -1, Retention: -1, Topics: []image.OffsetTopic{
			{Name: "t", Partitions: []image.OffsetPartition{{Partition: 0, Offset: offset}, {Partition: 1, Offset: offset}}[:1+offset%2]},
		}})
		require.Len(t, fx.Proposals, 1)
		return fx.Proposals[0]
	}
	land := func(p event.Proposal) image.Outcome {
		o := m.Apply(p.Record)
		m.Step(now, event.Committed{Token: p.Token, Outcome: o})
		return o
	}
	land(commit(11)) // of two partitions
	now = now.Add(cfg.OffsetsRetention)
	onItsWay := commit(20) // of the first
	fx := m.Step(now, event.Tick{})
	require.Len(t, fx.Proposals, 1, "the sweep has seen both offsets expire")
	sweep := fx.Proposals[0]
	require.Zero(t, land(onItsWay).Code)
	require.Equal(t, 1, land(sweep).Removed)
	ask := event.FetchGroup{Group: "g", Topics: []image.PartitionSet{{Topic: "t", Partitions: []int32{0, 1}}}}
	fetched := m.Step(now, event.Fetch{Req: 9, Groups: []event.FetchGroup{ask}}).Replies[0].Result.(event.FetchResult)
	require.Equal(t, []event.FetchedPartition{
		{Partition: 0, Offset: 20},
		{Partition: 1, Offset: -1, LeaderEpoch: -1},
	}, fetched.Groups[0].Topics[0].Partitions)
}
