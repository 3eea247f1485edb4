package ranges_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// shrink restores the log to offset 5, under a leader epoch, and adds three records.
func (w *rangeWorld) shrink(epoch int32) {
	w.epochs["t-0"], w.epochEnd = epoch, 5
	w.logOf("t", 0)[1] = 8
}

// commitRewound commits with RESET.
func (c *client) commitRewound(offset int64, epoch int32) {
	entries := c.entries(0, offset, false, all)
	for i := range entries {
		entries[i].Reset, entries[i].Position.LeaderEpoch = true, epoch
	}
	c.mustCommit(0, entries)
}

func TestAWorkerThatRewindsByItselfIsNotRewoundAgain(t *testing.T) {
	for epoch := range int32(2) {
		for _, checkFirst := range []bool{false, true} {
			t.Run(fmt.Sprint("epoch ", epoch, ", check first ", checkFirst), func(t *testing.T) {
				config := rangeConfig()
				config.LogCheck = time.Second
				w, a, unaware := halvesAtTen(t, config)
				own, other := a.firstSlot(), unaware.firstSlot()
				_, lease := w.part(0).Owners.At(own)
				w.shrink(epoch)
				if checkFirst {
					w.pass(2 * time.Second)
				}
				a.commitRewound(8, epoch)
				w.pass(15 * time.Second)
				require.Equal(t, []int64{8, 5}, []int64{w.frontierAt(own), w.frontierAt(other)})
				_, kept := w.part(0).Owners.At(own)
				require.Equal(t, lease, kept)
			})
		}
	}
}

func TestAnEarlierResetExcusesNoWorkerFromATruncation(t *testing.T) {
	config := rangeConfig()
	config.LogCheck = time.Second
	w, a, _ := halvesAtTen(t, config)
	own := a.firstSlot()
	a.commitRewound(7, 0)
	w.pass(5 * time.Second)
	w.shrink(0)
	w.pass(15 * time.Second)
	require.EqualValues(t, 5, w.frontierAt(own))
}
