package testbed

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A Proxy makes one listener of a broker slow. Like a broker, it takes the requests of a connection one at a time.
type Proxy struct {
	Listener   realkafka.Listener // for the broker's options; clients connect to Advertised
	delay      atomic.Int64       // nanoseconds
	fetchDelay atomic.Int64       // likewise
	cut        atomic.Bool
	down       atomic.Bool
}

// StartProxy starts a proxy without a delay, which ends with the test.
func StartProxy(t *testing.T) *Proxy {
	t.Helper()
	ports, err := realkafka.ReservePorts(1)
	require.NoError(t, err)
	t.Cleanup(ports.Release)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	p := &Proxy{Listener: realkafka.Listener{Name: "PROXIED", Addr: fmt.Sprint("127.0.0.1:", ports.Numbers[0]), Advertised: listener.Addr().String()}}
	var running sync.WaitGroup
	running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			running.Go(func() { p.serve(t.Context(), client) })
		}
	})
	t.Cleanup(func() {
		_ = listener.Close()
		running.Wait()
	})
	return p
}

// SetDelay sets how long each further request is held.
func (p *Proxy) SetDelay(d time.Duration) { p.delay.Store(int64(d)) }

// SetFetchDelay sets how much longer each further Fetch is held, as by a slow disk.
func (p *Proxy) SetFetchDelay(d time.Duration) { p.fetchDelay.Store(int64(d)) }

// SetCut holds all further requests until it is called with false. Connections stay open, and the held requests arrive late.
func (p *Proxy) SetCut(cut bool) { p.cut.Store(cut) }

// SetDown closes each connection at its next request until it is called with false, like a load balancer without a backend.
func (p *Proxy) SetDown(down bool) { p.down.Store(down) }

func (p *Proxy) serve(ctx context.Context, client net.Conn) {
	defer client.Close()
	broker, err := net.Dial("tcp", p.Listener.Addr)
	if err != nil {
		return
	}
	var responses sync.WaitGroup
	defer responses.Wait()
	defer broker.Close()
	defer context.AfterFunc(ctx, func() { _ = broker.Close() })()
	responses.Go(func() {
		_, _ = io.Copy(client, broker)
		_ = client.Close()
	})
	for {
		var start [6]byte // the size and the API key
		if _, err := io.ReadFull(client, start[:]); err != nil || p.down.Load() {
			return
		}
		lab.Pause(ctx, time.Duration(p.delay.Load()))
		if int16(binary.BigEndian.Uint16(start[4:])) == kmsg.Fetch.Int16() {
			lab.Pause(ctx, time.Duration(p.fetchDelay.Load()))
		}
		for p.cut.Load() && ctx.Err() == nil {
			lab.Pause(ctx, Interval)
		}
		if _, err := broker.Write(start[:]); err != nil {
			return
		}
		if _, err := io.CopyN(broker, client, int64(binary.BigEndian.Uint32(start[:]))-2); err != nil {
			return
		}
	}
}
