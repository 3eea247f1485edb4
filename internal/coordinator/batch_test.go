package coordinator

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

func TestEachCommandOfALongBatchIsAppliedOnceAndInOrder(t *testing.T) {
	for _, size := range []int{replyEvery - 1, replyEvery, replyEvery + 1, 3 * replyEvery} {
		subtest(t, fmt.Sprint(size), func(t *testing.T) {
			w := newWorld(t).lead()
			require.Zero(t, commitCode(t, w.commit("g", "", -1, 0))) // the topic has its record before the batch
			w.log.set(func() { w.log.manual = true })
			var replies []reply
			for offset := range int64(size) {
				replies = append(replies, w.commit("g", "", -1, offset))
			}
			synctest.Wait()
			w.log.deliver(size)
			for _, r := range replies {
				require.Zero(t, commitCode(t, r))
			}
			w.log.set(func() { w.log.manual = false })
			_, offset := fetched(t, w.fetch("g"))
			require.EqualValues(t, size-1, offset)
			index, _ := w.loop.Collect()
			require.Equal(t, w.log.index, index)
		})
	}
}
