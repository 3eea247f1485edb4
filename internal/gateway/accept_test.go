package gateway

import (
	"context"
	"errors"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/coordinatord/coordinatord/wire"
)

// poorListener is out of descriptors for its first calls of Accept.
type poorListener struct {
	net.Listener
	mu    sync.Mutex
	fails int
}

func (l *poorListener) Accept() (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.fails > 0 {
		l.fails--
		return nil, &net.OpError{Op: "accept", Err: syscall.EMFILE}
	}
	return l.Listener.Accept()
}

type deaf struct{}

func (deaf) Serve(*wire.Request) {}

// TestClientsCannotFillTheLog: whoever can connect can be thrown out, a thousand times over.
func TestClientsCannotFillTheLog(t *testing.T) {
	InBubble(t, func(t *testing.T) {
		core, logs := observer.New(zap.WarnLevel)
		s := OpenServer(t, Config{Listen: "127.0.0.1:0", Ports: testPorts}, idleDirectory(t, testPorts), Always(deaf{}), zap.New(core))
		for range 1000 {
			client, server := net.Pipe()
			go func() { _, _ = client.Write([]byte("GET / HTTP/1.1\r\n")) }()
			s.serve(t.Context(), server, -1)
			require.NoError(t, client.Close())
		}
		n := logs.FilterMessageSnippet("closed a client's connection").Len()
		require.Equal(t, linesInFull+(1000-linesInFull)/linesBetween, n)
	})
}

// TestCloseWhileAnAnswerIsRead is about the race detector: either side of a connection may end it.
func TestCloseWhileAnAnswerIsRead(t *testing.T) {
	for range 100 {
		l := &upstream{srv: &Server{}, broker: 1}
		l.srv.conns = map[*wire.Conn]*upstream{nil: l}
		nc, other := net.Pipe()
		require.NoError(t, l.adopt(nc, "", true))
		require.Equal(t, 1, l.srv.StandIns())
		closed := make(chan struct{})
		go func() {
			defer close(closed)
			l.Close()
		}()
		require.Equal(t, int32(-1), l.connectedBroker())
		<-closed
		require.Equal(t, int32(-1), l.connectedBroker())
		require.Zero(t, l.srv.StandIns())
		require.NoError(t, other.Close())
	}
}

func TestAcceptGoesOnAfterErrors(t *testing.T) {
	InBubble(t, func(t *testing.T) {
		core, logs := observer.New(zap.WarnLevel)
		ports := Ports{Host: "127.0.0.1", First: 1, Last: 1}
		s := OpenServer(t, Config{Listen: "127.0.0.1:0", Ports: ports}, idleDirectory(t, ports), Always(deaf{}), zap.New(core))
		ln := Listen(t, "127.0.0.1:0")
		l := &listener{srv: s, ln: &poorListener{Listener: ln, fails: 4}, broker: -1}
		l.stop, l.cancel = context.WithCancel(s.ctx)
		s.listeners = append(s.listeners, l)
		start := time.Now()
		s.done.Go(l.accept)
		nc, err := Dial(t, ln.Addr().String())
		require.NoError(t, err)
		_, err = nc.Write([]byte("GET / HTTP/1.1\r\n\r\n"))
		require.NoError(t, err)
		require.NoError(t, nc.SetReadDeadline(time.Now().Add(time.Minute)))
		_, err = nc.Read(make([]byte, 1))
		var ne net.Error
		require.False(t, errors.As(err, &ne) && ne.Timeout(), "the client was never accepted")
		require.Equal(t, 75*time.Millisecond, time.Since(start), "5, 10, 20 and 40 ms of waiting")
		require.NoError(t, s.Shutdown(t.Context()))
		require.Equal(t, 4, logs.FilterMessageSnippet("cannot accept").Len())
		require.Equal(t, 1, logs.FilterMessageSnippet("closed a client's connection").Len())
		line := logs.FilterMessageSnippet("closed a client's connection").All()[0].ContextMap()
		require.Contains(t, line["error"], "HTTP")
		require.Equal(t, nc.LocalAddr().String(), line["peer"])
	})
}
