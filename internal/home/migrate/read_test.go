package migrate

import (
	"context"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

const roundTrip = 100 * time.Millisecond

// distant delivers each write one round trip later, in order.
type distant struct {
	net.Conn
	last chan struct{} // closed once the last write is delivered
}

func (c *distant) Write(b []byte) (int, error) {
	before, done := c.last, make(chan struct{})
	c.last, b = done, slices.Clone(b)
	time.AfterFunc(roundTrip, func() {
		if before != nil {
			<-before
		}
		c.Conn.Write(b)
		close(done)
	})
	return len(b), nil
}

// The lookup of the topics is the third round trip of a look, or runs beside it.
func TestRoundTripsOfARead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		defer time.Sleep(time.Minute) // for writes and timers in flight
		var network kfake.VirtualNetwork
		cluster, err := kfake.NewCluster(kfake.Ports(9092), kfake.ListenFn(network.Listen), kfake.SeedTopics(1, "t"))
		require.NoError(t, err)
		defer cluster.Close()
		connect := func(opts ...kgo.Opt) Client {
			client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.Dialer(network.DialContext)}, opts...)...)
			require.NoError(t, err)
			return Client{client}
		}
		for group, opts := range map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.ServerSideBalancer()}} {
			member := connect(append(opts, kgo.ConsumerGroup(group), kgo.ConsumeTopics("t"))...)
			defer member.Close()
			require.NoError(t, member.ProduceSync(t.Context(), &kgo.Record{Topic: "t"}).FirstErr())
			require.NoError(t, member.CommitRecords(t.Context(), member.PollRecords(t.Context(), 1).Records()...))
		}
		far := connect(kgo.Dialer(func(ctx context.Context, kind, addr string) (net.Conn, error) {
			conn, err := network.DialContext(ctx, kind, addr)
			return &distant{Conn: conn}, err
		}))
		defer far.Close()
		for range 3 {
			far.Read(t.Context(), "opens the connections")
		}
		lookUp := func(context.Context, []string) error { time.Sleep(roundTrip); return nil }
		for group, most := range map[string]int{"new": 2, "classic": 2, "consumer": 3} {
			began := time.Now()
			g := reading{Client: far, queues: new(queues), lookUp: lookUp}.read(t.Context(), []string{group})[group]
			require.NoError(t, g.Err)
			require.Equal(t, group != "new", g.HasMembers && len(g.Offsets) == 1, group)
			require.LessOrEqual(t, int(time.Since(began)/roundTrip), most, group)
		}

		// Groups that start together share their requests.
		var describes atomic.Int32
		cluster.ControlKey(int16(kmsg.DescribeGroups), func(kmsg.Request) (kmsg.Response, error, bool) {
			describes.Add(1)
			return nil, nil, false
		})
		shared := reading{Client: far, queues: new(queues)}
		var readers sync.WaitGroup
		for i := range 500 {
			name := []string{"classic", strconv.Itoa(i)}[i%2]
			readers.Go(func() {
				g := shared.read(t.Context(), []string{name})[name]
				if assert.NoError(t, g.Err) {
					assert.Equal(t, name == "classic", g.HasMembers)
				}
			})
		}
		readers.Wait()
		require.LessOrEqual(t, int(describes.Load()), 3*batchesInFlight)

		old := connect(kgo.MaxVersions(kversion.V2_8_0())) // one group in each request
		defer old.Close()
		groups := old.Read(t.Context(), "a", "classic", "consumer")
		for name, g := range groups {
			require.NoError(t, g.Err)
			require.Equal(t, name != "a", g.HasMembers && g.Offsets[Partition{"t", 0}].At == 1, name)
		}
	})
}
