package cuts

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
	"github.com/stretchr/testify/require"
)

func TestVerdict(t *testing.T) {
	key := "k"
	l := &load{keys: map[int32][]*string{1: {&key, &key, &key, &key}}, rounds: []round{{ends: [partitions]int64{0, 3, 0}}}}
	for _, c := range []struct {
		kind    string
		offsets []int
		fault   string
	}{
		{viewed, []int{0, 1, 1, 2, 3}, ""},
		{viewed, []int{0, 1}, "1 lost"},
		{viewed, []int{0, 2, 1}, "1 out of order"},
		{transactional, []int{0, 1, 1, 2}, "1 repeated"},
	} {
		var lines strings.Builder
		for _, o := range c.offsets {
			fmt.Fprintf(&lines, `{"event":"record","partition":%d,"offset":%d,"key":"k"}`+"\n", 1+partitions, o)
		}
		group := &client{Kind: c.kind}
		group.collect("m", strings.NewReader(lines.String()), io.Discard)
		if v := l.verdict(group, 0); c.fault == "" {
			require.NoError(t, v.Err())
			require.Equal(t, 1, v.Duplicates[oracle.ByPlain])
		} else {
			require.ErrorContains(t, v.Err(), c.fault)
		}
	}
}

func TestARoundIsPassedOnEveryPartition(t *testing.T) {
	c, now := &client{Kind: plain}, time.Now()
	rounds := []round{{written: now, ends: [partitions]int64{1, 1, 1}}, {written: now.Add(time.Second), ends: [partitions]int64{2, 2, 2}}}
	require.NoError(t, c.see(map[int32]int64{0: 2, 1: 2, 2: 1}, nil, rounds, now.Add(2*time.Second)))
	require.ErrorContains(t, c.see(map[int32]int64{0: 1}, map[int32]int64{0: 2}, rounds, now), "acknowledged commit is lost")
	require.NoError(t, c.see(map[int32]int64{0: 2, 1: 2, 2: 2}, nil, rounds, now.Add(21*time.Second)))

	res := &result{row: rows[0], last: 1}
	res.measure([]*client{c}, rounds)
	require.Equal(t, []time.Duration{20 * time.Second}, res.delays)
	require.Len(t, res.faults([]*client{c}, 15*time.Second), 1)
	require.Empty(t, res.faults([]*client{c}, 0))
	res.stuck = []*client{c}
	require.Len(t, res.faults([]*client{c}, 0), 1)
	require.Contains(t, table([]*result{res}, []*client{c}), "20.0*")
}

func TestAborterSeesWrongOffsets(t *testing.T) {
	a := &aborter{}
	require.NoError(t, a.see(map[int32]int64{0: -1}))
	require.NoError(t, a.see(map[int32]int64{0: 4}))
	require.ErrorContains(t, a.see(map[int32]int64{0: 5}), "aborted offset")
	require.ErrorContains(t, a.see(map[int32]int64{0: 6, abortedPartition: 5}), "aborted offset")
	require.ErrorContains(t, a.see(map[int32]int64{0: 2}), "is lost")
}

func TestChooseRows(t *testing.T) {
	chosen, err := chooseRows("kafka", 3)
	require.NoError(t, err)
	require.Equal(t, []*row{rows[1], rows[3], rows[1]}, chosen)
	for pattern, cuts := range map[string]int{"(": 1, "nothing": 1, "kafka": -1} {
		_, err := chooseRows(pattern, cuts)
		require.Error(t, err)
	}
}

func TestTheMachinesNetworkIsLeftAlone(t *testing.T) {
	_, err := newNetwork(t.Context(), "test")
	require.ErrorContains(t, err, "no namespaces of its own")
}
