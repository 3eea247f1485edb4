package balance

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
)

func TestGrowingBatchesAreNoRate(t *testing.T) {
	var b Balancer
	var l Log
	low, high := lane.Halves(keyrange.Whole())
	batches, next := []int64{16, 8, 8, 8, 8, 32, 8, 128, 1024, 4096, 4096}, [2]int64{}
	for i := range batches[1:] {
		now := time.Duration(i+1) * 3 * time.Second
		next[0] += 2 * batches[i]
		next[1] += 2 * batches[i+1] // its responses grow one poll sooner
		l.Note(now, 100_000, min(next[0], next[1]))
		pieces := []Piece{
			{Range: low, Owner: 1, Next: next[:1], Delay: now, ManyKeys: true},
			{Range: high, Owner: 2, Next: next[1:], Delay: now, ManyKeys: true},
		}
		require.Nil(t, b.Step(&Input{
			Now: now, MaxOwners: 32, Members: []Member{{Worker: 1, CommittedAt: now, Overhead: 3 * time.Second}, {Worker: 2, CommittedAt: now, Overhead: 3 * time.Second}},
			Columns: []Column{{Logs: []*Log{&l}, Pieces: pieces, Splittable: true}},
		}), now)
	}
}

// Members that have joined one after another hold different numbers of lanes, so the records of some wait for several batches.
func TestMembersThatPayForEachLaneAreNotBehind(t *testing.T) {
	for _, rate := range []float64{1, 10, 32, 200} {
		for seed := range 8 {
			t.Run(fmt.Sprint(rate, "/", seed), func(t *testing.T) {
				m := newModel(seed, 1, habit{batchTime: 3 * time.Second, byLane: true})
				m.overhead = m.batchTime
				m.produce(0, rate, inTurn(seed, 64))
				m.add(2, 0)
				for range 2 + seed%4 {
					m.run(time.Duration(4+seed) * time.Second)
					m.add(1, 0)
				}
				m.run(time.Minute)
				m.write(0, 40_000, inTurn(seed, 64))
				m.run(time.Minute)
				require.Zero(t, m.divisions)
			})
		}
	}
}

func TestSingleRecordsOfSecondsGiveNoRateBeforeTheOverheadIsReported(t *testing.T) {
	pays := func(busy window) bool {
		return (&division{holders: []*holder{{member: &member{busy: busy}, pending: 100_000}}}).paysForBatches()
	}
	require.True(t, pays(window{1, 3 * time.Second}))
	require.False(t, pays(window{100, 3 * time.Second}))
	require.False(t, pays(window{5, maxWindow}), "by now it would have been reported")
}
