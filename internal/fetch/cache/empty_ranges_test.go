package cache

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func (s *emptyRanges) addSpan(from, to int64) { s.add(emptyRange{from, position{offset: to}}) }

func (s *emptyRanges) skipFrom(offset int64) int64 { return s.skip(position{offset: offset}).offset }

func TestEmptyRanges(t *testing.T) {
	var s emptyRanges
	s.addSpan(10, 20)
	s.addSpan(30, 40)
	s.addSpan(20, 25)
	for from, to := range map[int64]int64{9: 9, 10: 25, 24: 25, 25: 25, 30: 40} {
		require.Equal(t, to, s.skipFrom(from))
	}
	s.addSpan(25, 30)
	s.addSpan(50, 50)
	require.Equal(t, []emptyRange{{10, position{offset: 40}}}, s.list)
}

// TestTheEmptyRangeOfASilentReaderStays, whatever other readers have found after it.
func TestTheEmptyRangeOfASilentReaderStays(t *testing.T) {
	var s emptyRanges
	s.addSpan(0, 10)
	for i := range int64(10 * maxEmptyRanges) {
		s.addSpan(100+10*i, 105+10*i)
		require.Equal(t, int64(10), s.skipFrom(0))
	}
}

// TestEmptyRangesSkipNoRecord compares with a plain set of offsets. Forgetting is no fault; skipping a record is.
func TestEmptyRangesSkipNoRecord(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	for range 200 {
		var s emptyRanges
		empty := make([]bool, 400)
		for range 60 {
			from := random.Int64N(380)
			to := from + random.Int64N(20)
			s.addSpan(from, to)
			for i := from; i < to; i++ {
				empty[i] = true
			}
			require.LessOrEqual(t, len(s.list), maxEmptyRanges)
			offset := random.Int64N(400)
			require.NotContains(t, empty[offset:s.skipFrom(offset)], false)
		}
	}
}
