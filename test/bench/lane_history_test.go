package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
)

// work lets a member handle n new records without a pause.
func (h *history) work(member int, from time.Duration, n int) {
	for range n {
		key := keyName(len(h.records))
		end := from + h.members[member].cost
		h.note(call{member: member, record: h.send(key, 0), key: key, begin: from, end: end})
		from = end
	}
}

func TestTheIdealCountsEachMemberFromItsStartAtItsOwnRate(t *testing.T) {
	const s = time.Second
	h := history{members: []startedMember{{0, s}, {10 * s, 2 * s}, {14 * s, s}, {100 * s, s}}}
	h.work(0, 0, 21)
	h.work(1, 20*s, 10)
	// In 10 s the first three could have handled 10, 5 and 6 records. The fourth starts too late.
	require.Equal(t, drainTimes{records: 21, took: 30, ideal: 10, busiest: 20}, h.drainAfter(10*s))
}

func TestARelapseDelaysTheRecovery(t *testing.T) {
	var h history
	for step, delay := range []time.Duration{lateAfter, 1, lateAfter, 1, 1} {
		sent := time.Duration(step) * lateAfter
		h.note(call{record: h.send("k", sent), end: sent + delay})
	}
	require.Equal(t, 3*lateAfter, h.recovery(0, 5*lateAfter, 1))
	h.send("never handled", 5*lateAfter)
	require.Equal(t, 6*lateAfter, h.recovery(0, 6*lateAfter, 1))
}

func TestTheOracleSeesLossAndDisorderAcrossLanes(t *testing.T) {
	var h history
	first, second := h.send("k", 0), h.send("k", 0)
	h.send("lost", 0)
	h.note(call{member: 0, partition: 100, record: second, key: "k", begin: 1, end: 2})
	h.note(call{member: 1, partition: 101, record: first, key: "k", begin: 3, end: 4})
	v := h.judge()
	require.Equal(t, 1, v.Count(oracle.Gap))
	require.Len(t, v.Lost, 1)
}
