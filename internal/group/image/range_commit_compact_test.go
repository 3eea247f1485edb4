package image

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/coordinatord/coordinatord/keyrange"
)

// compacted returns a commit whose partitions are all of the fine form in the compact form.
func compacted(r *RangeCommit) *RangeCommit {
	compact := *r
	compact.Topics = nil
	for _, t := range r.Topics {
		topic := RangeTopic{Name: t.Name, ID: t.ID}
		for _, p := range t.Partitions {
			for _, e := range p.Entries {
				topic.Compact = append(topic.Compact, CompactRange{CommitRange: e, End: p.End, Partition: p.Partition, Count: int32(len(p.Entries))})
			}
		}
		compact.Topics = append(compact.Topics, topic)
	}
	return &compact
}

func TestCompactCommitsHaveTheBytesOfGeneralOnes(t *testing.T) {
	entry := rapid.Custom(func(t *rapid.T) keyrange.CommitRange {
		return keyrange.CommitRange{
			Range: keyrange.Range{Lo: rapid.Uint32().Draw(t, "lo"), Hi: rapid.Uint32().Draw(t, "hi")}, Lease: keyrange.Lease(rapid.Uint64().Draw(t, "lease")),
			Release: rapid.Bool().Draw(t, "release"), Reset: rapid.Bool().Draw(t, "reset"),
			Position: at(rapid.Int64().Draw(t, "offset"), rapid.Int32().Draw(t, "epoch")),
		}
	})
	partition := rapid.Custom(func(t *rapid.T) RangePartition {
		return RangePartition{
			Partition: rapid.Int32().Draw(t, "partition"), Form: CommitFine, End: rapid.Int64Min(EndUnknown).Draw(t, "end"),
			Entries: rapid.SliceOfN(entry, 1, 3).Draw(t, "entries"),
		}
	})
	topic := rapid.Custom(func(t *rapid.T) RangeTopic {
		return RangeTopic{Name: "t", Partitions: rapid.SliceOfN(partition, 1, 4).Draw(t, "partitions")}
	})
	rapid.Check(t, func(t *rapid.T) {
		general := &RangeCommit{Group: "g", Topics: rapid.SliceOfN(topic, 1, 3).Draw(t, "topics")}
		compact := compacted(general)
		require.Equal(t, AppendRecord(nil, general), AppendRecord(nil, compact))
		for i := range compact.Topics {
			require.Equal(t, general.Topics[i].Partitions, compact.Topics[i].Expanded())
		}
	})
}

func TestCompactCommitOfTheLongestNumbersFits(t *testing.T) {
	topic := RangeTopic{Name: "t"}
	for i := range int64(1000) {
		odd := i % 2
		topic.Partitions = append(topic.Partitions, RangePartition{
			Partition: int32(odd * math.MaxInt32), Form: CommitFine, End: 0, Entries: []keyrange.CommitRange{{
				Range: keyrange.Range{Lo: math.MaxUint32, Hi: math.MaxUint32 - 1}, Lease: keyrange.Lease(odd) << 63, Position: at(math.MaxInt64, math.MinInt32),
			}},
		})
	}
	general := &RangeCommit{Group: "g", Topics: []RangeTopic{topic}}
	require.Equal(t, AppendRecord(nil, general), AppendRecord(nil, compacted(general)))
}

// The leader applies the compact form, and its followers the general one.
func TestCompactCommitsApplyAsGeneralOnes(t *testing.T) {
	leader, follower := newDurable(t), newDurable(t)
	for _, d := range []*durable{leader, follower} {
		d.begin(open(0), grant(lowHalf, 1), grant(highHalf, 2))
	}
	dice := rand.New(rand.NewPCG(1, 2))
	taken, refused := 0, 0
	for i := range 3000 {
		r := &RangeCommit{Group: "g", Precondition: Precondition{Generation: 5, MemberID: "a"}, CommitTime: int64(i), MaxSteps: 1 + dice.IntN(8)}
		if dice.IntN(20) == 0 {
			r.Group, r.Precondition = "no range group", Precondition{Generation: -1, Simple: true}
		}
		for range 1 + dice.IntN(2) {
			r.Topics = append(r.Topics, randomFineTopic(dice))
		}
		want := follower.apply(r)
		require.Equal(t, want, leader.apply(compacted(r)))
		require.Equal(t, follower.m.Hash(), leader.m.Hash())
		if want.Refused == nil && want.Code == None {
			taken++
		} else {
			refused++
		}
	}
	require.Greater(t, min(taken, refused), 300)
}

// randomFineTopic is mostly of the topic, partition and lease that the member holds.
func randomFineTopic(dice *rand.Rand) RangeTopic {
	rarely := func() int { return max(dice.IntN(16)-14, 0) }
	topic := RangeTopic{Name: []string{"t", "other"}[rarely()]}
	for range 1 + dice.IntN(2) {
		p := RangePartition{Partition: int32(rarely()), Form: CommitFine, End: []int64{100, EndUnknown}[rarely()]}
		for range 1 + dice.IntN(3) {
			lo := dice.Uint32N(16) << 28
			p.Entries = append(p.Entries, keyrange.CommitRange{
				Range: keyrange.Range{Lo: lo, Hi: lo + 1<<28 - 1}, Lease: keyrange.Lease(101 + rarely()), Reset: dice.IntN(2) == 0, Position: place(dice.Int64N(103)),
			})
		}
		topic.Partitions = append(topic.Partitions, p)
	}
	return topic
}
