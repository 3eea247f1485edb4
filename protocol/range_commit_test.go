package protocol

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

func fineCommit() *krframe.Commit {
	return &krframe.Commit{
		Ranges: []keyrange.CommitRange{
			{Range: half[0], Lease: 5, Release: true, Position: keyrange.Position{Offset: 70, LeaderEpoch: 1}},
			{Range: half[1], Lease: 6, Reset: true, Position: keyrange.Position{Offset: 60, LeaderEpoch: -1}},
		},
		Loads: []keyrange.SlotLoad{{Slot: 4, PerMille: 900}},
	}
}

func tagged(p kmsg.OffsetCommitRequestTopicPartition, frame []byte) kmsg.OffsetCommitRequestTopicPartition {
	p.UnknownTags.Set(3, []byte{9}) // somebody else's
	p.UnknownTags.Set(krframe.Tag, frame)
	return p
}

// resolved is a commit of a group that is, or is not, a range group, decoded by wire.Decode.
func resolved(t *testing.T, in *kmsg.OffsetCommitRequest, version int16, shared bool) (Request, *event.Commit) {
	t.Helper()
	in.SetVersion(version)
	msg, err := wire.Decode(in.Key(), version, in.AppendTo(nil))
	require.NoError(t, err)
	return resolvedMessage(t, msg, shared)
}

// endAhead is how far the log end of a partition lies beyond its highest committed offset.
const endAhead = 1000

func resolvedMessage(t *testing.T, msg kmsg.Request, shared bool) (Request, *event.Commit) {
	t.Helper()
	req, err := New(msg, client, freshID)
	require.NoError(t, err)
	questionOf(req, shared)
	req.(Questioner).Accept(Answer{Topics: topics{orders, audit}, Ends: func(group string, _ []image.OffsetTopic, offsets []int64) {
		require.Equal(t, "g", group)
		for i := range offsets {
			offsets[i] += endAhead
		}
	}})
	ev, _ := req.Event(reqID).(*event.Commit)
	return req, ev
}

func TestRangeCommit(t *testing.T) {
	coarse := &krframe.Commit{Coarse: &krframe.CoarseCommit{Worker: "w1", Applied: 33, Position: keyrange.Position{Offset: 50, LeaderEpoch: 4}}}
	in := &kmsg.OffsetCommitRequest{Group: "g", Topics: []kmsg.OffsetCommitRequestTopic{
		commitTopic(orders, 0, 1, 2, 9), commitTopic(Topic{Name: "ghost", ID: absent}, 3), commitTopic(audit, 0),
	}}
	ps := in.Topics[0].Partitions
	ps[0] = tagged(ps[0], krframe.AppendCommit(nil, fineCommit()))
	ps[2] = tagged(ps[2], []byte{1, 2, 3})
	ps[3] = tagged(ps[3], krframe.AppendCommit(nil, fineCommit())) // a partition that does not exist
	in.Topics[2].Partitions[0] = tagged(in.Topics[2].Partitions[0], krframe.AppendCommit(nil, coarse))
	eachVersion(t, 8, 10, func(t *testing.T, v int16) {
		for i := range 4 { // decoded here or by kmsg, of a group that is shared or not
			shared := i%2 == 0
			req, ev := resolved(t, in, v, shared)
			if i > 1 {
				req, ev = resolvedMessage(t, overWire(t, in, v), shared)
			}
			require.Len(t, ev.Topics, 2)
			require.Equal(t, "m", ev.Topics[0].Partitions[0].Metadata)
			require.Len(t, ev.Ranges, 4)
			require.Equal(t, event.PartitionRanges{
				Form: image.CommitFine, Loads: []keyrange.SlotLoad{{Slot: 4, PerMille: 900}},
				Entries: []keyrange.CommitRange{
					{Range: half[0], Lease: 5, Release: true, Position: keyrange.Position{Offset: 70, LeaderEpoch: 1}},
					{Range: half[1], Lease: 6, Reset: true, Position: keyrange.Position{Offset: 60, LeaderEpoch: -1}},
				},
			}, ev.Ranges[0])
			require.Equal(t, event.PartitionRanges{}, ev.Ranges[1])
			require.Contains(t, ev.Ranges[2].Bad, "byte")
			require.Equal(t, event.PartitionRanges{
				Form: image.CommitCoarse, Worker: "w1", Applied: 33, Position: keyrange.Position{Offset: 50, LeaderEpoch: 4},
			}, ev.Ranges[3])

			if shared {
				require.Equal(t, []int64{70 + endAhead, 101 + endAhead, -1 + endAhead, 50 + endAhead}, ev.Ends)
			} else {
				require.Nil(t, ev.Ends)
			}

			resp := answered[*kmsg.OffsetCommitResponse](t, req.Answer(&event.CommitResult{
				Partitions: []image.Code{27, 27, 42, 0},
				Refused:    [][]image.RefusedRange{{{Index: 1, Code: 22}}, {{Index: 0, Code: 27}}, nil, nil},
			}))
			unknown := image.UnknownTopicOrPartition
			if v >= 10 {
				unknown = image.UnknownTopicID
			}
			require.Equal(t, []code{
				named(v, orders, 9, image.UnknownTopicOrPartition), named(v, orders, 0, 27), named(v, orders, 1, 27), named(v, orders, 2, 42),
				named(v, Topic{Name: "ghost", ID: absent}, 3, unknown), named(v, audit, 0, 0),
			}, commitCodes(resp))
			for i, want := range [][]krframe.RefusedRange{nil, {{Index: 1, Code: 22}}, nil, nil} {
				frame, ok := frameTag(&resp.Topics[0].Partitions[i].UnknownTags)
				require.Equal(t, want != nil, ok, "only who sent a frame gets one")
				if ok {
					f, err := krframe.ParseCommitResult(frame)
					require.NoError(t, err)
					require.Equal(t, want, f.Refused)
				}
			}
		}
	})
}

// TestRangeCommitInMetadata: the string means something in a range group only, where nobody gets a frame for it.
func TestRangeCommitInMetadata(t *testing.T) {
	s := string(krframe.AppendMetadata(nil, fineCommit()))
	in := &kmsg.OffsetCommitRequest{Group: "g", Topics: []kmsg.OffsetCommitRequestTopic{commitTopic(orders, 0, 1)}}
	in.Topics[0].Partitions[0].Metadata = &s
	in.Topics[0].Partitions[1].Metadata = new("KR1:%")
	eachVersion(t, 2, 10, func(t *testing.T, v int16) {
		_, ev := resolved(t, in, v, false)
		require.Nil(t, ev.Ranges)
		require.Equal(t, s, ev.Topics[0].Partitions[0].Metadata)
		require.Equal(t, "KR1:%", ev.Topics[0].Partitions[1].Metadata)

		req, ev := resolved(t, in, v, true)
		require.Len(t, ev.Ranges, 2)
		require.Len(t, ev.Ranges[0].Entries, 2)
		require.Contains(t, ev.Ranges[1].Bad, "base64url")
		require.Equal(t, s, ev.Topics[0].Partitions[0].Metadata, "it stays as it was sent")
		resp := answered[*kmsg.OffsetCommitResponse](t, req.Answer(&event.CommitResult{
			Partitions: []image.Code{27, 42}, Refused: [][]image.RefusedRange{{{Index: 1, Code: 27}}, nil},
		}))
		require.EqualValues(t, 27, resp.Topics[0].Partitions[0].ErrorCode)
		require.Zero(t, resp.Topics[0].Partitions[0].UnknownTags.Len())
	})
}

// TestPlainCommitOfASharedGroup: its end is asked for, too.
func TestPlainCommitOfASharedGroup(t *testing.T) {
	_, ev := resolved(t, &kmsg.OffsetCommitRequest{Group: "g", Topics: []kmsg.OffsetCommitRequestTopic{commitTopic(orders, 2)}}, 8, true)
	require.Nil(t, ev.Ranges)
	require.Equal(t, []int64{102 + endAhead}, ev.Ends)
}

func TestRangeCommitCuts(t *testing.T) {
	whole := krframe.AppendCommit(nil, fineCommit())
	for n := range whole {
		in := &kmsg.OffsetCommitRequest{Group: "g", Topics: []kmsg.OffsetCommitRequestTopic{commitTopic(orders, 0, 1)}}
		in.Topics[0].Partitions[0] = tagged(in.Topics[0].Partitions[0], whole[:n])
		_, ev := resolved(t, in, 8, true)
		require.NotEmpty(t, ev.Ranges[0].Bad, n)
		require.Empty(t, ev.Ranges[0].Entries)
		require.Equal(t, event.PartitionRanges{}, ev.Ranges[1], "the rest goes through")
	}
	for _, at := range []int{2, 3, 4} { // version, kind, hash
		bad := bytes.Clone(whole)
		bad[at]++
		in := &kmsg.OffsetCommitRequest{Group: "g", Topics: []kmsg.OffsetCommitRequestTopic{commitTopic(orders, 0)}}
		in.Topics[0].Partitions[0] = tagged(in.Topics[0].Partitions[0], bad)
		_, ev := resolved(t, in, 8, true)
		require.NotEmpty(t, ev.Ranges[0].Bad)
	}
}

// cutInto cuts the slots into n ranges.
func cutInto(n int) []keyrange.CommitRange {
	out := make([]keyrange.CommitRange, n)
	width := uint64(1<<32) / uint64(n)
	for i := range out {
		out[i] = keyrange.CommitRange{
			Range: keyrange.Range{Lo: uint32(uint64(i) * width), Hi: uint32(uint64(i+1)*width - 1)}, Lease: keyrange.Lease(i + 1),
			Position: keyrange.Position{Offset: int64(i), LeaderEpoch: -1},
		}
	}
	return out
}

// TestTenThousandRanges: many ranges are read where they are spread over partitions, and refused where they are not.
func TestTenThousandRanges(t *testing.T) {
	big := Topic{Name: "orders", ID: orders.ID, Partitions: 10}
	in := &kmsg.OffsetCommitRequest{Group: "g", Topics: []kmsg.OffsetCommitRequestTopic{commitTopic(big, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9)}}
	for i := range in.Topics[0].Partitions {
		in.Topics[0].Partitions[i] = tagged(in.Topics[0].Partitions[i], krframe.AppendCommit(nil, &krframe.Commit{Ranges: cutInto(1000)}))
	}
	req, err := New(overWire(t, in, 8), client, freshID)
	require.NoError(t, err)
	resolve(req, topics{big}, image.None)
	ev := req.Event(reqID).(*event.Commit)
	var refused [][]image.RefusedRange
	for _, r := range ev.Ranges {
		require.Len(t, r.Entries, 1000)
		var all []image.RefusedRange
		for i := range r.Entries {
			all = append(all, image.RefusedRange{Index: i, Code: 27})
		}
		refused = append(refused, all)
	}
	resp := answered[*kmsg.OffsetCommitResponse](t, req.Answer(&event.CommitResult{Partitions: make([]image.Code, 10), Refused: refused}))
	for i := range resp.Topics[0].Partitions {
		frame, _ := frameTag(&resp.Topics[0].Partitions[i].UnknownTags)
		f, err := krframe.ParseCommitResult(frame)
		require.NoError(t, err)
		require.Len(t, f.Refused, 1000)
	}

	// All in one: the number of ranges is patched into a frame that has as many bytes.
	frame := krframe.AppendCommit(nil, &krframe.Commit{Ranges: cutInto(1000)})
	body, tail := frame[8:len(frame)-2], frame[len(frame)-2:]
	frame = append(append(bytes.Clone(frame[:6]), 10_000>>8, 10_000&255), bytes.Repeat(body, 10)...)
	one := &kmsg.OffsetCommitRequest{Group: "g", Topics: []kmsg.OffsetCommitRequestTopic{commitTopic(orders, 0)}}
	one.Topics[0].Partitions[0] = tagged(one.Topics[0].Partitions[0], append(frame, tail...))
	_, got := resolved(t, one, 8, true)
	require.Contains(t, got.Ranges[0].Bad, "10000")
}

// BenchmarkRangeCommitTranslation is BenchmarkOffsetCommitTranslation with one range in each partition.
// TestRangesOfARequestAreBounded: the partitions beyond the bound are refused, those before are taken.
func TestRangesOfARequestAreBounded(t *testing.T) {
	full := &krframe.Commit{Ranges: make([]keyrange.CommitRange, krframe.MaxRanges)}
	for i := range full.Ranges {
		full.Ranges[i] = keyrange.CommitRange{Range: keyrange.Range{Lo: uint32(i), Hi: uint32(i)}, Lease: 1}
	}
	r := &rangeReader{inRangeGroup: true}
	const partitions = krframe.MaxCommitRanges / krframe.MaxRanges
	for range partitions + 2 {
		r.read(krframe.AppendCommit(nil, full), true, nil)
	}
	for i, p := range r.ranges {
		if i < partitions {
			require.Len(t, p.Entries, krframe.MaxRanges)
		} else {
			require.Equal(t, event.PartitionRanges{Form: image.CommitFine, Bad: "there are more than 16384 ranges in one request"}, p)
		}
	}
}

func BenchmarkRangeCommitTranslation(b *testing.B) {
	for _, n := range []int{1, 16} {
		b.Run(fmt.Sprintf("ranges=%d", n), func(b *testing.B) {
			in := &kmsg.OffsetCommitRequest{Version: 8, Group: "g", Generation: 7, MemberID: "m"}
			big := Topic{Name: "orders", ID: orders.ID, Partitions: 10}
			in.Topics = []kmsg.OffsetCommitRequestTopic{commitTopic(big, 0, 1, 2, 3, 4, 5, 6, 7, 8, 9)}
			for i := range in.Topics[0].Partitions {
				in.Topics[0].Partitions[i].UnknownTags.Set(krframe.Tag, krframe.AppendCommit(nil, &krframe.Commit{Ranges: cutInto(n)}))
			}
			raw := in.AppendTo(nil)
			known := &topics{big}
			res := &event.CommitResult{}
			b.ReportAllocs()
			for b.Loop() {
				msg, err := wire.Decode(in.Key(), 8, raw)
				if err != nil {
					b.Fatal(err)
				}
				req := newFramedCommit(msg.(FramedCommit))
				questionOf(req, true)
				req.Accept(Answer{Topics: known})
				if req.Event(1).(*event.Commit).Ranges == nil {
					b.Fatal("no ranges")
				}
				req.Answer(res)
			}
		})
	}
}
