package differential

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

func TestConcurrentPlaysShareAScrape(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var scrapes atomic.Int64
		s := sampler{read: func() int64 { return scrapes.Add(1) }}
		var plays sync.WaitGroup
		for range 300 {
			plays.Go(func() { assert.EqualValues(t, 1, s.since(time.Now())) })
		}
		plays.Wait()
		time.Sleep(time.Millisecond)
		assert.EqualValues(t, 2, s.since(time.Now()), "a later play needs a new scrape")
	})
}
