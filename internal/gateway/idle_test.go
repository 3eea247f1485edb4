package gateway_test

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const idleClients = "GATEWAY_TEST_IDLE_CLIENTS" // "address count": be the clients of TestIdleConnectionsAreCheap

// holdClients opens connections that are used once and then idle, until standard input ends. It runs in a process of its
// own, so that only the gateway's side is measured and one process needs half the descriptors.
func holdClients(spec string) {
	addr, n, _ := strings.Cut(spec, " ")
	count, err := strconv.Atoi(n)
	if err != nil {
		panic(err)
	}
	hb := kmsg.NewRequestFormatter(kmsg.FormatterClientID("idle")).AppendRequest(nil, newHeartbeat(), 1)
	meta := kmsg.NewRequestFormatter(kmsg.FormatterClientID("idle")).AppendRequest(nil, newAPIVersions(3), 2)
	requests := slices.Concat(meta, hb)
	conns := make([]net.Conn, count)
	const dialers = 32
	var done sync.WaitGroup
	for d := range dialers {
		done.Go(func() {
			for i := d; i < count; i += dialers {
				conns[i] = useOnce(addr, requests)
			}
		})
	}
	done.Wait()
	fmt.Println("open")
	_, _ = io.Copy(io.Discard, os.Stdin)
	for _, nc := range conns {
		_ = nc.Close()
	}
}

// useOnce opens a connection and reads the answers of two requests.
func useOnce(addr string, requests []byte) net.Conn {
	nc, err := net.Dial("tcp", addr)
	if err != nil {
		panic(err)
	}
	if _, err := nc.Write(requests); err != nil {
		panic(err)
	}
	r := bufio.NewReader(nc)
	for range 2 {
		var size [4]byte
		if _, err := io.ReadFull(r, size[:]); err != nil {
			panic(err)
		}
		if _, err := r.Discard(int(size[2])<<8 | int(size[3])); err != nil {
			panic(err)
		}
	}
	return nc
}

func memoryInUse() (inUse uint64) {
	runtime.GC()
	runtime.GC() // the second one empties the pools
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapInuse + m.StackInuse
}

// TestIdleConnectionsAreCheap: connections that have been used and are idle cost at most 32 KiB each, and no connection to a broker. The
// server's fixed costs count too, so more connections would only lower the figure.
func TestIdleConnectionsAreCheap(t *testing.T) {
	const count, limit = 2_000, 32 << 10
	broker := newFakeBroker(t, nil)
	s := newStandAt(t, []string{broker.addr()}, 1, localFunc(echo), nil)
	waitForVersions(t, s)
	before, dialled := memoryInUse(), broker.accepted()
	cmd, stdin, line := startChild(t, fmt.Sprintf("%s=%s %d", idleClients, s.port(0), count))
	require.Equal(t, "open\n", line)
	each := (memoryInUse() - before) / count
	t.Logf("%d bytes for each of %d idle connections", each, count)
	require.Less(t, each, uint64(limit))
	require.LessOrEqual(t, broker.accepted(), dialled+1, "idle connections have dialled the broker")

	// One more client is served as if the others were not there.
	c := dialRaw(t, s.port(0))
	c.ask(1, newHeartbeat())

	require.NoError(t, stdin.Close())
	require.NoError(t, cmd.Wait())
}
