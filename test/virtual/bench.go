// Package virtual is a benchmark in virtual time. It runs the whole daemon, a fake broker and consumers in one testing/synctest bubble, so
// minutes of work take a second, and the load of the machine does not change a figure.
//
// A test compares a [Trial] on lanes with a control on real partitions:
//
//	virtual.Run(t, func(b *virtual.Bench) {
//		lanes, control := b.Lanes(1), b.Control(16)
//		for _, trial := range []*virtual.Trial{lanes, control} {
//			trial.Write(24_000, virtual.EvenKeys(50_000))
//			trial.Add(16, virtual.Java(30*time.Millisecond))
//		}
//		ratio := lanes.Drain().Seconds() / control.Drain().Seconds()
//	})
//
// The control is a classic group of the same daemon without lanes, which the differential test compares with Kafka's.
// Goroutines that wake at the same instant run in any order, so figures vary a little between runs.
package virtual

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/coordinatord/coordinatord/internal/daemon"
	"github.com/coordinatord/coordinatord/test/bubble"
)

const (
	bootstrap   = "127.0.0.1:9192"
	httpAddress = "127.0.0.1:9191"
	// latency is that of a network within a zone, in each direction.
	latency = 250 * time.Microsecond
)

// Bench is a daemon with its defaults beside a fake broker. Call its methods, and those of its trials, on the test's goroutine.
type Bench struct {
	T *testing.T

	network network
	began   time.Time
	kafka   *kgo.Client // of the broker itself
	log     *zap.Logger
	trials  int
}

// Run calls story in a new bubble, once the daemon serves. Each of configure may change the daemon's settings.
// With VIRTUAL_LOG=info or debug in the environment, the daemon and the members log to standard error.
func Run(t *testing.T, story func(*Bench), configure ...func(*daemon.Config)) {
	t.Helper()
	bubble.Run(t, func(t *testing.T) {
		b := &Bench{T: t, network: network{&bubble.Network{Latency: latency}}, began: time.Now()}
		b.openLog()
		cfg := daemon.DefaultConfig()
		cfg.DataDir, cfg.KafkaBrokers, cfg.Network = t.TempDir(), b.startKafka(), b.network
		cfg.Listen, cfg.AdvertiseHost, cfg.HTTP, cfg.LaneGroups = bootstrap, "127.0.0.1", httpAddress, "lanes-.*"
		cfg.Migration.Mirror = daemon.MirrorNever
		for _, change := range configure {
			change(&cfg)
		}
		b.startDaemon(cfg)
		story(b)
	})
}

// SetLatency sets the time that bytes take in each direction, on the connections that are opened from now on.
func (b *Bench) SetLatency(d time.Duration) { b.network.Latency = d }

// Now returns the virtual time since the bench began. All times of this package are on that clock.
func (b *Bench) Now() time.Duration { return time.Since(b.began) }

// Get decodes the daemon's response to a request of its HTTP API, such as /v1/attention. A *string receives it as it is.
func (b *Bench) Get(path string, into any) {
	b.T.Helper()
	client := http.Client{Transport: &http.Transport{DialContext: b.network.DialContext, DisableKeepAlives: true}}
	resp, err := client.Get("http://" + httpAddress + path)
	require.NoError(b.T, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(b.T, err)
	require.Equal(b.T, http.StatusOK, resp.StatusCode, "%s", body)
	if text, ok := into.(*string); ok {
		*text = string(body)
		return
	}
	require.NoError(b.T, json.Unmarshal(body, into))
}

// Client returns a franz-go client of the daemon, which is closed at the end of the test.
func (b *Bench) Client(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(bootstrap), kgo.Dialer(b.network.DialContext)}, opts...)...)
	require.NoError(b.T, err)
	b.T.Cleanup(client.Close)
	return client
}

func (b *Bench) openLog() {
	b.log = zap.NewNop()
	name := os.Getenv("VIRTUAL_LOG")
	if name == "" {
		return
	}
	level, err := zapcore.ParseLevel(name)
	require.NoError(b.T, err)
	format := zap.NewDevelopmentEncoderConfig()
	format.EncodeTime = func(at time.Time, out zapcore.PrimitiveArrayEncoder) {
		out.AppendString(fmt.Sprintf("%.3f", at.Sub(b.began).Seconds()))
	}
	b.log = zap.New(zapcore.NewCore(zapcore.NewConsoleEncoder(format), zapcore.Lock(os.Stderr), level))
}

// startKafka starts a broker without an authorizer, and returns its address.
func (b *Bench) startKafka() []string {
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.Ports(9092), kfake.ListenFn(func(network, addr string) (net.Listener, error) {
		return b.network.Listen(b.T.Context(), network, addr)
	}))
	require.NoError(b.T, err)
	b.T.Cleanup(cluster.Close)
	cluster.ControlKey(int16(kmsg.DescribeACLs), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		resp := req.ResponseKind().(*kmsg.DescribeACLsResponse)
		resp.ErrorCode = kerr.SecurityDisabled.Code
		return resp, nil, true
	})
	const javaBatchBytes = 16 << 10
	b.kafka = b.Client(kgo.SeedBrokers(cluster.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(javaBatchBytes))
	return cluster.ListenAddrs()
}

func (b *Bench) startDaemon(cfg daemon.Config) {
	ctx, stop := context.WithCancel(context.Background())
	serving, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		err := daemon.Run(ctx, cfg, b.log, func(string) error {
			close(serving)
			return nil
		})
		if err != nil {
			b.T.Errorf("the daemon has failed: %v", err)
		}
	}()
	b.T.Cleanup(func() {
		stop()
		<-ended
	})
	select {
	case <-serving:
	case <-ended:
		b.T.FailNow()
	}
	// A daemon in service has long finished what it does after its start.
	time.Sleep(10 * time.Second)
}

// network gives accepted connections a TCP address, from which the gateway takes a client's host.
type network struct{ *bubble.Network }

func (n network) Listen(ctx context.Context, network, addr string) (net.Listener, error) {
	l, err := n.Network.Listen(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return tcpListener{l}, nil
}

type tcpListener struct{ net.Listener }

func (l tcpListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return tcpConn{c.(*bubble.Conn)}, nil
}

type tcpConn struct{ *bubble.Conn }

func (c tcpConn) RemoteAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(c.Conn.RemoteAddr().String()))
}
