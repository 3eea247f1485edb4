package quota

import (
	"context"
	"math/rand/v2"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

const defaultName = "<default>"

// entry describes a quota; an empty name is absent.
func entry(user, clientID string, rate float64) kmsg.DescribeClientQuotasResponseEntry {
	e := kmsg.DescribeClientQuotasResponseEntry{Values: []kmsg.DescribeClientQuotasResponseEntryValue{{Key: "consumer_byte_rate", Value: rate}}}
	for kind, name := range map[string]string{"user": user, "client-id": clientID} {
		switch name {
		case "":
		case defaultName:
			e.Entity = append(e.Entity, kmsg.DescribeClientQuotasResponseEntryEntity{Type: kind})
		default:
			e.Entity = append(e.Entity, kmsg.DescribeClientQuotasResponseEntryEntity{Type: kind, Name: &name})
		}
	}
	return e
}

func TestPrecedenceAndSharing(t *testing.T) {
	both, user, id := Client{1, "alice", "app"}, Client{1, "alice", ""}, Client{1, "", "app"}
	producer := entry("alice", "app", 99)
	producer.Values[0].Key = "producer_byte_rate"
	entries := []kmsg.DescribeClientQuotasResponseEntry{
		entry("alice", "app", 1), entry("alice", defaultName, 2), entry("alice", "", 3),
		entry(defaultName, "app", 4), entry(defaultName, defaultName, 5), entry(defaultName, "", 6),
		entry("", "app", 7), entry("", defaultName, 8),
		entry("bob", "app", 99), entry("bob", "", 99), entry("", "other", 99), producer,
	}
	for i, want := range []Client{both, both, user, both, both, user, id, id} {
		rate, group := limitsOf(&kmsg.DescribeClientQuotasResponse{Entries: entries[i:]}).lookup(both)
		require.Equal(t, i+1, int(rate))
		require.Equal(t, want, group, "level %d", i+1)
	}
	rate, _ := limitsOf(&kmsg.DescribeClientQuotasResponse{Entries: entries[8:]}).lookup(both)
	require.Zero(t, rate)
	rate, group := limitsOf(&kmsg.DescribeClientQuotasResponse{Entries: entries[5:]}).lookup(id)
	require.Equal(t, 6, int(rate))
	require.Equal(t, id, group, "users that are not known do not share one quota")
}

// TestRateIsKeptAndReached: a client that always has a backlog, and repeats its fetch after each throttle time.
func TestRateIsKeptAndReached(t *testing.T) {
	const rate, seconds = 1000, 2000
	rng := rand.New(rand.NewPCG(1, 2))
	for _, size := range []int{10, 999, 3000, 10_000, 50_000} {
		var m meter
		sent := 0
		for now := time.Duration(0); now < seconds*time.Second; now += time.Duration(1 + rng.Int64N(int64(5*time.Millisecond))) {
			if wait := m.wait(rate, size, now); wait > 0 {
				require.LessOrEqual(t, wait, MaxThrottle)
				now += wait
				require.True(t, wait == MaxThrottle || m.wait(rate, size, now+time.Microsecond) == 0, "one throttle time is enough")
				continue
			}
			m.record(rate, size, now)
			sent += size
			require.LessOrEqual(t, float64(sent), rate*now.Seconds()+float64(max(size, rate*samples)), "size %d", size)
		}
		require.Greater(t, sent, rate*seconds*8/10, "size %d", size)
	}
}

// broker answers DescribeClientQuotas.
type broker struct {
	mu       sync.Mutex
	resp     *kmsg.DescribeClientQuotasResponse // nil: it hangs
	requests int
}

func (b *broker) set(code int16, entries ...kmsg.DescribeClientQuotasResponseEntry) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.resp = &kmsg.DescribeClientQuotasResponse{ErrorCode: code, Entries: entries}
}

func (b *broker) Request(ctx context.Context, _ kmsg.Request) (kmsg.Response, error) {
	b.mu.Lock()
	resp := b.resp
	b.requests++
	b.mu.Unlock()
	if resp == nil {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	return resp, nil
}

func TestQuotasAreRefreshed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.WarnLevel)
		b, c := new(broker), Client{User: "alice", ID: "app"}
		e := New(b, zap.New(core))
		defer e.Close()
		rateAfter := func(d time.Duration) int {
			time.Sleep(d)
			e.Lookup(c)
			synctest.Wait()
			return int(e.Lookup(c).rate)
		}
		b.set(0, entry("", "app", 1))
		require.Equal(t, 1, int(e.Lookup(c).rate), "the first fetch waits for the quotas")
		b.set(0, entry("", "app", 2))
		require.Equal(t, 1, rateAfter(Refresh-1))
		require.Equal(t, 2, rateAfter(1))
		b.set(kerr.ClusterAuthorizationFailed.Code)
		for range 2 * deniedRefresh / Refresh {
			require.Equal(t, 2, rateAfter(Refresh))
		}
		require.Equal(t, 4, b.requests)
		require.Equal(t, 1, logs.FilterMessageSnippet("DESCRIBE_CONFIGS on the cluster").Len())
		b.set(0)
		require.Zero(t, rateAfter(deniedRefresh))
		require.Equal(t, 1, logs.Len())
	})
}

func TestAHangingBrokerDelaysFetchesOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		e, start := New(new(broker), zap.NewNop()), time.Now()
		defer e.Close()
		for range 3 {
			require.Zero(t, e.Lookup(Client{}))
		}
		require.Equal(t, firstWait, time.Since(start))
	})
}

func TestMetersAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := new(broker)
		b.set(0, entry("", defaultName, 1000))
		e := New(b, zap.NewNop())
		defer e.Close()
		for i := range maxMeters + 20 {
			e.Admit(e.Lookup(Client{ID: strconv.Itoa(i)}), 1000, 0)
		}
		require.Len(t, e.meters, maxMeters+1)
		require.EqualValues(t, 10, e.Stats().Throttled, "the last twenty share ten seconds of one quota")
		time.Sleep(MaxThrottle)
		require.Zero(t, e.Admit(e.Lookup(Client{ID: "app"}), 1, 0))
		require.Len(t, e.meters, 1)
	})
}
