package oracle

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// log is evidence of one partition whose records have the keys, "-" for none, and of lines that each say
//
//	MEMBER LEASE OFFSET BEGIN END
//
// where an END of x means that the handler did not come to it.
func log(t *testing.T, keys string, lines ...string) *Evidence {
	t.Helper()
	e := &Evidence{Keys: map[int32][]*string{0: nil}, Killed: map[string]int64{}}
	for k := range strings.FieldsSeq(keys) {
		if k == "-" {
			e.Keys[0] = append(e.Keys[0], nil)
		} else {
			e.Keys[0] = append(e.Keys[0], &k)
		}
	}
	for _, line := range lines {
		h := HandlerCall{Worker: "w", Done: true}
		end := ""
		_, err := fmt.Sscan(line, &h.Member, &h.Lease, &h.Offset, &h.Begun, &end)
		require.NoError(t, err, line)
		if h.Ended = h.Begun; end == "x" {
			h.Done = false
		} else {
			_, err = fmt.Sscan(end, &h.Ended)
			require.NoError(t, err, line)
		}
		if int(h.Offset) < len(e.Keys[0]) {
			h.Key = e.Keys[0][h.Offset]
		}
		e.HandlerCalls = append(e.HandlerCalls, h)
	}
	return e
}

func TestJudgeOfWhatIsRight(t *testing.T) {
	t.Run("in order, keys side by side", func(t *testing.T) {
		v := log(t, "a b a b", "A 1 0 0 10", "B 2 1 5 8", "A 1 2 10 20", "B 2 3 8 30").Judge()
		require.NoError(t, v.Err())
		assert.Equal(t, []int{4, 4}, []int{v.Handled, v.Processed})
		assert.Equal(t, "none", v.Causes())
	})
	t.Run("records without a key have no order", func(t *testing.T) {
		require.NoError(t, log(t, "- - -", "A 1 2 0 10", "B 2 0 5 8", "A 1 1 6 20").Judge().Err())
	})
	t.Run("a crash rewinds a key", func(t *testing.T) {
		e := log(t, "a a a", "A 1 0 0 10", "A 1 1 10 20", "A 1 2 20 x", "B 5 1 50 60", "B 5 2 60 70")
		e.Killed["A"] = 25
		v := e.Judge()
		require.NoError(t, v.Err())
		assert.Equal(t, map[Cause]int{ByKill: 1}, v.Duplicates)
	})
	t.Run("a plain consumer repeats", func(t *testing.T) {
		v := log(t, "a a", "P 0 0 1 0", "P 0 1 2 1", "B 5 1 50 60").Judge()
		require.NoError(t, v.Err())
		assert.Equal(t, map[Cause]int{ByPlain: 1}, v.Duplicates)
	})
	t.Run("members fence themselves while the coordinator is away", func(t *testing.T) {
		e := log(t, "a", "A 1 0 0 10", "B 5 0 50 60")
		e.Away = []Span{{20, 40}}
		require.NoError(t, e.Judge().Err())
	})
	t.Run("a client drops what it was given at its close", func(t *testing.T) {
		e := log(t, "a a a", "K 0 0 1 0", "B 5 2 50 60")
		e.Closed = []string{"K"}
		require.NoError(t, e.Judge().Err())
	})
}

func TestJudgeOfWhatIsWrong(t *testing.T) {
	type counts struct {
		Order, Overlap, Stale, Foreign, Lost int
		Duplicates                           map[Cause]int
	}
	for _, c := range []struct {
		name  string
		keys  string
		lines []string
		edit  func(*Evidence)
		want  counts
		word  string
	}{
		{
			"the next begins before the last has ended", "a a",
			[]string{"A 1 0 0 10", "B 2 1 8 20"},
			nil,
			counts{Order: 1, Overlap: 1},
			"before offset 0 of its key was handled",
		},
		{
			"two are swapped", "a a",
			[]string{"A 1 1 0 10", "A 1 0 10 20"},
			nil,
			counts{Order: 1},
			"before offset 0 of its key was handled",
		},
		{
			"one is skipped", "a b a a",
			[]string{"A 1 0 0 10", "A 1 1 0 10", "A 1 3 20 30"},
			nil,
			counts{Order: 1, Lost: 1},
			"offset 2 of its key was never handled",
		},
		{
			"the first was begun and not ended", "a a",
			[]string{"A 1 0 0 x", "B 2 1 20 30"},
			func(e *Evidence) { e.Killed["A"] = 5 },
			counts{Order: 1, Lost: 1},
			"was never handled",
		},
		{
			"one is lost at the end", "a a",
			[]string{"A 1 0 0 10"},
			nil,
			counts{Lost: 1},
			"offset 1, key a was never handled",
		},
		{
			"one without a key is lost", "- a",
			[]string{"A 1 1 0 10"},
			nil,
			counts{Lost: 1},
			"offset 0, key (none) was never handled",
		},
		{
			"one record in two handlers", "a",
			[]string{"A 1 0 0 10", "B 2 0 5 15"},
			func(e *Evidence) { e.Killed["A"] = 100 },
			counts{Overlap: 1},
			"before the end of",
		},
		{
			"one record without a key in two handlers", "-",
			[]string{"A 1 0 0 10", "B 2 0 5 15"},
			func(e *Evidence) { e.Killed["A"] = 100 },
			counts{Overlap: 1},
			"before the end of",
		},
		{
			"another handler runs on behind a short one", "a b a a",
			[]string{"A 1 0 0 10", "A 1 1 0 10", "A 1 0 20 90", "B 1 2 30 40", "B 1 3 50 60"},
			func(e *Evidence) { e.Killed["A"] = 100 },
			counts{Overlap: 2},
			"before the end of",
		},
		{
			"a plain consumer in the middle of a handler", "a a",
			[]string{"A 1 0 0 10", "A 1 1 20 50", "P 0 0 36 30"},
			func(e *Evidence) { e.Killed["A"] = 60 },
			counts{Overlap: 1},
			"before the end of",
		},
		{
			"an old lease", "a a a",
			[]string{"A 3 0 0 10", "B 7 1 10 20", "A 3 2 20 30"},
			nil,
			counts{Stale: 1},
			"under lease 3, after lease 7",
		},
		{
			"again for no reason", "a a",
			[]string{"A 1 0 0 10", "A 1 1 10 20", "B 2 1 30 40"},
			nil,
			counts{Duplicates: map[Cause]int{Unexplained: 1}},
			": unexplained",
		},
		{
			"again by a plain consumer, after a range was given back", "a",
			[]string{"A 1 0 0 10", "P 0 0 31 30"},
			nil,
			counts{Duplicates: map[Cause]int{Unexplained: 1}},
			": unexplained",
		},
		{
			"again, though only another one was killed", "a",
			[]string{"A 1 0 0 10", "B 2 0 30 40", "C 3 0 50 60"},
			func(e *Evidence) { e.Killed["A"] = 20 },
			counts{Duplicates: map[Cause]int{Unexplained: 1, ByKill: 1}},
			": unexplained",
		},
		{
			"again long after the coordinator was away", "a",
			[]string{"A 1 0 30e9 31e9", "B 2 0 50e9 51e9"},
			func(e *Evidence) { e.Away = []Span{{1e9, 6e9}} },
			counts{Duplicates: map[Cause]int{Unexplained: 1}},
			": unexplained",
		},
		{
			"beyond the end of the topic", "a",
			[]string{"A 1 0 0 10", "A 1 1 10 20"},
			nil,
			counts{Foreign: 1},
			"not in the topic",
		},
		{
			"another key", "a b",
			[]string{"A 1 0 0 10", "A 1 1 10 20"},
			func(e *Evidence) { e.HandlerCalls[1].Key = e.Keys[0][0] },
			counts{Foreign: 1, Lost: 1},
			"whose key is b",
		},
		{
			"a partition that is not there", "a",
			[]string{"A 1 0 0 10", "A 1 0 10 20"},
			func(e *Evidence) { e.HandlerCalls[1].Partition = 7 },
			counts{Foreign: 1},
			"not in the topic",
		},
		{
			"a client drops two", "a a a a",
			[]string{"K 0 0 1 0", "B 5 3 50 60"},
			func(e *Evidence) { e.Closed = []string{"K"} },
			counts{Order: 1, Lost: 1},
			"offset 2 of its key was never handled",
		},
		{
			"a client that does not drop loses one", "a a a",
			[]string{"P 0 0 1 0", "B 5 2 50 60"},
			func(e *Evidence) { e.Closed = []string{"B"} },
			counts{Order: 1, Lost: 1},
			"offset 1 of its key was never handled",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			for i := range c.lines {
				c.lines[i] = strings.ReplaceAll(c.lines[i], "e9", "000000000")
			}
			e := log(t, c.keys, c.lines...)
			if c.edit != nil {
				c.edit(e)
			}
			v := e.Judge()
			require.Error(t, v.Err())
			assert.Contains(t, v.Err().Error(), c.word)
			got := counts{v.Count(Gap), v.Count(Overlap), v.Count(Stale), v.Count(Foreign), len(v.Lost), v.Duplicates}
			if c.want.Duplicates == nil {
				c.want.Duplicates = got.Duplicates
				assert.Zero(t, got.Duplicates[Unexplained])
			}
			assert.Equal(t, c.want, got)
		})
	}
}

// playedWell is evidence of a run that went well: workers that get keys, lose them to others, and are killed.
func playedWell(seed uint64) *Evidence {
	rng := rand.New(rand.NewPCG(seed, 1))
	e := &Evidence{Keys: map[int32][]*string{}, Killed: map[string]int64{}}
	names, owners, leases := []string{"a", "b", "c", "d"}, map[string]int{}, map[string]uint64{}
	at, free, done, lease, generation := map[string]int64{}, map[int]int64{}, map[string]int{}, uint64(1), 0
	offsets := map[string][]int64{}
	for o := range int64(60) {
		k := names[rng.IntN(len(names))]
		e.Keys[0] = append(e.Keys[0], &k)
		offsets[k] = append(offsets[k], o)
	}
	for _, k := range names {
		leases[k], owners[k] = 1, rng.IntN(3)
	}
	committed := map[string]int{}
	for range 200 {
		k := names[rng.IntN(len(names))]
		switch i := rng.IntN(10); {
		case i == 0: // A move: everything was committed.
			committed[k] = done[k]
			lease++
			owners[k], leases[k] = rng.IntN(3), lease
		case i == 1 && generation < 4: // A crash of all workers; new ones take over.
			for w := range 3 {
				e.Killed[fmt.Sprint(generation, "-", w)] = slices.Max([]int64{free[0], free[1], free[2]})
			}
			generation++
			lease++
			for _, k := range names {
				done[k], leases[k] = committed[k], lease
				at[k] = max(at[k], free[0], free[1], free[2])
			}
		case done[k] < len(offsets[k]):
			w := owners[k]
			begin := max(at[k], free[w]) + rng.Int64N(5)
			end := begin + 1 + rng.Int64N(20)
			e.HandlerCalls = append(e.HandlerCalls, HandlerCall{
				Member: fmt.Sprint(generation, "-", w), Worker: "w", Lease: leases[k], Offset: offsets[k][done[k]], Key: &k,
				Begun: begin, Ended: end, Done: true,
			})
			at[k], free[w] = end, end
			done[k]++
		}
	}
	for _, k := range names {
		for ; done[k] < len(offsets[k]); done[k]++ {
			e.HandlerCalls = append(e.HandlerCalls, HandlerCall{
				Member: fmt.Sprint(generation, "-", owners[k]), Worker: "w", Lease: leases[k], Offset: offsets[k][done[k]], Key: &k,
				Begun: at[k], Ended: at[k] + 5, Done: true,
			})
			at[k] += 5
		}
	}
	return e
}

// TestJudgeFindsWhatIsPlanted plants one fault in runs that went well.
func TestJudgeFindsWhatIsPlanted(t *testing.T) {
	once := func(e *Evidence) []int { // handler calls of records that were handled once only
		n := map[int64]int{}
		for _, h := range e.HandlerCalls {
			n[h.Offset]++
		}
		var out []int
		for i, h := range e.HandlerCalls {
			if n[h.Offset] == 1 {
				out = append(out, i)
			}
		}
		return out
	}
	plants := map[string]func(e *Evidence, rng *rand.Rand) bool{
		"a record is not handled": func(e *Evidence, rng *rand.Rand) bool {
			o := once(e)
			i := o[rng.IntN(len(o))]
			e.HandlerCalls = slices.Delete(e.HandlerCalls, i, i+1)
			return true
		},
		"a handler does not come to its end": func(e *Evidence, rng *rand.Rand) bool {
			o := once(e)
			e.HandlerCalls[o[rng.IntN(len(o))]].Done = false
			return true
		},
		"two records of a key change places": func(e *Evidence, _ *rand.Rand) bool {
			for _, i := range once(e) {
				for _, k := range once(e) {
					a, b := &e.HandlerCalls[i], &e.HandlerCalls[k]
					if *a.Key == *b.Key && a.Offset < b.Offset {
						a.Offset, b.Offset = b.Offset, a.Offset
						return true
					}
				}
			}
			return false
		},
		"a handler runs into the next one of the key": func(e *Evidence, rng *rand.Rand) bool {
			i := rng.IntN(len(e.HandlerCalls))
			for k := range e.HandlerCalls {
				if a, b := &e.HandlerCalls[i], &e.HandlerCalls[k]; *a.Key == *b.Key && b.Begun >= a.Ended {
					a.Ended = b.Begun + 1
					return true
				}
			}
			return false
		},
		"a record is handled again": func(e *Evidence, _ *rand.Rand) bool {
			h := e.HandlerCalls[len(e.HandlerCalls)-1] // of one that was not killed
			h.Member, h.Begun, h.Ended = "x", h.Ended+1, h.Ended+2
			e.HandlerCalls = append(e.HandlerCalls, h)
			return true
		},
		"an old lease": func(e *Evidence, _ *rand.Rand) bool {
			h := e.HandlerCalls[len(e.HandlerCalls)-1]
			for i := range e.HandlerCalls {
				if o := &e.HandlerCalls[i]; *o.Key == *h.Key && o.Lease < h.Lease {
					e.HandlerCalls[len(e.HandlerCalls)-1].Lease = o.Lease
					return true
				}
			}
			return false
		},
	}
	for seed := range uint64(300) {
		require.NoError(t, playedWell(seed).Judge().Err(), "seed %d", seed)
	}
	for name, plant := range plants {
		t.Run(name, func(t *testing.T) {
			planted := 0
			for seed := range uint64(300) {
				e := playedWell(seed)
				if plant(e, rand.New(rand.NewPCG(seed, 2))) {
					planted++
					require.Error(t, e.Judge().Err(), "seed %d", seed)
				}
			}
			assert.Greater(t, planted, 100)
		})
	}
}
