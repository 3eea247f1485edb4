package kafka

import (
	"context"
	"net"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"

	"github.com/coordinatord/coordinatord/test/bubble"
	"github.com/coordinatord/coordinatord/test/leak"
)

func TestMain(m *testing.M) { leak.VerifyTestMain(m) }

// testPorts gives ports to the broker ids 0-31.
var testPorts = Ports{Host: "gateway.test", First: 19193, Last: 19224}

// cluster is a fake Kafka on an in-memory network, for use within a bubble.
type cluster struct {
	*kfake.Cluster
	network *bubble.Network
}

func newCluster(t *testing.T, opts ...kfake.Opt) cluster {
	t.Helper()
	n := new(bubble.Network)
	listen := func(network, addr string) (net.Listener, error) { return n.Listen(t.Context(), network, addr) }
	c, err := kfake.NewCluster(append(opts, kfake.ListenFn(listen))...)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return cluster{c, n}
}

func (c cluster) config() DirectoryConfig {
	return DirectoryConfig{Seeds: c.ListenAddrs(), Ports: testPorts, Security: Security{}.WithDial(c.network.DialContext)}
}

func (c cluster) client(t *testing.T, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(c.ListenAddrs()...), kgo.Dialer(c.network.DialContext))...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}

// noKafka is a configuration whose only seed refuses connections.
func noKafka() DirectoryConfig {
	return DirectoryConfig{Seeds: []string{"127.0.0.1:1"}, Ports: testPorts, Security: Security{}.WithDial(new(bubble.Network).DialContext)}
}

// newDirectory starts a directory for a cluster and waits until its first refresh has ended.
func newDirectory(t *testing.T, c cluster, edit func(*DirectoryConfig)) *Directory {
	t.Helper()
	cfg := c.config()
	if edit != nil {
		edit(&cfg)
	}
	d, err := NewDirectory(cfg, zaptest.NewLogger(t))
	require.NoError(t, err)
	d.Start(t.Context())
	t.Cleanup(d.Close)
	_, err = d.Cluster(testContext(t))
	require.NoError(t, err)
	synctest.Wait()
	return d
}

// idleDirectory is a directory that is never started.
func idleDirectory(t testing.TB, ports Ports) *Directory {
	t.Helper()
	d, err := NewDirectory(DirectoryConfig{Seeds: []string{"127.0.0.1:1"}, Ports: ports, Security: noKafka().Security}, zap.NewNop())
	require.NoError(t, err)
	t.Cleanup(d.Close)
	return d
}

// testContext bounds the waits of a test in virtual time.
func testContext(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), bubble.Timeout)
	t.Cleanup(cancel)
	return ctx
}

// refreshUntil requests refreshes until ok holds.
func refreshUntil(t *testing.T, d *Directory, ok func() bool) {
	t.Helper()
	bubble.Await(t, "a refresh with the expected result", func() bool {
		if ok() {
			return true
		}
		d.RefreshSoon()
		return false
	})
}

func TestDirectoryFollowsBrokers(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, kfake.NumBrokers(3), kfake.ClusterID("abc"))
		d := newDirectory(t, c, func(cfg *DirectoryConfig) { cfg.Seeds = cfg.Seeds[:1] })
		require.Equal(t, "abc", d.Table().ClusterID())
		require.Equal(t, []int32{0, 1, 2}, d.Table().IDs())

		// A broker comes, with a gap in the ids.
		id, port, err := c.AddNode(7, 0)
		require.NoError(t, err)
		refreshUntil(t, d, func() bool { return len(d.Table().IDs()) == 4 })
		addr, ok := d.Table().Upstream(id)
		require.True(t, ok)
		require.Equal(t, strconv.Itoa(port), portOf(t, addr))
		host, advertised, ok := d.Table().Advertised(7)
		require.True(t, ok)
		require.Equal(t, "gateway.test", host)
		require.Equal(t, testPorts.First+7, advertised)

		// It goes: no longer named, its last address kept for the connections of its port.
		require.NoError(t, c.RemoveNode(7))
		refreshUntil(t, d, func() bool { return len(d.Table().IDs()) == 3 })
		was, ok := d.Table().Upstream(7)
		require.True(t, ok)
		require.Equal(t, addr, was)

		// It comes back elsewhere: the id is what counts.
		_, moved, err := c.AddNode(7, 0)
		require.NoError(t, err)
		refreshUntil(t, d, func() bool { return len(d.Table().IDs()) == 4 })
		addr, err = d.Wait(testContext(t), 7)
		require.NoError(t, err)
		require.Equal(t, strconv.Itoa(moved), portOf(t, addr))
	})
}

func portOf(t *testing.T, addr string) string {
	t.Helper()
	_, port, err := net.SplitHostPort(addr)
	require.NoError(t, err)
	return port
}

func TestDirectoryConfigRefused(t *testing.T) {
	good := DirectoryConfig{Seeds: []string{"a:1"}, Ports: testPorts}
	for text, edit := range map[string]func(*DirectoryConfig){
		"no address of a Kafka broker is given":                                                                     func(c *DirectoryConfig) { c.Seeds = nil },
		`the Kafka broker address "a" is not host:port`:                                                             func(c *DirectoryConfig) { c.Seeds = []string{"a"} },
		`the Kafka broker address "a:70000" is not host:port`:                                                       func(c *DirectoryConfig) { c.Seeds = []string{"a:1", "a:70000"} },
		`the Kafka broker address ":1" is not host:port`:                                                            func(c *DirectoryConfig) { c.Seeds = []string{":1"} },
		"the advertised host is empty":                                                                              func(c *DirectoryConfig) { c.Ports.Host = "" },
		"the refresh interval and the hold time must not be negative":                                               func(c *DirectoryConfig) { c.Refresh = -1 },
		"the security protocol SASL_SSL needs a SASL mechanism: PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER": func(c *DirectoryConfig) { c.Security.Protocol = "SASL_SSL" },
	} {
		cfg := good
		edit(&cfg)
		_, err := NewDirectory(cfg, zap.NewNop())
		require.EqualError(t, err, text)
	}
}

// TestDirectoryOutlivesKafka stops the whole cluster: what was known stays in use.
func TestDirectoryOutlivesKafka(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, kfake.NumBrokers(2))
		d := newDirectory(t, c, func(c *DirectoryConfig) { c.Refresh = 10 * time.Millisecond })
		before := d.Table()
		c.Close()
		refreshUntil(t, d, func() bool { return d.Err() != nil })
		require.Equal(t, before.IDs(), d.Table().IDs())
		addr, err := d.Wait(testContext(t), 1)
		require.NoError(t, err)
		was, _ := before.Upstream(1)
		require.Equal(t, was, addr)
		_, ok := d.Table().Coordinator("g")
		require.True(t, ok)
	})
}

func TestDirectoryWait(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, kfake.NumBrokers(1))
		d := newDirectory(t, c, func(c *DirectoryConfig) { c.Hold = 10 * time.Second })

		_, err := d.Wait(testContext(t), 99)
		require.ErrorIs(t, err, ErrNoPort)

		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		_, err = d.Wait(ctx, 3)
		require.ErrorIs(t, err, ErrUnknownBroker)

		// One that comes while somebody waits.
		type answer struct {
			addr string
			err  error
		}
		responses := make(chan answer, 1)
		go func() {
			addr, err := d.Wait(t.Context(), 3)
			responses <- answer{addr, err}
		}()
		synctest.Wait()
		require.Empty(t, responses)
		_, port, err := c.AddNode(3, 0)
		require.NoError(t, err)
		d.RefreshSoon()
		got := <-responses
		require.NoError(t, got.err)
		require.Equal(t, strconv.Itoa(port), portOf(t, got.addr))

		// Close ends the waiting.
		go func() {
			addr, err := d.Wait(t.Context(), 4)
			responses <- answer{addr, err}
		}()
		synctest.Wait()
		require.Empty(t, responses)
		d.Close()
		require.ErrorIs(t, (<-responses).err, ErrUnknownBroker)
	})
}

func TestDirectoryHoldEnds(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		cfg := noKafka()
		cfg.Hold = 20 * time.Millisecond
		d, err := NewDirectory(cfg, zap.NewNop())
		require.NoError(t, err)
		d.Start(t.Context())
		defer d.Close()
		_, err = d.Wait(t.Context(), 1)
		require.ErrorIs(t, err, ErrUnknownBroker)
	})
}

func TestDirectoryRefusesAnotherCluster(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		one, two := newCluster(t, kfake.NumBrokers(1), kfake.ClusterID("one")), newCluster(t, kfake.NumBrokers(1), kfake.ClusterID("two"))
		d := newDirectory(t, one, nil)
		kept := d.Snapshot()

		other, err := NewDirectory(two.config(), zap.NewNop())
		require.NoError(t, err)
		defer other.Close()
		require.NoError(t, other.Restore(kept))
		other.Start(t.Context())
		_, err = other.Cluster(testContext(t))
		mismatch := (*ClusterMismatchError)(nil)
		require.ErrorAs(t, err, &mismatch)
		require.EqualError(t, mismatch, `the brokers belong to the Kafka cluster "two", but the daemon's state belongs to "one"`)
		require.Equal(t, "one", other.Table().ClusterID())
	})
}

// TestDirectoryHalfDeadSeed has a seed that accepts and never answers beside one that works.
func TestDirectoryHalfDeadSeed(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, kfake.NumBrokers(1))
		dead, err := c.network.Listen(t.Context(), "tcp", "127.0.0.1:0")
		require.NoError(t, err)
		defer dead.Close()
		d := newDirectory(t, c, func(cfg *DirectoryConfig) { cfg.Seeds = []string{dead.Addr().String(), cfg.Seeds[0]} })
		require.Equal(t, []int32{0}, d.Table().IDs())
	})
}

func TestDirectoryIgnoresAnswersWithoutBrokers(t *testing.T) {
	d := idleDirectory(t, testPorts)
	for _, resp := range []*kmsg.MetadataResponse{
		{},
		{Brokers: []kmsg.MetadataResponseBroker{{NodeID: 1, Port: 1}}},
		{Brokers: []kmsg.MetadataResponseBroker{{NodeID: 1, Host: "h"}, {NodeID: 2, Host: "h", Port: 70000}}},
	} {
		_, err := d.apply(resp)
		require.Error(t, err)
		require.Empty(t, d.Table().IDs())
	}
}

func TestClusterSaysWhatWentWrong(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		d, err := NewDirectory(noKafka(), zap.NewNop())
		require.NoError(t, err)
		d.Start(t.Context())
		defer d.Close()
		refreshUntil(t, d, func() bool { return d.Err() != nil })
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		_, err = d.Cluster(ctx)
		require.ErrorContains(t, err, "no response from Kafka")
		require.ErrorContains(t, err, "connection refused")
	})
}

// TestDirectoryMovedBroker follows a broker that moved as soon as a dial of its old address failed.
func TestDirectoryMovedBroker(t *testing.T) {
	bubble.Run(t, func(t *testing.T) {
		c := newCluster(t, kfake.NumBrokers(2))
		d := newDirectory(t, c, nil)
		old, ok := d.Table().Upstream(1)
		require.True(t, ok)
		require.NoError(t, c.RemoveNode(1))
		_, port, err := c.AddNode(1, 0)
		require.NoError(t, err)
		d.Failed(old)
		bubble.Advance(DefaultHold) // far less than the regular interval
		addr, err := d.Wait(testContext(t), 1)
		require.NoError(t, err)
		require.Equal(t, strconv.Itoa(port), portOf(t, addr))
		require.NotEqual(t, old, addr)
	})
}
