package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// TestPaceOfTwoWorkers: one has twice the records of the other, which begins later.
func TestPaceOfTwoWorkers(t *testing.T) {
	y := newTally(9)
	did := func(worker string, from time.Duration) {
		y.add(handling{worker: worker, offset: int64(len(y.all)), key: worker, begin: from * time.Second, end: (from + 1) * time.Second})
	}
	for i := range time.Duration(6) {
		did("a", i)
	}
	for i := range time.Duration(3) {
		did("b", 2+i)
	}
	<-y.done
	p := y.pace(2, 900)
	require.InDelta(t, 9.0/6, p.overall, 1e-9)
	require.InDelta(t, 6.0/3, p.together, 1e-9, "from 2 s to 5 s")
	require.InDelta(t, 6.0/9, p.heaviest, 1e-9)
	require.InDelta(t, 100, p.read, 1e-9)
	require.Zero(t, p.again+p.outOfOrder)
	require.Zero(t, y.pace(3, 0).together, "the third one had nothing")
	y.add(y.all[8])
	require.Equal(t, 1, y.pace(2, 0).again)
}

func TestOutOfOrder(t *testing.T) {
	first, second := handling{key: "k", offset: 1, begin: 10, end: 20}, handling{key: "k", offset: 5, begin: 20, end: 30}
	require.Zero(t, outOfOrder([]handling{second, first}))
	require.Zero(t, outOfOrder([]handling{first, second, {key: "other", offset: 3, begin: 15, end: 25}}))
	early := second
	early.begin = 19
	require.Equal(t, 1, outOfOrder([]handling{first, early}), "the earlier one still runs")
	late := first
	late.begin, late.end = 31, 40
	require.Equal(t, 1, outOfOrder([]handling{late, second}), "the later one had begun")
}

func TestMembersSayWhatTheyHandled(t *testing.T) {
	h := handling{worker: "w1", offset: 7, key: "key with spaces", begin: 8, end: 9}
	line := h.line()
	got, err := readHandling(line[:len(line)-1])
	require.NoError(t, err)
	require.Equal(t, h, got)
	for _, bad := range []string{"", "w1 7 8 9", "w1 7 8 x k"} {
		_, err := readHandling(bad)
		require.Error(t, err, bad)
	}
}

func TestMemberFlagsAreReadAsTheyWereWritten(t *testing.T) {
	f := memberFlags{addr: "localhost:1", group: "g", topic: "t", workers: "a,b", session: time.Second, cost: time.Millisecond}
	args := f.args()
	require.Equal(t, memberCommand, args[0])
	var got memberFlags
	require.NoError(t, got.set().Parse(args[1:]))
	require.Equal(t, f, got)
}

func TestReadGoBench(t *testing.T) {
	cases, err := readGoBench("cpu: x\n" +
		"BenchmarkKeyRange/1000x10000,_32_owners/a_join-2         \t       5\t   3889859 ns/op\t 3517737 B/op\t   12171 allocs/op\n" +
		"BenchmarkKeyRange/1000x10000,_32_owners/a_join-2         \t       5\t   4000000 ns/op\n" +
		"BenchmarkSharedJoin/1000_workers_1_partitions   \t  211\t   1553722.5 ns/op\nPASS\n")
	require.NoError(t, err)
	require.Equal(t, []goCase{{"a join", spread{3.889859, 4}}, {"1000 workers 1 partitions", spread{1.5537225}}}, cases)
	_, err = readGoBench("PASS\n")
	require.Error(t, err)
}
