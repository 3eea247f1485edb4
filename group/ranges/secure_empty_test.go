package ranges_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTheLanesOfAnEmptyPartitionGetNoPosition(t *testing.T) {
	w := newLookWorld(t, application{onlyProgress: true, seek: func(number int32, committed int64) int64 {
		if number > 0 {
			require.Negative(t, committed, "a client that resumes after it would skip the first record")
		}
		return committed
	}})
	w.rate = 0
	w.batchTime = time.Second // members then commit only after records
	w.grow(3, w.app)
	require.Equal(t, 3, w.working())
}
