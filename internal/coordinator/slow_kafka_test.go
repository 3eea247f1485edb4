package coordinator

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/coordinator/resolver"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/test/bubble"
)

// slowKafka delays each request. measured is the response time that the daemon knows.
type slowKafka struct {
	resolver.Topics
	resolver.Offsets
	delay, measured time.Duration
}

func (k *slowKafka) install(c *Config) {
	k.Topics, k.Offsets = c.Topics, c.Offsets
	c.Topics, c.Offsets = k, k
}

func (k *slowKafka) Patience(base time.Duration) time.Duration { return base + 4*k.measured }

func (k *slowKafka) Refresh(ctx context.Context, names []string, ids []image.TopicID) error {
	if !await.Sleep(ctx, k.delay) {
		return ctx.Err()
	}
	return k.Topics.Refresh(ctx, names, ids)
}

func (k *slowKafka) List(ctx context.Context, asks []event.Ask) []event.ListedOffset {
	await.Sleep(ctx, k.delay)
	return k.Offsets.List(ctx, asks)
}

// Some clients give up after three refusals.
func TestOffsetFetchWaitsForASlowKafka(t *testing.T) {
	for _, c := range []struct {
		name            string
		delay, measured time.Duration
		want            int64
	}{
		{"suddenly slow", 1200 * time.Millisecond, 0, -1},
		{"known to be very slow", 6 * time.Second, 3 * time.Second, -1},
		{"silent", time.Hour, 0, 8},
	} {
		t.Run(c.name, func(t *testing.T) {
			bubble.Run(t, func(t *testing.T) {
				k := new(slowKafka)
				w := newWorld(t, k.install).lead()
				require.Zero(t, commitCode(t, w.send(commitRequest("g", "", -1, "orders", 0, 8), 8)))
				fetched(t, w.fetch("g"))
				w.topics.set(func() { w.topics.kafka["orders"] = Topic{Name: "orders", ID: image.TopicID{77}, Partitions: 3} })
				synctest.Wait()
				k.delay, k.measured = c.delay, c.measured
				code, offset := fetched(t, w.fetch("g"))
				require.Zero(t, code)
				require.Equal(t, c.want, offset, "the topic was recreated")
			})
		})
	}
}

func TestACommitWaitsForTheLogEndOfASlowKafka(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		k := &slowKafka{delay: 6 * time.Second, measured: 3 * time.Second}
		w := newWorld(t, k.install).lead()
		w.kafka.set(func() { w.kafka.ends = map[int32]int64{0: 10} })
		synctest.Wait()
		require.Equal(t, []int64{10}, w.ends(5))
		require.Zero(t, w.loop.resolver.ListOffsets([]event.Ask{{Topic: "orders", At: event.AskEarliest}})[0].Code)
	})
}

// The counter is the only sign that a commit has relied on a cached topic id (D2).
func TestALookupThatTimesOutBeforeACommitIsCounted(t *testing.T) {
	for _, measured := range []time.Duration{0, time.Second} {
		bubble.Run(t, func(t *testing.T) {
			k := new(slowKafka)
			w := newWorld(t, k.install).lead()
			require.Zero(t, commitCode(t, w.send(commitRequest("g", "", -1, "orders", 0, 8), 8)))
			w.topics.set(func() { w.topics.ages = map[string]time.Duration{"orders": time.Minute} })
			synctest.Wait()
			k.delay, k.measured = time.Second, measured
			require.Zero(t, commitCode(t, w.send(commitRequest("g", "", -1, "orders", 0, 9), 8)))
			require.Equal(t, 1, int(testutil.ToFloat64(w.loop.cfg.Metrics.topicsFailed)), "at a known response time of %v", measured)
		})
	}
}
