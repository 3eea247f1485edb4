package balance

import (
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
			Now: now, MaxOwners: 32, Members: []Member{{Worker: 1, CommittedAt: now}, {Worker: 2, CommittedAt: now}},
			Columns: []Column{{Logs: []*Log{&l}, Pieces: pieces, Splittable: true}},
		}), now)
	}
}
