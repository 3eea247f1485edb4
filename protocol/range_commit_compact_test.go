package protocol

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/group/event"
	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// The listener's decoding takes the short way to Commit.Compact, and kmsg's the general one. Both must mean the same, also
// while the memory of earlier commits is used again.
func TestCompactCommitsMeanWhatGeneralOnesDo(t *testing.T) {
	dice := rand.New(rand.NewPCG(1, 1))
	short := 0
	var earlier kmsg.Request = &kmsg.OffsetCommitRequest{Version: 8, Topics: []kmsg.OffsetCommitRequestTopic{commitTopic(orders, 0)}}
	const commits = 2000
	for range commits {
		in, usual := randomRangeCommit(dice)
		msg, err := wire.Decode(in.Key(), in.Version, in.AppendTo(nil))
		require.NoError(t, err)
		req, got := acceptedInRangeGroup(t, msg)
		general, want := acceptedInRangeGroup(t, overWire(t, in, in.Version))
		require.Nil(t, want.Compact)
		require.Equal(t, usual, got.Compact != nil)
		if usual {
			short++
			require.Nil(t, got.Ranges)
			acceptedInRangeGroup(t, earlier) // uses the reader's memory again
			earlier = msg
			for _, topic := range want.Topics {
				for i := range topic.Partitions {
					topic.Partitions[i].Offset, topic.Partitions[i].LeaderEpoch = -1, -1 // they mean nothing beside a frame
				}
			}
		}
		got.Expand()
		require.Equal(t, want.Topics, got.Topics)
		require.Equal(t, want.Ends, got.Ends)
		require.Equal(t, withoutEmptyEntries(want.Ranges), withoutEmptyEntries(got.Ranges))
		require.Equal(t, general.Answer(&event.CommitResult{}), req.Answer(&event.CommitResult{}))
	}
	require.Greater(t, short, commits/4)
	require.Less(t, short, commits*3/4)
}

func withoutEmptyEntries(ranges []event.PartitionRanges) []event.PartitionRanges {
	for i := range ranges {
		if len(ranges[i].Entries) == 0 {
			ranges[i].Entries = nil
		}
	}
	return ranges
}

// acceptedInRangeGroup makes the event of a commit, at a Kafka whose logs end 1,000 beyond what is committed.
func acceptedInRangeGroup(t *testing.T, msg kmsg.Request) (Request, *event.Commit) {
	t.Helper()
	req, err := New(msg, client, freshID)
	require.NoError(t, err)
	req.(Questioner).Question(new(Question), func(string) bool { return true })
	req.(Questioner).Accept(Answer{Topics: topics{orders, audit}, Ends: func(_ string, _ []image.OffsetTopic, offsets []int64) {
		for i := range offsets {
			offsets[i] += 1000
		}
	}})
	return req, req.Event(reqID).(*event.Commit)
}

// randomRangeCommit returns a commit of seven partitions, and whether it is one for Commit.Compact.
func randomRangeCommit(dice *rand.Rand) (in *kmsg.OffsetCommitRequest, usual bool) {
	in = &kmsg.OffsetCommitRequest{Version: 8 + int16(dice.IntN(3)), Group: "g", Topics: []kmsg.OffsetCommitRequestTopic{
		commitTopic(orders, 5, 0, 1, 2, 3, 4), commitTopic(audit, 0),
	}}
	usual = true
	for _, topic := range in.Topics {
		for i := range topic.Partitions {
			f := &krframe.Commit{Ranges: randomRanges(dice)}
			topic.Partitions[i].Metadata = []*string{nil, new("")}[dice.IntN(2)]
			switch dice.IntN(96) {
			case 0:
				usual = false
				continue
			case 1:
				usual, topic.Partitions[i] = false, tagged(topic.Partitions[i], []byte{1, 2, 3})
				continue
			case 2:
				usual, f.Coarse = false, &krframe.CoarseCommit{Worker: "w", Applied: 3, Position: keyrange.Position{Offset: 9}}
			case 3:
				usual, f.Loads = false, fineCommit().Loads
			case 4:
				usual, f.Ranges = false, fineCommit().Ranges // with a release
			case 5:
				usual, topic.Partitions[i].Partition = false, 99
			case 6:
				usual, f.Ranges = false, nil
			case 7:
				usual, topic.Partitions[i].Metadata = false, new("text")
			}
			topic.Partitions[i] = tagged(topic.Partitions[i], krframe.AppendCommit(nil, f))
		}
	}
	return in, usual
}

func randomRanges(dice *rand.Rand) (ranges []keyrange.CommitRange) {
	for i := range uint32(1 + dice.IntN(1<<dice.IntN(9))) {
		ranges = append(ranges, keyrange.CommitRange{
			Range: keyrange.Range{Lo: i << 16, Hi: i<<16 + dice.Uint32N(1<<16)}, Lease: 1 + keyrange.Lease(dice.IntN(9)), Reset: dice.IntN(2) == 0,
			Position: keyrange.Position{Offset: dice.Int64N(1 << 40), LeaderEpoch: dice.Int32N(4) - 1},
		})
	}
	return ranges
}
