package peer

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/coordinatord/coordinatord/test/bubble"
	"github.com/coordinatord/coordinatord/test/leak"
)

func TestMain(m *testing.M) { leak.VerifyTestMain(m) }

// network is that of the running test. The tests of this package are not parallel.
var network Network

// inBubble runs a test in virtual time, on a network of its own.
func inBubble(t *testing.T, f func(t *testing.T)) {
	t.Helper()
	network = new(bubble.Network)
	defer func() { network = nil }()
	bubble.Run(t, f)
}

type testPort struct {
	*Port
	logs *observer.ObservedLogs
}

// port opens a port of node id that echoes admin connections.
func port(t *testing.T, id uint64, change func(*Config)) testPort {
	t.Helper()
	core, logs := observer.New(zapcore.WarnLevel)
	cfg := Config{NodeID: id, Listen: "127.0.0.1:0", Logger: zap.New(core), Network: network}
	if change != nil {
		change(&cfg)
	}
	p, err := Listen(context.Background(), cfg)
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, p.Close()) })
	p.Handle(Admin, func(c *Conn) {
		defer c.Close()
		_, _ = io.Copy(c, c)
	})
	return testPort{p, logs}
}

// awaitLog waits for the one line that says why a connection was refused.
func (p testPort) awaitLog(t *testing.T, words ...string) {
	t.Helper()
	synctest.Wait()
	entries := p.logs.TakeAll()
	require.Len(t, entries, 1, "one line")
	text := entries[0].Message
	for _, f := range entries[0].Context {
		if err, ok := f.Interface.(error); ok {
			text += " " + err.Error()
		}
	}
	for _, w := range words {
		require.Contains(t, text, w)
	}
	require.NotContains(t, text, "\n")
}

// TestHandshakeAndEcho is the test on real sockets.
func TestHandshakeAndEcho(t *testing.T) {
	a, b := port(t, 1, nil), port(t, 2, func(c *Config) { c.ClusterID = func() string { return "kafka" } })
	c, err := a.Dial(t.Context(), Admin, b.Addr().String(), 2)
	require.NoError(t, err)
	defer c.Close()
	require.Equal(t, uint64(2), c.PeerID())
	require.Equal(t, "kafka", c.ClusterID())
	_, err = c.Write([]byte("hello"))
	require.NoError(t, err)
	buf := make([]byte, 5)
	_, err = io.ReadFull(c, buf)
	require.NoError(t, err)
	require.Equal(t, "hello", string(buf))

	anyone, err := a.Dial(t.Context(), Admin, b.Addr().String(), 0)
	require.NoError(t, err)
	require.Equal(t, uint64(2), anyone.PeerID())
	require.NoError(t, anyone.Close())

	operator := Dialer{}
	o, err := operator.Dial(t.Context(), Admin, b.Addr().String(), 0)
	require.NoError(t, err)
	require.NoError(t, o.Close())
	require.Zero(t, b.logs.Len())
}

// TestHandshakeRefuses: both sides get one sentence, and the connection is closed.
func TestHandshakeRefuses(t *testing.T) {
	name := func(s string) func(*Config) {
		return func(c *Config) { c.ClusterID = func() string { return s } }
	}
	for title, c := range map[string]struct {
		from, to uint64
		kind     Kind
		mine     string
		status   Status
		says     string
	}{
		"another node was meant":  {1, 3, Admin, "", StatusNode, "looks for node 3, and this is node 2"},
		"one id":                  {2, 2, Admin, "", StatusDuplicateID, "two daemons are node 2"},
		"another Kafka":           {1, 2, Admin, "other", StatusCluster, `beside Kafka cluster "other", and node 2 is beside "kafka"`},
		"not ready":               {1, 2, Relay, "", StatusNotReady, "not ready for relay connections"},
		"unknown kind":            {1, 2, 9, "", StatusKind, "does not know connections of kind 9"},
		"an operator is no relay": {0, 2, Relay, "", StatusNode, "a daemon has a node id of at least 1"},
	} {
		t.Run(title, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				p := port(t, 2, name("kafka"))
				d := Dialer{Network: network, NodeID: c.from, ClusterID: c.mine}
				_, err := d.Dial(t.Context(), c.kind, p.Addr().String(), c.to)
				refused, ok := errors.AsType[*RefusedError](err)
				require.True(t, ok, "%v", err)
				require.Equal(t, c.status, refused.Status)
				require.Equal(t, uint64(2), refused.Node)
				require.Contains(t, err.Error(), c.says)
				require.Equal(t, c.status == StatusNotReady, refused.Temporary())
				p.awaitLog(t, c.says)
			})
		})
	}
}

// answering is a listener that answers every connection with the same bytes.
func answering(t *testing.T, b []byte) string {
	t.Helper()
	l, err := network.Listen(t.Context(), "tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = c.Write(b)
			_ = c.(*bubble.Conn).CloseWrite()
			_, _ = io.Copy(io.Discard, c)
			_ = c.Close()
		}
	}()
	return l.Addr().String()
}

// TestDialRefuses: what answers is judged by the dialling side too.
func TestDialRefuses(t *testing.T) {
	for title, c := range map[string]struct {
		answer []byte
		says   string
	}{
		"another node":  {(&welcome{version: 1, node: 3}).bytes(), "node 3 answers at"},
		"another Kafka": {(&welcome{version: 1, node: 2, cluster: "other"}).bytes(), `beside Kafka cluster "other"`},
		"newer":         {(&welcome{version: 9, node: 2}).bytes(), "chose version 9"},
		"nothing":       {nil, "closed the connection"},
		"half":          {(&welcome{version: 1, node: 2, cluster: "kafka"}).bytes()[:12], "closed the connection"},
		"HTTP":          {[]byte("HTTP/1.1 400 Bad Request\r\n\r\n"), "does not answer as a daemon's --raft-listen"},
		"TLS alert":     {[]byte{0x15, 3, 3, 0, 2, 2, 70}, "wants TLS"},
		"long sentence": {append([]byte("CDPR\x01\x02\x00\x00\x00\x00\x00\x00\x00\x02\x00\xff\xff"), make([]byte, 70_000)...), "65535 bytes"},
	} {
		t.Run(title, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				d := Dialer{Network: network, NodeID: 1, ClusterID: "kafka"}
				_, err := d.Dial(t.Context(), Admin, answering(t, c.answer), 2)
				require.ErrorContains(t, err, c.says)
				require.NotContains(t, err.Error(), "\n")
			})
		})
	}
}

// TestStrangers: whatever connects gets nothing but the end of its connection, and the log one line.
func TestStrangers(t *testing.T) {
	for title, c := range map[string]struct {
		says  string
		words string
	}{
		"a Kafka client":  {"\x00\x00\x00\x2b\x00\x12\x00\x04\x00\x00\x00\x01\x00\x05java!", "looks like a Kafka client"},
		"an HTTP client":  {"GET / HTTP/1.0\r\n\r\n", "looks like an HTTP client"},
		"a TLS client":    {"\x16\x03\x01\x02\x00\x01\x00", "wants TLS"},
		"the old magic":   {"\xcd\x01\x00\x00", "begins with cd010000"},
		"an older daemon": {string((&hello{low: 0, high: 0, kind: Admin, from: 1}).bytes()), "speaks versions 0 to 0"},
		"a newer daemon":  {string((&hello{low: 8, high: 9, kind: Admin, from: 1}).bytes()), "speaks versions 8 to 9"},
		"another shard":   {string((&hello{low: 1, high: 1, kind: Admin, from: 1, shard: 7}).bytes()), "asks for shard 7"},
		"a cut":           {"CDPR\x01\x01", "in the middle of the handshake"},
		"a cut name":      {string((&hello{low: 1, high: 1, kind: Admin, from: 1, cluster: "kafka"}).bytes()[:helloHead+2]), "in the middle of the handshake"},
	} {
		t.Run(title, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				p := port(t, 2, nil)
				conn, err := network.DialContext(t.Context(), "tcp", p.Addr().String())
				require.NoError(t, err)
				defer conn.Close()
				_, err = io.Copy(conn, strings.NewReader(c.says))
				require.NoError(t, err)
				_ = conn.(*bubble.Conn).CloseWrite() // it may be closed already
				require.NoError(t, conn.SetReadDeadline(time.Now().Add(bubble.Timeout)))
				_, err = io.ReadAll(conn)
				timeout, ok := errors.AsType[net.Error](err)
				require.False(t, ok && timeout.Timeout(), "the connection is closed")
				p.awaitLog(t, c.words)
			})
		})
	}
}

// TestHalfOpen: connections that say nothing hold nobody up, and end with the port.
func TestHalfOpen(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := port(t, 2, nil)
		for range maxOpening / 2 {
			conn, err := network.DialContext(t.Context(), "tcp", p.Addr().String())
			require.NoError(t, err)
			defer conn.Close()
		}
		begun := time.Now()
		c, err := (&Dialer{Network: network, NodeID: 1}).Dial(t.Context(), Admin, p.Addr().String(), 2)
		require.NoError(t, err)
		require.NoError(t, c.Close())
		require.NoError(t, p.Close())
		require.Zero(t, time.Since(begun), "the end does not wait for them")
	})
}

// TestFloodOfStrangers: the log does not fill.
func TestFloodOfStrangers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := port(t, 2, nil)
		for range 50 {
			conn, err := network.DialContext(t.Context(), "tcp", p.Addr().String())
			require.NoError(t, err)
			_, _ = conn.Write([]byte("GET / HTTP/1.0\r\n\r\n"))
			_, _ = io.ReadAll(conn)
			_ = conn.Close()
		}
		p.awaitLog(t, "looks like an HTTP client")
	})
}

func TestCloseEndsHandlers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		p := port(t, 2, nil)
		c, err := (&Dialer{Network: network, NodeID: 1}).Dial(t.Context(), Admin, p.Addr().String(), 2)
		require.NoError(t, err)
		defer c.Close()
		require.NoError(t, p.Close())
		require.NoError(t, c.SetReadDeadline(time.Now().Add(bubble.Timeout)))
		_, err = c.Read(make([]byte, 1))
		require.Error(t, err)
		_, err = (&Dialer{Network: network, NodeID: 1}).Dial(t.Context(), Admin, p.Addr().String(), 2)
		require.Error(t, err)
	})
}

// TestStreamLayer: Raft's connections pass, by id, at the second of two addresses, and end with the layer.
func TestStreamLayer(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		a, b := port(t, 1, nil), port(t, 2, func(c *Config) { c.Advertise = "elsewhere:9190" })
		layer := b.StreamLayer()
		require.Equal(t, "elsewhere:9190", layer.Addr().String())
		accepted := make(chan net.Conn, 1)
		go func() {
			c, err := layer.Accept()
			if err == nil {
				accepted <- c
			}
		}()
		wrong := port(t, 3, nil)
		target := raft.ServerAddress("2@" + wrong.Addr().String() + "," + b.Addr().String())
		c, err := a.StreamLayer().Dial(target, bubble.Timeout)
		require.NoError(t, err)
		defer c.Close()
		a.awaitLog(t, "looks for node 2, and this is node 3")
		in := <-accepted
		_, err = c.Write([]byte("x"))
		require.NoError(t, err)
		buf := make([]byte, 1)
		_, err = in.Read(buf)
		require.NoError(t, err)
		require.NoError(t, layer.Close())
		_, err = layer.Accept()
		require.ErrorIs(t, err, net.ErrClosed)
		require.NoError(t, c.SetReadDeadline(time.Now().Add(bubble.Timeout)))
		_, err = c.Read(buf)
		require.Error(t, err, "the layer closes what it accepted")
		_, err = a.StreamLayer().Dial("x@y", time.Second)
		require.ErrorContains(t, err, "not a node address")
	})
}

// TestTLS: with it nobody without a certificate of the authority is listened to.
func TestTLS(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ca, other := newAuthority(t), newAuthority(t)
		with := func(c *tls.Config) func(*Config) {
			return func(p *Config) { p.TLS = func() *tls.Config { return c } }
		}
		b := port(t, 2, with(ca.config(t)))
		a := port(t, 1, with(ca.config(t)))
		c, err := a.Dial(t.Context(), Admin, b.Addr().String(), 2)
		require.NoError(t, err)
		_, err = c.Write([]byte("x"))
		require.NoError(t, err)
		_, err = io.ReadFull(c, make([]byte, 1))
		require.NoError(t, err)
		require.NoError(t, c.Close())

		stranger := Dialer{Network: network, NodeID: 1, TLS: other.config(t)}
		_, err = stranger.Dial(t.Context(), Admin, b.Addr().String(), 2)
		require.ErrorContains(t, err, "certificate")
		b.awaitLog(t, "certificate")

		none := Dialer{Network: network, NodeID: 1, TLS: &tls.Config{RootCAs: ca.pool}}
		conn, err := none.Dial(t.Context(), Admin, b.Addr().String(), 2)
		if err == nil { // with TLS 1.3 the refusal comes with the first read
			_, err = conn.Read(make([]byte, 1))
			_ = conn.Close()
		}
		require.ErrorContains(t, err, "certificate")
		b.awaitLog(t, "certificate")

		_, err = (&Dialer{Network: network, NodeID: 1}).Dial(t.Context(), Admin, b.Addr().String(), 2)
		require.ErrorContains(t, err, "does not answer as a daemon's")
		b.awaitLog(t, "speaks without TLS")

		plain := port(t, 3, nil)
		_, err = a.Dial(t.Context(), Admin, plain.Addr().String(), 3)
		require.ErrorContains(t, err, "the TLS handshake with")
		plain.awaitLog(t, "wants TLS")
	})
}

// FuzzHandshake: no input makes a reader allocate by what it claims, or panic.
func FuzzHandshake(f *testing.F) {
	f.Add((&hello{low: 1, high: 1, kind: Raft, from: 1, to: 2, cluster: "kafka"}).bytes())
	f.Add((&welcome{version: 1, node: 2, cluster: "kafka", reason: "no"}).bytes())
	f.Fuzz(func(t *testing.T, b []byte) {
		if h, err := readHello(strings.NewReader(string(b))); err == nil {
			require.Equal(t, string(b[:len(h.bytes())][:7]), string(h.bytes()[:7]))
		}
		if w, err := readWelcome(strings.NewReader(string(b))); err == nil {
			require.Equal(t, string(b[:len(w.bytes())]), string(w.bytes()))
		}
	})
}
