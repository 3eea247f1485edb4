package krframe

import (
	"encoding/binary"
	"fmt"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/keyrange"
)

func single(i int) keyrange.Range { return keyrange.Range{Lo: uint32(i), Hi: uint32(i)} }

func manySteps(n int) []keyrange.Step {
	s := make([]keyrange.Step, n)
	for i := range s {
		s[i] = keyrange.Step{Lo: uint32(i), Position: keyrange.Position{Offset: int64(i), LeaderEpoch: keyrange.NoLeaderEpoch}}
	}
	return s
}

// TestWhatIsAtTheBoundsIsRead: the most of everything is read, and one more is refused although all of it is there.
func TestWhatIsAtTheBoundsIsRead(t *testing.T) {
	cases := map[string]struct {
		c    codec
		most int
		make func(n int) any
	}{
		"workers": {codecOf(KindSubscription), MaxWorkers, func(n int) any {
			f := &Subscription{Held: []HeldTopic{}}
			for i := range n {
				f.Workers = append(f.Workers, keyrange.DeclaredWorker{ID: fmt.Sprint(i), Weight: 1})
			}
			return f
		}},
		"held ranges": {codecOf(KindSubscription), MaxRanges, func(n int) any {
			p := HeldPartition{}
			for i := range n {
				p.Ranges = append(p.Ranges, HeldRange{Range: single(i), Lease: 1})
			}
			return &Subscription{Workers: []keyrange.DeclaredWorker{{ID: "w", Weight: 1}}, Held: []HeldTopic{{Topic: "t", Partitions: []HeldPartition{p}}}}
		}},
		"assigned workers": {codecOf(KindAssignment), MaxWorkers, func(n int) any {
			f := &Assignment{MaxSteps: 1, Topics: []AssignedTopic{}}
			for i := range n {
				f.Workers = append(f.Workers, fmt.Sprint(i))
			}
			return f
		}},
		"assigned ranges": {codecOf(KindAssignment), MaxRanges, func(n int) any {
			p := AssignedPartition{}
			for i := range n {
				p.Ranges = append(p.Ranges, AssignedRange{Range: single(i), Lease: 1, Until: -1, Steps: []keyrange.Step{{Lo: uint32(i)}}})
			}
			return &Assignment{MaxSteps: 1, Workers: []string{"w"}, Topics: []AssignedTopic{{Topic: "t", Partitions: []AssignedPartition{p}}}}
		}},
		"steps": {codecOf(KindAssignment), MaxSteps, func(n int) any {
			g := AssignedRange{Range: keyrange.Whole(), Lease: 1, Until: -1, Steps: manySteps(n)}
			p := AssignedPartition{Ranges: []AssignedRange{g}}
			return &Assignment{MaxSteps: 1, Workers: []string{"w"}, Topics: []AssignedTopic{{Topic: "t", Partitions: []AssignedPartition{p}}}}
		}},
		"committed ranges": {codecOf(KindCommit), MaxRanges, func(n int) any {
			f := &Commit{}
			for i := range n {
				f.Ranges = append(f.Ranges, keyrange.CommitRange{Range: single(i), Lease: 1})
			}
			return f
		}},
		"refused ranges": {codecOf(KindCommitResult), MaxRanges, func(n int) any {
			f := &CommitResult{}
			for i := range n {
				f.Refused = append(f.Refused, RefusedRange{Index: uint16(i), Code: 27})
			}
			return f
		}},
		"steps of a partition": {codecOf(KindProgress), MaxSteps, func(n int) any {
			return &Progress{Steps: manySteps(n), Workers: []WorkerProgress{}, Ranges: []OwnedRange{}}
		}},
		"owners": {codecOf(KindProgress), MaxRanges, func(n int) any {
			f := &Progress{Steps: manySteps(1)}
			for i := range n {
				f.Workers = append(f.Workers, WorkerProgress{ID: fmt.Sprint(i)})
				f.Ranges = append(f.Ranges, OwnedRange{Range: single(i), Worker: uint16(i), Lease: 1})
			}
			return f
		}},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			want := c.make(c.most)
			b := c.c.append(nil, want)
			got, err := c.c.parse(b)
			require.NoError(t, err)
			require.Equal(t, want, got)
			require.Panics(t, func() { c.c.append(nil, c.make(c.most+1)) })
			_, err = c.c.parse(oneMore(t, b, c.most))
			require.ErrorIs(t, err, ErrFrame)
			require.ErrorContains(t, err, fmt.Sprintf("at most %d may be", c.most))
		})
	}
}

// oneMore adds one to the first number in b that counts most of something. There are bytes for one more after it.
func oneMore(t *testing.T, b []byte, most int) []byte {
	t.Helper()
	for i := headerSize; i+2 <= len(b); i++ {
		if int(binary.BigEndian.Uint16(b[i:])) == most {
			binary.BigEndian.PutUint16(b[i:], uint16(most+1))
			return append(b, make([]byte, 64)...)
		}
	}
	t.Fatal("no such number")
	return nil
}

// TestLengthsAreNotTrusted: a short frame that announces much makes the parser allocate no more than its own size allows.
func TestLengthsAreNotTrusted(t *testing.T) {
	for _, v := range vectors(t, "invalid.json") {
		b, c := v.bytes(t), codecOf(v.Kind)
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		_, err := c.parse(b)
		runtime.ReadMemStats(&after)
		require.Error(t, err)
		require.LessOrEqual(t, after.TotalAlloc-before.TotalAlloc, uint64(8192+32*len(b)), v.Name)
	}
}
