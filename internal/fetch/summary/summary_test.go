package summary

import (
	"encoding/hex"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/fetch"
)

var key = Key{Topic: "orders", TopicID: [16]byte{1, 15: 2}, Partition: 3, Rule: fetch.Rule{Partitions: 4, Factor: 3}}

func all(fetch.Log, fetch.Rule) bool { return true }

// read notes a span of a log, which has the bucket-index of each offset.
func read(s *Summary, log []int32, span Span) {
	s.AddRead(span, s.Epoch)
	for offset := span.From; offset < span.To; offset++ {
		s.AddRun(log[offset], Run{First: offset, Last: offset})
	}
}

func draw(random *rand.Rand, n int) (log []int32) {
	for len(log) < n {
		log = append(log, slices.Repeat([]int32{random.Int32N(2) * random.Int32N(3)}, 1+random.IntN(1<<random.IntN(6)))...)
	}
	return log[:n]
}

// TestVerdictsAreNeverWrong: daemons read parts of a log and merge their summaries, while leaders truncate it and write it anew.
func TestVerdictsAreNeverWrong(t *testing.T) {
	random, verdicts := rand.New(rand.NewPCG(1, 2)), map[Verdict]int{}
	const size = 1000
	span := func() Span {
		from := random.Int64N(size - 1)
		return Span{from, min(size, from+1+random.Int64N(1<<random.IntN(10)))}
	}
	for range 100 {
		log, daemons := draw(random, size), []*Summary{New(key, 0), New(key, 0)}
		for range 100 {
			s := daemons[random.IntN(2)]
			switch n := random.IntN(30); {
			case n == 0:
				end := random.IntN(size)
				log = append(log[:end], draw(random, size-end)...)
				for _, s := range daemons {
					s.Truncate(s.Epoch+1, int64(end))
				}
			case n == 1:
				s.Trim(random.Int64N(size))
			case n < 5:
				im, _ := new(Image).With(daemons, all)
				im, err := Decode(Append(nil, im))
				require.NoError(t, err)
				*s = *im.Of(key)
			default:
				read(s, log, span())
			}
			require.LessOrEqual(t, len(s.Buckets[0].Runs), key.maxRuns())
			for range 10 {
				bucket, asked := random.Int32N(3), span()
				verdict := Judge(daemons, false, bucket, asked)
				verdicts[verdict]++
				require.True(t, verdict == Unknown || verdict == HasRecords == slices.Contains(log[asked.From:asked.To], bucket), "%v in %v", verdict, asked)
			}
		}
	}
	require.Greater(t, min(verdicts[Empty], verdicts[HasRecords]), verdicts[Unknown]/10, "both verdicts were put to the test")
}

func TestTheLongestGapsAreKept(t *testing.T) {
	log := slices.Concat([]int32{0}, slices.Repeat([]int32{1}, 100), slices.Repeat([]int32{0, 1, 2}, 1000))
	s := New(key, 0)
	read(s, log, Span{0, int64(len(log))})
	require.Equal(t, Empty, Judge([]*Summary{s}, false, 0, Span{1, 101}))
	require.Equal(t, HasRecords, Judge([]*Summary{s}, false, 0, Span{1, 102}))
	require.Equal(t, HasRecords, Judge([]*Summary{s}, false, 0, Span{500, 503}), "no gap of the run is as long")
}

// TestIsolationLevels: the record at 5 is aborted.
func TestIsolationLevels(t *testing.T) {
	uncommitted, committed := New(key, 0), New(key, 0)
	committed.Committed, committed.AbortedEnd = true, 6
	for _, s := range []*Summary{uncommitted, committed} {
		s.AddRead(Span{0, 20}, 0)
		s.AddRun(0, Run{First: 15, Last: 15})
	}
	uncommitted.AddRun(0, Run{First: 5, Last: 5})
	require.Equal(t, Empty, Judge([]*Summary{uncommitted, committed}, true, 0, Span{0, 10}))
	require.Equal(t, HasRecords, Judge([]*Summary{committed, uncommitted}, false, 0, Span{0, 10}))
	require.Equal(t, Unknown, Judge([]*Summary{uncommitted}, true, 0, Span{0, 10}))
	require.Equal(t, Unknown, Judge([]*Summary{committed}, false, 0, Span{0, 10}))
	require.Equal(t, Empty, Judge([]*Summary{uncommitted}, true, 0, Span{6, 10}))
	require.Equal(t, Empty, Judge([]*Summary{committed}, false, 0, Span{6, 10}))
	require.Equal(t, HasRecords, Judge([]*Summary{committed}, false, 0, Span{6, 16}))
}

// TestTruncatedAbortMarker: the record at 5 was aborted by a marker below 30, and may be committed in the new log.
func TestTruncatedAbortMarker(t *testing.T) {
	for end, want := range map[int64]Verdict{30: Empty, 25: Unknown} {
		s := New(key, 0)
		s.Committed, s.AbortedEnd, s.AbortsBelow, s.Read = true, 6, 30, []Span{{0, 20}}
		s.Truncate(1, end)
		require.Equal(t, want, Judge([]*Summary{s}, true, 0, Span{0, 10}))
		require.Equal(t, Empty, Judge([]*Summary{s}, true, 0, Span{6, 10}))
	}
}

// TestDoubtAboutAbortsEndsWithANewRead, also where the truncation has left nothing above the aborted record at 5.
func TestDoubtAboutAbortsEndsWithANewRead(t *testing.T) {
	for _, end := range []int64{6, 25} {
		old, present := New(key, 0), New(key, 1)
		old.Committed, old.AbortedEnd, old.AbortsBelow, old.Read = true, 6, 30, []Span{{0, 20}}
		old.AddRun(1, Run{First: 2, Last: 2})
		old.Truncate(1, end)
		present.Committed = true
		present.Merge(old)
		require.Equal(t, Unknown, Judge([]*Summary{present}, true, 0, Span{0, 6}))
		require.Equal(t, HasRecords, Judge([]*Summary{present}, true, 1, Span{0, 6}))

		cut := present.Clone()
		cut.Truncate(2, 1)
		require.Equal(t, Unknown, Judge([]*Summary{cut}, true, 1, Span{0, 6}), "the record at 2 is gone")

		present.AddRead(Span{0, 3}, 0)
		present.AddRead(Span{3, 8}, 1)
		require.Equal(t, Empty, Judge([]*Summary{present}, true, 0, Span{0, 8}))
	}
}

func sample() *Image {
	a, b := New(key, 7), New(key, 2)
	a.BatchEpoch, a.LogStart, a.Read = 6, 300, []Span{{100, 5000}, {6000, 1 << 40}}
	a.Buckets[0].Runs, a.Buckets[2] = []Run{{120, 290, 12}, {4000, 4000, 0}}, Bucket{From: 4500, Runs: []Run{{6001, 1<<40 - 1, 70000}}}
	b.Committed, b.AbortedEnd, b.AbortsBelow = true, 77, 90
	return &Image{Sequence: 300, Summaries: []*Summary{a, b}}
}

func TestImage(t *testing.T) {
	im := sample()
	next, _ := im.With([]*Summary{im.Summaries[0].Clone(), New(key, 6)}, all)
	require.Same(t, im, next, "no updates, and a deposed leader's")
	im.Summaries[1].Partition++
	next, _ = im.With([]*Summary{New(key, 8)}, func(log fetch.Log, _ fetch.Rule) bool { return log == key.Log })
	require.True(t, next.Follows(im))
	require.Equal(t, []*Summary{New(key, 8)}, next.Summaries)
	im.Summaries[1].Partition--
	require.Equal(t, sample(), im)
}

func TestImageIsBounded(t *testing.T) {
	im, dropped, wide := new(Image), 0, key
	wide.Rule.Factor = 10_000
	for ; dropped == 0; wide.Partition++ {
		im, dropped = im.With([]*Summary{New(wide, 0)}, all)
		require.NotNil(t, im.Of(wide), "summaries without updates go first")
	}
	require.LessOrEqual(t, len(Append(nil, im)), MaxBytes)
}

func TestGoldenImage(t *testing.T) {
	text, err := os.ReadFile("../../../testdata/views/summaries.hex")
	require.NoError(t, err)
	b := Append(nil, sample())
	require.Equal(t, strings.TrimSpace(string(text)), hex.EncodeToString(b))
	im, err := Decode(b)
	require.NoError(t, err)
	require.Equal(t, sample(), im)
	require.Zero(t, testing.AllocsPerRun(1, func() { _ = im.Size() }))
	require.Len(t, b, im.Size())
	for n := range b {
		_, err := Decode(b[:n])
		require.Error(t, err)
	}
}

func FuzzDecode(f *testing.F) {
	f.Add(Append(nil, sample()))
	f.Fuzz(func(t *testing.T, b []byte) {
		im, err := Decode(b)
		if err != nil {
			return
		}
		again, err := Decode(Append(nil, im))
		require.NoError(t, err)
		require.Equal(t, im, again)
	})
}
