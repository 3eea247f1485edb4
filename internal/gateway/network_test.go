package gateway

import (
	"context"
	"fmt"
	"net"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/test/bubble"
	"github.com/coordinatord/coordinatord/test/realkafka"
)

// The helpers of this file use the in-memory network of a test that runs InBubble, and loopback TCP otherwise. TCP is for tests of
// peeking, splicing, resets and memory use; those must hold however late a goroutine runs.

type network struct {
	listen func(ctx context.Context, network, addr string) (net.Listener, error)
	dial   kafka.DialFunc
	ports  int32 // the next free one; 0: they are reserved from the operating system
}

var networks sync.Map // by testing.TB

func networkOf(t testing.TB) *network {
	if n, ok := networks.Load(t); ok {
		return n.(*network)
	}
	return &network{listen: new(net.ListenConfig).Listen, dial: new(net.Dialer).DialContext}
}

// InBubble runs a test in virtual time, with a network of its own. The test cannot call t.Run or t.Parallel, and a loop that waits for
// time to pass must sleep.
func InBubble(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	bubble.Run(t, func(t *testing.T) {
		var n bubble.Network
		networks.Store(t, &network{listen: n.Listen, dial: n.DialContext, ports: 9000})
		t.Cleanup(func() { networks.Delete(t) })
		test(t)
	})
}

// OnTCP reports whether a test runs in real time.
func OnTCP(t testing.TB) bool { return networkOf(t).ports == 0 }

// FreePorts reserves n consecutive ports of the loopback address until the test ends.
func FreePorts(t testing.TB, n int) int32 {
	t.Helper()
	if nw := networkOf(t); !OnTCP(t) {
		nw.ports += int32(n)
		return nw.ports - int32(n)
	}
	p, err := realkafka.ReservePorts(n)
	require.NoError(t, err)
	t.Cleanup(p.Release)
	return int32(p.Numbers[0])
}

// FreeAddr returns an address at which nothing listens.
func FreeAddr(t testing.TB) string { return fmt.Sprintf("127.0.0.1:%d", FreePorts(t, 1)) }

// Listen listens until the test ends.
func Listen(t testing.TB, addr string) net.Listener {
	t.Helper()
	ln, err := networkOf(t).listen(t.Context(), "tcp", addr)
	require.NoError(t, err)
	t.Cleanup(func() { ln.Close() })
	return ln
}

// Dial opens a connection that is closed when the test ends.
func Dial(t testing.TB, addr string) (net.Conn, error) {
	nc, err := networkOf(t).dial(t.Context(), "tcp", addr)
	if err == nil {
		t.Cleanup(func() { nc.Close() })
	}
	return nc, err
}

// On returns the settings with the test's network.
func (s Security) On(t testing.TB) Security {
	return Security(kafka.Security(s).WithDial(networkOf(t).dial))
}

// NewCluster starts a fake Kafka that runs until the test ends.
func NewCluster(t testing.TB, opts ...kfake.Opt) *kfake.Cluster {
	t.Helper()
	listen := networkOf(t).listen
	c, err := kfake.NewCluster(append(opts, kfake.ListenFn(func(network, addr string) (net.Listener, error) {
		return listen(context.Background(), network, addr)
	}))...)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

// NewClient returns a franz-go client that is closed when the test ends.
func NewClient(t testing.TB, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	cl, err := kgo.NewClient(append([]kgo.Opt{kgo.Dialer(networkOf(t).dial)}, opts...)...)
	require.NoError(t, err)
	t.Cleanup(cl.Close)
	return cl
}

// OpenDirectory returns a directory that is not started, and is closed when the test ends.
func OpenDirectory(t testing.TB, cfg DirectoryConfig, log *zap.Logger) *Directory {
	t.Helper()
	cfg.Security = cfg.Security.On(t)
	d, err := NewDirectory(cfg, log)
	require.NoError(t, err)
	t.Cleanup(d.Close)
	return d
}

// OpenServer returns a server that is not started. Its remaining connections are closed when the test ends.
func OpenServer(t testing.TB, cfg Config, d *Directory, open Opener, log *zap.Logger) *Server {
	t.Helper()
	s, err := NewServer(cfg, d, open, log)
	require.NoError(t, err)
	if !OnTCP(t) {
		s.listen = networkOf(t).listen
	}
	t.Cleanup(func() { _ = s.Shutdown(t.Context()) }) // the context has ended by then
	return s
}
