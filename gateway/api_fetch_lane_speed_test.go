package gateway_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestFastReadersOfLanesWaitForNoTimer(t *testing.T) {
	for _, lanesEach := range []int{1, 4} {
		inBubble(t, func(t *testing.T) {
			const readers, each = 8, 1000
			s, lanes := newHalvedStand(t, 1, 1)
			lanes.cut(s, "orders", 0, readers*lanesEach)
			var keys []string
			for i := range readers * lanesEach {
				keys = append(keys, lanes.key(int32(100+i)))
			}
			s.writeMany("orders", 0, each, keys...)
			began := time.Now()
			var wg sync.WaitGroup
			for reader := range readers {
				f := s.fetcher()
				wg.Go(func() {
					var all []at
					for i := range lanesEach {
						all = append(all, at{"orders", int32(100 + reader*lanesEach + i), 0})
					}
					for left := each * lanesEach; left > 0; {
						got := f.fetch(all...)
						for i := range all {
							for _, offset := range recordOffsets(t, got[fmt.Sprint("orders-", all[i].partition)]) {
								all[i].offset = offset + 1
								left--
							}
						}
					}
				})
			}
			wg.Wait()
			require.Zero(t, time.Since(began))
		})
	}
}
