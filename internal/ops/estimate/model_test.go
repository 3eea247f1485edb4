package estimate

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/view"
)

// put appends a record to a partition of a sample that covers the whole topic.
func (s *Sample) put(partition int, key []byte) {
	p := &s.partitions[partition]
	p.add(key, p.retained)
	p.retained, p.covered = p.retained+1, p.covered+1
}

// sampleOf returns a topic with so many records of each key, placed by Kafka's default partitioner.
func sampleOf(partitions int, counts map[string]int) *Sample {
	s, partitioner := newSample("t", partitions), kgo.StickyKeyPartitioner(nil).ForTopic("t")
	for key, n := range counts {
		for range n {
			s.put(partitioner.Partition(&kgo.Record{Key: []byte(key)}, partitions), []byte(key))
		}
	}
	return s
}

func evenKeys(n int) map[string]int {
	counts := map[string]int{}
	for i := range n {
		counts[strconv.Itoa(i)] = 1
	}
	return counts
}

func TestEvenKeysScaleWithTheConsumers(t *testing.T) {
	r := sampleOf(1, evenKeys(40_000)).Report(nil)
	require.Len(t, r.SpeedUps, 6)
	for i, s := range r.SpeedUps {
		require.Equal(t, 2<<i, s.Consumers)
		require.InDelta(t, 1, s.Plain, 1e-9)
		require.InEpsilon(t, s.Consumers, s.View, 0.12)
		require.InEpsilon(t, min(s.Consumers, 32), s.Lanes, 0.2, "32 members at most share a partition")
		require.InEpsilon(t, min(s.Consumers, 32), s.Workers, 0.12)
	}
	require.Equal(t, int32(64), r.Factor)
	require.Len(t, r.Notes, 1)
	require.Contains(t, r.Notes[0], "at most 32 consumers")
}

func TestRecommendedFactor(t *testing.T) {
	for _, c := range []struct {
		partitions, consumers int
		keys                  map[string]int
		factor                int32
	}{
		{1, 8, evenKeys(20_000), 8},
		{4, 8, evenKeys(20_000), 2},
		{6, 8, evenKeys(20_000), 4}, // 12 partitions do not go evenly into 8 consumers
		{8, 8, evenKeys(20_000), 0},
		{1, 8, map[string]int{"only": 1000}, 0},
	} {
		require.Equal(t, c.factor, sampleOf(c.partitions, c.keys).Report([]int{2, c.consumers}).Factor, "%d partitions", c.partitions)
	}
	many := sampleOf(40, evenKeys(1000)).Report(nil).SpeedUps
	require.Equal(t, 128, many[len(many)-1].Consumers, "the table goes beyond the partitions")
}

func TestAHotKeyLimitsEveryDivision(t *testing.T) {
	keys := evenKeys(7500)
	keys["hot"] = 2500
	r := sampleOf(1, keys).Report([]int{16})
	s := r.SpeedUps[0]
	require.InDelta(t, 4, s.Limit, 1e-9)
	require.InDelta(t, 4, s.Workers, 0.02, "the key's worker gets nothing else")
	require.InEpsilon(t, 1/(0.25+0.75/16), s.Lanes, 0.05)
	require.Equal(t, Key{Text: "hot", Bytes: 3, Partitions: []int32{0}, Records: 2500, Share: 0.25}, r.HeaviestKeys[0])
	require.Len(t, r.HeaviestKeys, heaviestKeys)
	require.Equal(t, 7501, r.Keys)
}

// A topic's only key has half of its records, and the others have none. One record in 80 lacks the header.
func TestLanesFollowTheirRule(t *testing.T) {
	for text, want := range map[string]struct {
		lanes   float64
		lacking int64
	}{"key": {2, 4000}, "spread,key": {1.8, 4000}, "header:invoice": {8, 100}, "spread,header:invoice": {8, 100}, "none": {8, 0}} {
		s := newSample("t", 1)
		require.NoError(t, s.order.UnmarshalText([]byte(text)))
		for i := range 8000 {
			key, invoice := [][]byte{nil, []byte("giant")}[i%2], []byte(strconv.Itoa(i/2))
			if i%80 == 0 {
				invoice = nil
			}
			s.put(0, key)
			s.partitions[0].addValue(s.order, s.order.Value(key, func(string) []byte { return invoice }), int64(i))
		}
		r := s.Report([]int{8})
		require.InEpsilon(t, want.lanes, r.SpeedUps[0].Lanes, 0.15, text)
		require.GreaterOrEqual(t, r.SpeedUps[0].Limit, r.SpeedUps[0].Lanes, text)
		require.Equal(t, want.lacking, r.Lacking, text)
		require.InEpsilon(t, 2, r.SpeedUps[0].Workers, 0.05, "%s: workers keep the key", text)
	}
}

func TestNullKeysAreSpreadAndEmptyKeysAreNot(t *testing.T) {
	null, empty := newSample("t", 1), newSample("t", 1)
	for range 8000 {
		null.put(0, nil)
		empty.put(0, []byte{})
	}
	r := null.Report([]int{8})
	require.Equal(t, []any{0, int64(8000), 1.0, []Key{}, 8.0}, []any{r.Keys, r.NullKeys, r.NullKeyShare, r.HeaviestKeys, r.SpeedUps[0].View})
	require.InEpsilon(t, 8, r.SpeedUps[0].Lanes, 0.1)
	r = empty.Report([]int{8})
	require.Equal(t, []any{1, int64(0)}, []any{r.Keys, r.NullKeys})
	require.Equal(t, SpeedUp{8, 1, 1, 1, 1, 1}, r.SpeedUps[0])
}

func TestAKeyInSeveralPartitionsIsNoLimit(t *testing.T) {
	s := newSample("t", 4)
	for i := range 4000 {
		s.put(i%4, []byte("k"))
	}
	r := s.Report([]int{8})
	require.InDelta(t, 4, r.SpeedUps[0].Limit, 1e-9)
	require.Equal(t, []Key{{Text: "k", Bytes: 1, Partitions: []int32{0, 1, 2, 3}, Records: 4000, Share: 1}}, r.HeaviestKeys)
	require.Contains(t, r.Notes[0], "several partitions: 1.")
}

// The model derives the buckets of all factors from that of maxFactor.
func TestViewsAgreeWithThePlacementOfTheDaemon(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for _, v := range []view.View{{Partitions: 1, Factor: 2}, {Partitions: 3, Factor: 8}, {Partitions: 6, Factor: 64}, {Partitions: 1, Factor: maxFactor}} {
		s, records := newSample("t", int(v.Partitions)), make([]int, v.Size())
		for range 3000 {
			p, key := random.Int32N(v.Partitions), fmt.Append(nil, random.IntN(1+random.IntN(500)))
			if random.IntN(5) == 0 {
				key = nil
			}
			records[v.PartitionFor(p, key, s.partitions[p].retained)]++
			s.put(int(p), key)
		}
		require.InDelta(t, 3000/float64(slices.Max(records)), newModel(s).view(int(v.Size()), v.Factor), 1e-6, v.Layout())
	}
}

func TestSpeedUpsLieBetweenOneAndTheLimit(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for range 40 {
		s, keys := newSample("t", 1+random.IntN(12)), rand.NewZipf(random, 1.1+random.Float64(), 1, 1+random.Uint64N(300))
		for range 1 + random.IntN(500) {
			s.put(random.IntN(1+random.IntN(len(s.partitions))), fmt.Append(nil, keys.Uint64()))
		}
		r := s.Report([]int{1, 1 + random.IntN(100)})
		for _, s := range r.SpeedUps {
			for _, speedUp := range []float64{s.Plain, s.Lanes, s.View, s.Workers} {
				require.GreaterOrEqual(t, speedUp, 1.0)
				require.LessOrEqual(t, speedUp, s.Limit+0.011)
			}
		}
		_, err := json.Marshal(r)
		require.NoError(t, err)
	}
}

func FuzzKeyText(f *testing.F) {
	for _, key := range []string{"", "größe", "\x1b[2J\n\t", "\x00\xff\xfe", "\u202egnp", `\x00"`, strings.Repeat("€", 30), strings.Repeat("\x80", 99)} {
		f.Add([]byte(key))
	}
	f.Fuzz(func(t *testing.T, key []byte) {
		s := newSample("t", 1)
		s.put(0, append([]byte{}, key...))
		k := s.Report([]int{1}).HeaviestKeys[0]
		require.False(t, strings.ContainsFunc(k.Text, func(r rune) bool { return !unicode.IsPrint(r) }), k.Text)
		kept, err := strconv.Unquote(`"` + k.Text + `"`)
		require.NoError(t, err)
		require.True(t, strings.HasPrefix(string(key), kept))
		require.Equal(t, len(key) > maxKeyText, k.Truncated)
		require.GreaterOrEqual(t, len(kept), min(len(key), maxKeyText-3))
	})
}
