package protocol

import (
	"bytes"
	"encoding/binary"
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// subscription is a consumer's metadata, as kmsg writes it.
func subscription(version int16, userData []byte, topics ...string) []byte {
	m := kmsg.NewConsumerMemberMetadata()
	m.Version, m.Topics, m.UserData = version, topics, userData
	m.OwnedPartitions = []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: "orders", Partitions: []int32{0, 5}}, {Topic: "audit", Partitions: []int32{}}}
	m.Generation = 7
	return m.AppendTo(nil)
}

var half = []keyrange.Range{{Lo: 0, Hi: 1<<31 - 1}, {Lo: 1 << 31, Hi: math.MaxUint32}}

func subscriptionFrame() *krframe.Subscription {
	return &krframe.Subscription{
		Applied: 17, Reset: keyrange.ResetDuration, ResetMillis: 60_000,
		Workers: []keyrange.DeclaredWorker{{ID: "w1", Weight: 100}, {ID: "w2", Weight: 50}},
		Held: []krframe.HeldTopic{
			{Topic: "audit", Partitions: []krframe.HeldPartition{{Partition: 0, Ranges: []krframe.HeldRange{{Range: half[1], Lease: 9}}}}},
			{Topic: "orders", Partitions: []krframe.HeldPartition{{Partition: 3, Ranges: []krframe.HeldRange{{Range: half[0], Lease: 8}, {Range: half[1], Lease: 9}}}}},
		},
	}
}

func join(protocols ...kmsg.JoinGroupRequestProtocol) *kmsg.JoinGroupRequest {
	return &kmsg.JoinGroupRequest{Group: "g", SessionTimeoutMillis: 45000, ProtocolType: "consumer", Protocols: protocols}
}

func offer(name string, metadata []byte) kmsg.JoinGroupRequestProtocol {
	return kmsg.JoinGroupRequestProtocol{Name: name, Metadata: metadata}
}

func TestRangeMemberJoins(t *testing.T) {
	frame := krframe.AppendSubscription(nil, subscriptionFrame())
	eachVersion(t, 0, 9, func(t *testing.T, v int16) {
		for version := int16(0); version <= 3; version++ {
			req := translate(t, join(offer("range", subscription(1, nil, "other")), offer("keyrange", subscription(version, frame, "orders", "audit"))), v)
			ev := req.Event(reqID).(event.Join)
			require.Empty(t, ev.RangeBad)
			require.Equal(t, []string{"orders", "audit"}, ev.Subscription.Topics, "what it says as a range member counts")
			require.False(t, ev.Subscription.Cooperative)
			require.Equal(t, &event.RangeSubscription{
				Applied: 17, Reset: keyrange.ResetDuration, ResetAge: time.Minute,
				Workers: []keyrange.DeclaredWorker{{ID: "w1", Weight: 100}, {ID: "w2", Weight: 50}},
				Held: []event.HeldRange{
					{Topic: "audit", Partition: 0, Range: half[1], Lease: 9},
					{Topic: "orders", Partition: 3, Range: half[0], Lease: 8},
					{Topic: "orders", Partition: 3, Range: half[1], Lease: 9},
				},
			}, ev.Range)

			names, ids := questionOf(req, false).Missing(topics{orders})
			require.Equal(t, []string{"audit"}, names)
			require.Nil(t, ids)
			var told []string
			for _, ref := range questionOf(req.(Questioner), false).Topics {
				told = append(told, ref.Name)
			}
			require.Equal(t, []string{"orders", "audit"}, told)
		}
	})
	// An age that no duration holds is as good as for ever.
	long := subscriptionFrame()
	long.ResetMillis = math.MaxInt64
	ev := translate(t, join(offer("keyrange", subscription(1, krframe.AppendSubscription(nil, long), "orders"))), 9).Event(reqID).(event.Join)
	require.Greater(t, ev.Range.ResetAge, 200*365*24*time.Hour)
}

func TestPlainMemberJoins(t *testing.T) {
	owned := []image.PartitionSet{{Topic: "orders", Partitions: []int32{0, 5}}, {Topic: "audit"}}
	for name, tc := range map[string]struct {
		protocols []kmsg.JoinGroupRequestProtocol
		want      *event.Subscription
	}{
		"eager v0":          {[]kmsg.JoinGroupRequestProtocol{offer("range", subscription(0, nil, "orders"))}, &event.Subscription{Topics: []string{"orders"}}},
		"eager v3":          {[]kmsg.JoinGroupRequestProtocol{offer("range", subscription(3, []byte{1}, "orders"))}, &event.Subscription{Topics: []string{"orders"}, Owned: owned}},
		"cooperative":       {[]kmsg.JoinGroupRequestProtocol{offer("cooperative-sticky", subscription(1, nil, "orders"))}, &event.Subscription{Topics: []string{"orders"}, Owned: owned, Cooperative: true}},
		"either":            {[]kmsg.JoinGroupRequestProtocol{offer("range", subscription(1, nil, "a")), offer("cooperative-sticky", subscription(1, nil, "b"))}, &event.Subscription{Topics: []string{"a"}, Owned: owned}},
		"no topics":         {[]kmsg.JoinGroupRequestProtocol{offer("range", subscription(0, nil))}, &event.Subscription{}},
		"ends after topics": {[]kmsg.JoinGroupRequestProtocol{offer("range", []byte{0, 1, 0, 0, 0, 1, 0, 1, 'a'})}, &event.Subscription{Topics: []string{"a"}}},
		"v1 without owned":  {[]kmsg.JoinGroupRequestProtocol{offer("range", []byte{0, 1, 0, 0, 0, 1, 0, 1, 'a', 255, 255, 255, 255})}, &event.Subscription{Topics: []string{"a"}}},
		"v99":               {[]kmsg.JoinGroupRequestProtocol{offer("range", append([]byte{0, 99}, subscription(3, nil, "a")[2:]...))}, &event.Subscription{Topics: []string{"a"}, Owned: owned}},
		"no protocols":      {nil, nil},
		"garbage":           {[]kmsg.JoinGroupRequestProtocol{offer("range", []byte{1})}, nil},
		"negative version":  {[]kmsg.JoinGroupRequestProtocol{offer("range", []byte{255, 255, 0, 0, 0, 0})}, nil},
		"nameless topic":    {[]kmsg.JoinGroupRequestProtocol{offer("range", []byte{0, 0, 0, 0, 0, 1, 0, 0})}, nil},
		"lying count":       {[]kmsg.JoinGroupRequestProtocol{offer("range", []byte{0, 0, 127, 255, 255, 255, 0, 1, 'a'})}, nil},
		"lying length":      {[]kmsg.JoinGroupRequestProtocol{offer("range", []byte{0, 0, 0, 0, 0, 1, 127, 255, 'a'})}, nil},
		"lying user data":   {[]kmsg.JoinGroupRequestProtocol{offer("range", []byte{0, 0, 0, 0, 0, 1, 0, 1, 'a', 127, 255, 255, 255})}, nil},
		"lying partitions":  {[]kmsg.JoinGroupRequestProtocol{offer("range", []byte{0, 1, 0, 0, 0, 0, 255, 255, 255, 255, 0, 0, 0, 1, 0, 1, 'a', 0, 9, 0, 0, 1, 1, 1, 1})}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			req := translate(t, join(tc.protocols...), 9)
			ev := req.Event(reqID).(event.Join)
			require.Nil(t, ev.Range)
			require.Empty(t, ev.RangeBad)
			if tc.want == nil {
				require.Nil(t, ev.Subscription)
			} else {
				require.NotNil(t, ev.Subscription)
				require.Equal(t, tc.want.Cooperative, ev.Subscription.Cooperative)
				require.ElementsMatch(t, tc.want.Topics, ev.Subscription.Topics)
				require.ElementsMatch(t, tc.want.Owned, ev.Subscription.Owned)
			}
			// Topics are the members' own business, unless the group is a range group.
			names, _ := questionOf(req, false).Missing(topics{})
			require.Empty(t, names)
			q := new(Question)
			req.(Questioner).Question(q, func(group string) bool { return group == "g" })
			names, _ = q.Missing(topics{})
			if tc.want == nil {
				require.Empty(t, names)
			} else {
				require.ElementsMatch(t, tc.want.Topics, names)
			}
		})
	}
	other := join(offer("keyrange", subscription(0, nil, "orders")))
	other.ProtocolType = "connect"
	ev := translate(t, other, 9).Event(reqID).(event.Join)
	require.Nil(t, ev.Subscription)
	require.Empty(t, ev.RangeBad, "of another protocol type the name is just a name")
}

// TestSubscriptionCuts: no cut of a subscription is read as another one but where a version may end.
func TestSubscriptionCuts(t *testing.T) {
	frame := krframe.AppendSubscription(nil, subscriptionFrame())
	whole := subscription(1, frame, "orders", "audit")
	afterTopics := 2 + 4 + 2 + len("orders") + 2 + len("audit")
	afterData := afterTopics + 4 + len(frame)
	for n := range whole {
		ev := translate(t, join(offer("keyrange", whole[:n])), 9).Event(reqID).(event.Join)
		switch n {
		case afterTopics:
			require.NotNil(t, ev.Subscription)
			require.Contains(t, ev.RangeBad, "frame")
			require.Nil(t, ev.Range)
		case afterData:
			require.NotNil(t, ev.Range)
			require.Empty(t, ev.Subscription.Owned)
		default:
			require.Nil(t, ev.Range, n)
			require.Nil(t, ev.Subscription, n)
			require.NotEmpty(t, ev.RangeBad, n)
		}
	}
	for n := range frame {
		ev := translate(t, join(offer("keyrange", subscription(1, frame[:n], "orders"))), 9).Event(reqID).(event.Join)
		require.Nil(t, ev.Range, n)
		require.NotEmpty(t, ev.RangeBad, n)
	}
	for at, what := range map[int]string{2: "version", 3: "kind", 4: "hash"} {
		bad := bytes.Clone(frame)
		bad[at] = 77
		ev := translate(t, join(offer("keyrange", subscription(1, bad, "orders"))), 9).Event(reqID).(event.Join)
		require.Nil(t, ev.Range)
		require.Contains(t, ev.RangeBad, what)
		require.Equal(t, []string{"orders"}, ev.Subscription.Topics)
	}
}

func TestSubscriptionsAreBounded(t *testing.T) {
	many := func(n int) []byte {
		b := binary.BigEndian.AppendUint32([]byte{0, 0}, uint32(n))
		return append(b, bytes.Repeat([]byte{0, 1, 'a'}, n)...)
	}
	sub, _, err := readSubscription(many(consumerproto.MaxTopics))
	require.NoError(t, err)
	require.Len(t, sub.Topics, consumerproto.MaxTopics)
	_, _, err = readSubscription(many(consumerproto.MaxTopics + 1))
	require.Error(t, err)
}

func FuzzSubscription(f *testing.F) {
	f.Add(subscription(3, []byte{1, 2}, "a", "b"))
	f.Add([]byte{0, 1, 0, 0, 0, 1, 0, 1, 'a'})
	f.Fuzz(func(t *testing.T, b []byte) {
		sub, userData, err := readSubscription(b)
		if err != nil {
			return
		}
		if len(userData) > len(b) {
			t.Fatal("more user data than bytes")
		}
		n := 0
		for _, name := range sub.Topics {
			n += 2 + len(name)
		}
		for _, o := range sub.Owned {
			n += 2 + len(o.Topic) + 4*len(o.Partitions)
		}
		if n > len(b) {
			t.Fatalf("%d bytes were read out of %d", n, len(b))
		}
	})
}

func sharedAssignment() *image.RangeAssignment {
	return &image.RangeAssignment{
		Range: true, Epoch: 40, ReadCommitted: true, MaxSteps: 32, Workers: []string{"w1", "w2"},
		Topics: []image.AssignedTopic{{Topic: "orders", Partitions: []image.AssignedPartition{
			{Partition: 1, Ranges: []image.AssignedRange{
				{Range: half[0], Worker: 1, Lease: 40, Until: -1, Steps: []keyrange.Step{{Lo: 0, Position: keyrange.Position{Offset: 5, LeaderEpoch: 2}}, {Lo: 9, Position: keyrange.Position{Offset: 7, LeaderEpoch: -1}}}},
				{Range: half[1], Worker: 0, Lease: 12, Draining: true, Until: 99, Steps: []keyrange.Step{{Lo: half[1].Lo, Position: keyrange.Position{Offset: 3, LeaderEpoch: -1}}}},
			}},
			{Partition: 4, Ranges: []image.AssignedRange{
				{Range: keyrange.Whole(), Worker: 0, Lease: 13, Draining: true, Until: -1, Steps: []keyrange.Step{{Position: keyrange.Position{Offset: 3, LeaderEpoch: -1}}}},
			}},
		}}},
	}
}

func syncAnswer(t *testing.T, v int16, a *image.RangeAssignment) kmsg.ConsumerMemberAssignment {
	t.Helper()
	resp := answered[*kmsg.SyncGroupResponse](t, translate(t, &kmsg.SyncGroupRequest{Group: "g"}, v).Answer(event.SyncResult{
		ProtocolType: new("consumer"), ProtocolName: new("keyrange"), Shared: a,
	}))
	require.Zero(t, resp.ErrorCode)
	require.NotEmpty(t, resp.MemberAssignment)
	var out kmsg.ConsumerMemberAssignment
	require.NoError(t, out.ReadFrom(resp.MemberAssignment))
	require.Zero(t, out.Version)
	return out
}

func TestSharedAssignments(t *testing.T) {
	eachVersion(t, 0, 5, func(t *testing.T, v int16) {
		out := syncAnswer(t, v, sharedAssignment())
		require.Len(t, out.Topics, 1)
		require.Equal(t, "orders", out.Topics[0].Topic)
		require.Equal(t, []int32{1, 4}, out.Topics[0].Partitions, "what is draining is still fetched")
		f, err := krframe.ParseAssignment(out.UserData)
		require.NoError(t, err)
		require.Equal(t, &krframe.Assignment{
			Epoch: 40, ReadCommitted: true, MaxSteps: 32, Workers: []string{"w1", "w2"},
			Topics: []krframe.AssignedTopic{{Topic: "orders", Partitions: []krframe.AssignedPartition{
				{Partition: 1, Ranges: []krframe.AssignedRange{
					{Range: half[0], Worker: 1, Lease: 40, Until: -1, Steps: []keyrange.Step{{Lo: 0, Position: keyrange.Position{Offset: 5, LeaderEpoch: 2}}, {Lo: 9, Position: keyrange.Position{Offset: 7, LeaderEpoch: -1}}}},
					{Range: half[1], Worker: 0, Lease: 12, Draining: true, Until: 99, Steps: []keyrange.Step{{Lo: half[1].Lo, Position: keyrange.Position{Offset: 3, LeaderEpoch: -1}}}},
				}},
				{Partition: 4, Ranges: []krframe.AssignedRange{
					{Range: keyrange.Whole(), Lease: 13, Draining: true, Until: -1, Steps: []keyrange.Step{{Position: keyrange.Position{Offset: 3, LeaderEpoch: -1}}}},
				}},
			}}},
		}, f)

		plain := sharedAssignment()
		plain.Range = false
		plain.Topics[0].Partitions[0].Ranges = []image.AssignedRange{{Range: keyrange.Whole(), Lease: 40}}
		out = syncAnswer(t, v, plain)
		require.Nil(t, out.UserData, "who never sent a frame never gets one")
		require.Equal(t, []int32{1}, out.Topics[0].Partitions, "a plain member gives back what is left out")

		// Nothing is encoded as an assignment, too.
		out = syncAnswer(t, v, &image.RangeAssignment{})
		require.Empty(t, out.Topics)
		require.Nil(t, out.UserData)
		out = syncAnswer(t, v, &image.RangeAssignment{Range: true, Epoch: 3, Workers: []string{"w"}})
		require.Empty(t, out.Topics)
		f, err = krframe.ParseAssignment(out.UserData)
		require.NoError(t, err)
		require.Equal(t, &krframe.Assignment{Epoch: 3, MaxSteps: 1, Workers: []string{"w"}, Topics: []krframe.AssignedTopic{}}, f)

		// An error has no assignment.
		resp := answered[*kmsg.SyncGroupResponse](t, translate(t, &kmsg.SyncGroupRequest{Group: "g"}, v).Answer(event.SyncResult{
			Code: image.RebalanceInProgress, Shared: sharedAssignment(),
		}))
		require.Empty(t, resp.MemberAssignment)

		// What no frame can hold is an error, and no panic.
		for _, spoil := range []func(a *image.RangeAssignment){
			func(a *image.RangeAssignment) { a.Workers = make([]string, krframe.MaxWorkers+1) },
			func(a *image.RangeAssignment) {
				a.Topics[0].Partitions[0].Ranges = make([]image.AssignedRange, krframe.MaxRanges+1)
			},
			func(a *image.RangeAssignment) {
				a.Topics[0].Partitions[0].Ranges[0].Steps = make([]keyrange.Step, krframe.MaxSteps+1)
			},
			func(a *image.RangeAssignment) { a.Topics[0].Partitions[0].Ranges[0].Worker = 2 },
			func(a *image.RangeAssignment) { a.Topics = make([]image.AssignedTopic, 1<<16) },
			func(a *image.RangeAssignment) {
				a.Topics[0].Partitions = make([]image.AssignedPartition, 1<<16)
			},
		} {
			a := sharedAssignment()
			spoil(a)
			resp := answered[*kmsg.SyncGroupResponse](t, translate(t, &kmsg.SyncGroupRequest{Group: "g"}, v).Answer(event.SyncResult{Shared: a}))
			require.EqualValues(t, image.UnknownServerError, resp.ErrorCode)
		}
	})
}

func TestDescribedAssignments(t *testing.T) {
	eachVersion(t, 0, 6, func(t *testing.T, v int16) {
		resp := answered[*kmsg.DescribeGroupsResponse](t, translate(t, &kmsg.DescribeGroupsRequest{Groups: []string{"g"}}, v).Answer(event.DescribeResult{
			Groups: []event.DescribedGroup{{Group: "g", State: "Stable", ProtocolType: "consumer", Protocol: "keyrange", Members: []event.DescribedMember{
				{MemberID: "m", Shared: sharedAssignment()},
			}}},
		}))
		var out kmsg.ConsumerMemberAssignment
		require.NoError(t, out.ReadFrom(resp.Groups[0].Members[0].MemberAssignment))
		require.Equal(t, []int32{1, 4}, out.Topics[0].Partitions)
	})
}
