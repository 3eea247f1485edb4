package protocol

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// The daemon's decoding takes the short way to Commit.Compact, and kmsg's the general one. Both must mean the same.
func TestCompactCommitsMeanWhatGeneralOnesDo(t *testing.T) {
	dice := rand.New(rand.NewPCG(1, 1))
	short := 0
	const commits = 2000
	for range commits {
		in, usual := randomRangeCommit(dice)
		inRangeGroup, cached := dice.IntN(16) > 0, dice.IntN(8)
		req, question, got := acceptCommit(t, decodedFine(t, in), inRangeGroup, cached)
		general, wantQuestion, want := acceptCommit(t, overWire(t, in, in.Version), inRangeGroup, 0)
		require.Equal(t, wantQuestion, question)
		require.Nil(t, want.Compact)
		require.Equal(t, usual && inRangeGroup, got.Compact != nil)
		if got.Compact != nil {
			short++
			require.Nil(t, got.Ranges)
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
		results := []*event.CommitResult{{}, {Code: image.IllegalGeneration}, {
			Partitions: []image.Code{1: image.RebalanceInProgress},
			Refused:    [][]image.RefusedRange{1: {{Code: image.IllegalGeneration}}},
		}}
		if i := dice.IntN(len(results) + 1); i < len(results) {
			require.Equal(t, general.Answer(results[i]), req.Answer(results[i]))
		} else {
			require.Equal(t, general.Fail(image.NotCoordinator), req.Fail(image.NotCoordinator))
		}
	}
	require.Greater(t, short, commits/4)
	require.Less(t, short, commits*3/4)
}

func TestFineCommitIsRefusedOnEachPartitionBeforeItIsAccepted(t *testing.T) {
	in := commitOfRanges(1, 1, 1)
	want, err := RefuseNotHere(overWire(t, in, in.Version))
	require.NoError(t, err)
	got, err := RefuseNotHere(decodedFine(t, in).(FineCommit))
	require.NoError(t, err)
	require.Equal(t, want, got)
}

func TestFineCommitWithoutALookupOfEndsTakesTheGeneralForm(t *testing.T) {
	in := commitOfRanges(1, 2)
	in.Topics[0].Partitions[1].Partition = 99
	accept := func(msg kmsg.Request) (Request, *event.Commit) {
		req, err := New(msg, client, freshID)
		require.NoError(t, err)
		names, _ := questionOf(req, true).Missing(topics{orders})
		require.Equal(t, []string{orders.Name}, names)
		req.(Questioner).Accept(Answer{Topics: topics{orders, audit}})
		return req, req.Event(reqID).(*event.Commit)
	}
	req, got := accept(decodedFine(t, in).(FineCommit))
	general, want := accept(overWire(t, in, in.Version))
	require.Equal(t, want.Ranges, got.Ranges)
	require.Equal(t, general.Answer(&event.CommitResult{}), req.Answer(&event.CommitResult{}))
}

func TestFineCommitHasTheLimitOfRanges(t *testing.T) {
	full := slices.Repeat([]int{512}, krframe.MaxCommitRanges/512)
	_, _, ev := acceptCommit(t, decodedFine(t, commitOfRanges(full...)), true, 0)
	require.Len(t, ev.Compact[0].Compact, krframe.MaxCommitRanges)
	_, _, ev = acceptCommit(t, decodedFine(t, commitOfRanges(append(full, 1)...)).(FineCommit), true, 0)
	require.Nil(t, ev.Compact)
	require.Equal(t, errTooManyRanges.Error(), ev.Ranges[len(full)].Bad)
}

// commitOfRanges names one partition again and again, each time with so many ranges.
func commitOfRanges(counts ...int) *kmsg.OffsetCommitRequest {
	topic := commitTopic(orders, make([]int32, len(counts))...)
	for i, n := range counts {
		var f krframe.Commit
		for slot := range uint32(n) {
			f.Ranges = append(f.Ranges, keyrange.CommitRange{Range: keyrange.Range{Lo: slot, Hi: slot}, Lease: 1})
		}
		topic.Partitions[i].Metadata = nil
		topic.Partitions[i].UnknownTags.Set(krframe.Tag, krframe.AppendCommit(nil, &f))
	}
	return &kmsg.OffsetCommitRequest{Version: 8, Group: "g", Topics: []kmsg.OffsetCommitRequestTopic{topic}}
}

func decodedFine(t *testing.T, in *kmsg.OffsetCommitRequest) kmsg.Request {
	t.Helper()
	msg, err := wire.DecodeFine(in.Key(), in.Version, in.AppendTo(nil))
	require.NoError(t, err)
	return msg
}

func withoutEmptyEntries(ranges []event.PartitionRanges) []event.PartitionRanges {
	for i := range ranges {
		if len(ranges[i].Entries) == 0 {
			ranges[i].Entries = nil
		}
	}
	return ranges
}

// acceptCommit makes the event of a commit, at a Kafka whose logs end at a round number shortly beyond what is committed. So many
// ends are cached.
func acceptCommit(t *testing.T, msg kmsg.Request, inRangeGroup bool, cached int) (Request, *Question, *event.Commit) {
	t.Helper()
	req, err := New(msg, client, freshID)
	require.NoError(t, err)
	q := new(Question)
	req.(Questioner).Question(q, func(string) bool { return inRangeGroup })
	a := Answer{Topics: topics{orders, audit}, Ends: func(_ string, _ []image.OffsetTopic, offsets []int64) {
		for i := range offsets {
			offsets[i] |= 0xff
		}
	}}
	if cached > 0 {
		a.CachedEnds = func(topic *image.RangeTopic) bool {
			rest := topic.Compact
			for ; len(rest) > 0 && cached > 0; rest, cached = rest[rest[0].Count:], cached-1 {
				rest[0].End |= 0xff
			}
			return len(rest) == 0
		}
	}
	req.(Questioner).Accept(a)
	return req, q, req.Event(reqID).(*event.Commit)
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
			switch dice.IntN(128) {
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
			case 8:
				usual, topic.Partitions[i].Partition = false, -1
			case 9:
				usual, topic.Partitions[i] = false, tagged(topic.Partitions[i], nil) // with another tagged field
			case 10:
				usual, f.Ranges[0].Lease = false, 0
			}
			topic.Partitions[i].UnknownTags.Set(krframe.Tag, krframe.AppendCommit(nil, f))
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
