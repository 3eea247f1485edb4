package krframe

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/keyrange"
)

func TestRackVectors(t *testing.T) {
	for _, v := range vectors(t, "rack.json") {
		t.Run(v.Name, func(t *testing.T) {
			got, isFilter, err := ParseRack(v.Text)
			require.Equal(t, v.Frame, isFilter)
			switch {
			case v.Valid:
				require.NoError(t, err)
				require.Equal(t, fields[Filter](t, v.Fields), got)
			case v.Frame:
				require.EqualError(t, err, ErrFrame.Error()+": "+v.Reason)
				require.Nil(t, got)
			default:
				require.NoError(t, err)
				require.Nil(t, got)
			}
		})
	}
	_, isFilter, err := ParseRack(MetadataPrefix + strings.Repeat("A", MaxParsedRack))
	require.True(t, isFilter)
	require.ErrorContains(t, err, "at most 32767")
}

func filterTopic(topic string, ranges ...keyrange.Range) FilterTopic {
	return FilterTopic{Topic: topic, Partitions: []FilterPartition{{Ranges: ranges}}}
}

func span(lo, hi uint32) keyrange.Range { return keyrange.Range{Lo: lo, Hi: hi} }

func TestFilterCovers(t *testing.T) {
	f := &Filter{Topics: []FilterTopic{filterTopic("t", span(10, 19), span(20, 29), span(31, 1<<32-1))}}
	for g, want := range map[keyrange.Range]bool{
		span(10, 29): true, span(15, 15): true, span(31, 1<<32-1): true,
		span(9, 10): false, span(29, 31): false, span(30, 30): false, keyrange.Whole(): false,
	} {
		require.Equal(t, want, f.Covers("t", 0, g), g)
	}
	require.True(t, f.Covers("t", 1, keyrange.Whole()))
	require.True(t, f.Covers("u", 0, keyrange.Whole()))
	require.True(t, (*Filter)(nil).Covers("t", 0, keyrange.Whole()))
}

// fit calls FitRack and checks its promises.
func fit(t *testing.T, want *Filter) *Filter {
	t.Helper()
	rack, sent := FitRack(want)
	if sent == nil {
		require.Equal(t, want.Rack, rack)
		return nil
	}
	require.LessOrEqual(t, len(rack), MaxRack)
	parsed, _, err := ParseRack(rack)
	require.NoError(t, err)
	require.Equal(t, sent, parsed)
	for _, topic := range want.Topics {
		for _, p := range topic.Partitions {
			for _, g := range p.Ranges {
				require.True(t, sent.Covers(topic.Topic, p.Partition, g))
			}
		}
	}
	return sent
}

func TestFitRack(t *testing.T) {
	t.Run("sorts and merges", func(t *testing.T) {
		require.Equal(t,
			&Filter{Rack: "r", Topics: []FilterTopic{filterTopic("a", span(0, 0), span(2, 1<<32-1)), filterTopic("b", span(1, 9), span(11, 11))}},
			fit(t, &Filter{Rack: "r", Topics: []FilterTopic{
				filterTopic("b", span(11, 11), span(5, 9)), filterTopic("whole", span(0, 7), span(8, 1<<32-1)),
				filterTopic("a", span(2, 1<<32-1), span(3, 4), span(0, 0)), filterTopic("b", span(1, 6)),
			}}))
	})
	t.Run("whole partitions need no filter", func(t *testing.T) {
		require.Nil(t, fit(t, &Filter{Rack: "r", Topics: []FilterTopic{filterTopic("t", keyrange.Whole())}}))
	})
	t.Run("joins the narrowest gaps", func(t *testing.T) {
		var pairs, joined []keyrange.Range
		for i := range uint32(44) {
			pairs = append(pairs, span(i<<20, i<<20), span(i<<20+2, i<<20+2))
			joined = append(joined, span(i<<20, i<<20+2))
		}
		require.Equal(t, joined, fit(t, &Filter{Topics: []FilterTopic{filterTopic("orders", pairs...)}}).Ranges("orders", 0))
	})
	t.Run("omits the partition that excludes least", func(t *testing.T) {
		wide, narrow, rack := strings.Repeat("a", 249), strings.Repeat("b", 249), strings.Repeat("r", MaxFilterRack)
		require.Equal(t, &Filter{Rack: rack, Topics: []FilterTopic{filterTopic(narrow, span(0, 9))}},
			fit(t, &Filter{Rack: rack, Topics: []FilterTopic{filterTopic(wide, span(0, 1<<31)), filterTopic(narrow, span(0, 9))}}))
	})
	t.Run("omits a long rack", func(t *testing.T) {
		require.Empty(t, fit(t, &Filter{Rack: strings.Repeat("r", MaxFilterRack+1), Topics: []FilterTopic{filterTopic("t", span(0, 9))}}).Rack)
	})
	t.Run("random", func(t *testing.T) {
		rng := rand.New(rand.NewPCG(1, 7))
		for range 300 {
			want := &Filter{Rack: strings.Repeat("r", rng.IntN(MaxFilterRack+1))}
			for i := range 1 + rng.IntN(5) {
				topic := FilterTopic{Topic: fmt.Sprint(i, strings.Repeat("t", rng.IntN(1<<rng.IntN(8))))}
				for range 1 + rng.IntN(12) {
					p := FilterPartition{Partition: rng.Int32N(20)}
					for range 1 + rng.IntN(1<<rng.IntN(7)) {
						lo := rng.Uint32()
						p.Ranges = append(p.Ranges, span(lo, lo+min(^lo, rng.Uint32N(1<<26))))
					}
					topic.Partitions = append(topic.Partitions, p)
				}
				want.Topics = append(want.Topics, topic)
			}
			require.NotNil(t, fit(t, want))
		}
	})
}

// FuzzRack checks that a rack is an ordinary one, malformed, or a filter that can be fitted again.
func FuzzRack(f *testing.F) {
	for _, v := range vectors(f, "rack.json") {
		f.Add(v.Text)
	}
	f.Fuzz(func(t *testing.T, s string) {
		got, isFilter, err := ParseRack(s)
		if !isFilter || err != nil {
			require.Nil(t, got)
			require.Equal(t, isFilter, err != nil)
			return
		}
		fit(t, got)
	})
}
