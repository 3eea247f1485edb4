package rate

import (
	"context"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

const groupRate = 600

// cluster is three daemons with their consumers, and a leader.
type cluster struct {
	t       *testing.T
	ctx     context.Context
	running sync.WaitGroup
	buckets [3]Bucket

	mu     sync.Mutex
	ledger Ledger
	cut    [3]bool
	lossy  *rand.Rand // loses requests and responses; nil: none is lost
	served []time.Time
}

func inCluster(t *testing.T, story func(*cluster)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		c := &cluster{t: t, ctx: ctx}
		defer c.running.Wait()
		defer cancel()
		for i := range c.buckets {
			c.running.Go(func() {
				time.Sleep(time.Duration(i) * 70 * time.Millisecond)
				for number := int64(0); ctx.Err() == nil; number++ {
					time.Sleep(Round)
					c.renew(i, number)
				}
			})
		}
		story(c)
	})
}

// renew runs one round of a daemon, and checks the sum of the shares.
func (c *cluster) renew(i int, number int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	lost := func() bool { return c.cut[i] || c.lossy != nil && c.lossy.IntN(4) == 0 }
	d := c.buckets[i].Demand(groupRate)
	if lost() {
		return
	}
	if share, ok := c.ledger.Grant(uint64(i), len(c.buckets), number, d, groupRate, time.Now()); ok && !lost() {
		c.buckets[i].Grant(share, time.Now())
	}
	out := 0.0
	for i := range c.buckets {
		b := &c.buckets[i]
		b.mu.Lock()
		b.advance(time.Now())
		out += b.share
		b.mu.Unlock()
	}
	if out > groupRate+1e-6 {
		c.t.Errorf("the shares add up to %v", out)
	}
}

func (c *cluster) change(f func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	f()
}

// consume starts consumers at a daemon, which take so long for a record, and stop after a time.
func (c *cluster) consume(daemon, n int, cost, during time.Duration) {
	for range n {
		c.running.Go(func() {
			ctx, cancel := context.WithTimeout(c.ctx, during)
			defer cancel()
			for b, r := &c.buckets[daemon], new(Reader); ctx.Err() == nil; {
				r.Arrived(time.Now())
				records := min(b.Most(r), int(time.Second/cost))
				if !b.Take(ctx, r, records, true) {
					return
				}
				for range records {
					c.change(func() { c.served = append(c.served, time.Now()) })
					time.Sleep(cost)
				}
			}
		})
	}
}

// rateOver waits, and returns the records a second that were handled meanwhile.
func (c *cluster) rateOver(d time.Duration) (rate float64) {
	c.change(func() { c.served = nil })
	time.Sleep(d)
	c.change(func() { rate = float64(len(c.served)) / d.Seconds() })
	return rate
}

func (c *cluster) requireFullRate(windows int) {
	c.t.Helper()
	for range windows {
		require.InEpsilon(c.t, groupRate, c.rateOver(10*time.Second), 0.05)
	}
}

func TestBusyDaemonsGetTheSharesOfOthers(t *testing.T) {
	inCluster(t, func(c *cluster) {
		time.Sleep(time.Minute) // nothing is saved up
		c.consume(0, 4, time.Millisecond, time.Hour)
		c.consume(1, 4, time.Millisecond, 20*time.Second)
		c.consume(2, 4, 40*time.Millisecond, 40*time.Second) // these can take only a sixth of the rate
		for range 6 {
			c.requireFullRate(1)
			c.change(func() { require.True(t, c.ledger.Use(time.Now()).Reached) })
		}
	})
}

func TestAGroupBelowItsRateIsNotSlowed(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.consume(0, 4, 10*time.Millisecond, time.Hour)
		c.consume(1, 1, 20*time.Millisecond, time.Hour)
		time.Sleep(20 * time.Second)
		require.InEpsilon(t, 450, c.rateOver(10*time.Second), 0.03)
		c.change(func() {
			use := c.ledger.Use(time.Now())
			require.False(t, use.Reached)
			require.InEpsilon(t, 450, use.Served, 0.1)
		})
	})
}

func TestTheRateOutlastsElectionsAndALostDaemon(t *testing.T) {
	inCluster(t, func(c *cluster) {
		for i := range c.buckets {
			c.consume(i, 4, time.Millisecond, time.Hour)
		}
		time.Sleep(time.Second)
		c.change(func() { c.cut, c.ledger = [3]bool{true, true, true}, Ledger{} })
		require.InEpsilon(t, groupRate, c.rateOver(3*time.Second), 0.05, "without a leader")
		c.change(func() { c.cut = [3]bool{true, false, false} })
		require.Less(t, c.rateOver(2*Lease), 1.02*groupRate)
		c.requireFullRate(1)
		c.change(func() { c.cut[0] = false })
		c.requireFullRate(2)
	})
}

// The sum is checked in each round.
func TestTheSharesNeverExceedTheRate(t *testing.T) {
	inCluster(t, func(c *cluster) {
		random := rand.New(rand.NewPCG(1, 2))
		c.change(func() { c.lossy = rand.New(rand.NewPCG(3, 4)) })
		for range 150 {
			c.consume(random.IntN(3), 1+random.IntN(3), 2*time.Millisecond, time.Duration(random.IntN(5000))*time.Millisecond)
			c.change(func() {
				c.cut[random.IntN(3)] = random.IntN(4) == 0
				if random.IntN(8) == 0 {
					c.ledger = Ledger{}
				}
			})
			time.Sleep(time.Duration(random.IntN(4000)) * time.Millisecond)
		}
	})
}

func TestAnOvertakenDemandFreesNoShare(t *testing.T) {
	var l Ledger
	now, hungry := time.Now(), Demand{Wants: groupRate, Readers: 1}
	l.Grant(2, 2, 1, Demand{}, groupRate, now)
	share, _ := l.Grant(1, 2, 7, hungry, groupRate, now)
	require.InDelta(t, groupRate, share.Share, 1e-6)
	_, ok := l.Grant(1, 2, 6, Demand{}, groupRate, now)
	require.False(t, ok)
	share, _ = l.Grant(2, 2, 2, hungry, groupRate, now)
	require.InDelta(t, 0, share.Share, 1e-6)
}
