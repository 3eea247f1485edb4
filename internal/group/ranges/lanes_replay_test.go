package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAnOldOffsetOfAMapSkipsNoReplay(t *testing.T) {
	w := mergedWorld(t)
	end, c := w.rest(), w.consumers[0]
	offsets := map[int32]int64{0: end, 100: end - 2, 101: end - 1}
	c.commitOffsets(offsets)
	offsets[0] = 5
	c.commitOffsets(offsets)
	c.app = &application{skips: skipsAll}
	w.add(1)
	w.silence(true)
	w.run(10 * time.Second)
	own := c.firstNumber()
	require.NotZero(t, own)
	for range 2 {
		c.commitOffsets(offsets)
		require.Less(t, w.committed(own), int64(10))
	}
	c.commitOffsets(map[int32]int64{own: 50})
	c.commitOffsets(offsets)
	require.Equal(t, offsets[own], w.committed(own), "the replay has got there")
}
