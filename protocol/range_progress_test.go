package protocol

import (
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

func described() (*event.DescribedPartition, []event.DescribedWorker) {
	pos := func(o int64) keyrange.Position { return keyrange.Position{Offset: o, LeaderEpoch: -1} }
	return &event.DescribedPartition{
		Topic: "orders", Partition: 1,
		Steps: []keyrange.Step{{Lo: 0, Position: pos(5)}, {Lo: 10, Position: pos(9)}, {Lo: half[1].Lo + 5, Position: pos(3)}, {Lo: half[1].Lo + 6, Position: pos(12)}},
		Ranges: []event.DescribedRange{
			{Range: keyrange.Range{Lo: 0, Hi: 4}, State: event.RangeFree},
			{Range: keyrange.Range{Lo: 5, Hi: half[0].Hi}, Worker: "w1", MemberID: "m1", Lease: 7, State: event.RangeOwned},
			{Range: keyrange.Range{Lo: half[1].Lo, Hi: half[1].Lo + 4}, Worker: "w2", MemberID: "m2", Lease: 8, State: event.RangeDraining},
			{Range: keyrange.Range{Lo: half[1].Lo + 5, Hi: math.MaxUint32}, Worker: "w1", MemberID: "m1", Lease: 9, State: event.RangeReturning},
		},
	}, []event.DescribedWorker{{Worker: "w1", MemberID: "m1"}, {Worker: "w2", MemberID: "m2"}}
}

func TestProgress(t *testing.T) {
	p, workers := described()
	f, err := krframe.ParseProgress(progressFrame(p, workers))
	require.NoError(t, err)
	require.Len(t, f.Steps, 4)
	require.Equal(t, []krframe.WorkerProgress{{ID: "w1", MemberID: "m1", Offset: 3}, {ID: "w2", MemberID: "m2", Offset: 9}}, f.Workers)
	require.Equal(t, []krframe.OwnedRange{
		{Range: p.Ranges[1].Range, Worker: 0, Lease: 7},
		{Range: p.Ranges[2].Range, Worker: 1, Lease: 8, Draining: true},
		{Range: p.Ranges[3].Range, Worker: 0, Lease: 9},
	}, f.Ranges)

	// A worker that the list lacks is added, and a plain member has an empty worker-id.
	p.Ranges = []event.DescribedRange{{Range: keyrange.Whole(), MemberID: "plain", Plain: true, Lease: 3, State: event.RangeOwned}}
	f, err = krframe.ParseProgress(progressFrame(p, nil))
	require.NoError(t, err)
	require.Equal(t, []krframe.WorkerProgress{{MemberID: "plain", Offset: 3}}, f.Workers)

	p.Ranges = make([]event.DescribedRange, krframe.MaxRanges+1)
	for i := range p.Ranges {
		p.Ranges[i] = event.DescribedRange{Range: keyrange.Range{Lo: uint32(i), Hi: uint32(i)}, Lease: 1, State: event.RangeOwned}
	}
	require.Nil(t, progressFrame(p, nil), "more than a frame holds")
	p.Steps = nil
	require.Nil(t, progressFrame(p, nil))
	require.Nil(t, progressFrame(nil, nil))
}

func TestOffsetFetchOfProgress(t *testing.T) {
	p, workers := described()
	ask := krframe.AppendProgressRequest(nil, &krframe.ProgressRequest{})
	request := func(v int16, frame []byte) *kmsg.OffsetFetchRequest {
		in := &kmsg.OffsetFetchRequest{
			Group: "g", Topics: []kmsg.OffsetFetchRequestTopic{{Topic: "orders", Partitions: []int32{1}}},
			Groups: []kmsg.OffsetFetchRequestGroup{
				{Group: "g", Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "orders", TopicID: orders.ID, Partitions: []int32{1}}}},
				{Group: "h", Topics: []kmsg.OffsetFetchRequestGroupTopic{{Topic: "orders", TopicID: orders.ID, Partitions: []int32{1}}}},
			},
		}
		if v < 8 {
			in.UnknownTags.Set(krframe.Tag, frame)
		} else {
			in.Groups[0].UnknownTags.Set(krframe.Tag, frame)
		}
		return in
	}
	eachVersion(t, 1, 10, func(t *testing.T, v int16) {
		req := translate(t, request(v, ask), v)
		ev := req.Event(reqID).(event.Fetch)
		require.Equal(t, v >= 6, ev.Groups[0].Progress)
		res := event.FetchResult{Groups: []event.FetchedGroup{{Group: "g", Topics: []event.FetchedTopic{{Topic: "orders", ID: orders.ID, Partitions: []event.FetchedPartition{
			{Partition: 1, Offset: 3, LeaderEpoch: -1, Progress: p, Workers: workers},
		}}}}}}
		if v < 6 {
			res.Groups[0].Topics[0].Partitions[0].Progress = nil // nobody asked
		}
		if v >= 8 {
			require.False(t, ev.Groups[1].Progress)
			res.Groups = append(res.Groups, event.FetchedGroup{Group: "h", Topics: []event.FetchedTopic{{Topic: "orders", ID: orders.ID, Partitions: []event.FetchedPartition{{Partition: 1}}}}})
		}
		resp := answered[*kmsg.OffsetFetchResponse](t, req.Answer(res))
		var frame []byte
		var ok bool
		if v < 8 {
			frame, ok = frameTag(&resp.Topics[0].Partitions[0].UnknownTags)
		} else {
			frame, ok = frameTag(&resp.Groups[0].Topics[0].Partitions[0].UnknownTags)
			_, other := frameTag(&resp.Groups[1].Topics[0].Partitions[0].UnknownTags)
			require.False(t, other)
		}
		require.Equal(t, v >= 6, ok)
		if ok {
			f, err := krframe.ParseProgress(frame)
			require.NoError(t, err)
			require.Len(t, f.Workers, 2)
		}

		// A question that cannot be read is refused, and no other group with it.
		if v < 6 {
			return
		}
		for n := range ask {
			req = translate(t, request(v, ask[:n]), v)
			require.False(t, req.Event(reqID).(event.Fetch).Groups[0].Progress)
			var said []string
			for _, r := range questionOf(req.(Questioner), false).Refused {
				said = append(said, r.Group+": "+r.Reason)
			}
			require.Len(t, said, 1)
			require.True(t, strings.HasPrefix(said[0], "g: "), said[0])
			resp = answered[*kmsg.OffsetFetchResponse](t, req.Answer(res))
			if v < 8 {
				require.EqualValues(t, 42, resp.ErrorCode)
			} else {
				require.EqualValues(t, 42, resp.Groups[0].ErrorCode)
				require.Zero(t, resp.Groups[1].ErrorCode)
				require.Len(t, resp.Groups[1].Topics, 1)
			}
		}
	})
}
