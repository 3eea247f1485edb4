package topologies

import (
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

// A door is localhost:9092 for the JVMs whose code has that address. Their hosts file gives the name a loopback address of this process's
// own, so they never reach a Kafka that the machine may have there. They only bootstrap from it.
type door struct {
	hosts string // for jdk.net.hosts.file
	to    atomic.Pointer[string]
}

func openDoor(t *testing.T) *door {
	pid := os.Getpid()
	address := net.IPv4(127, byte(128|pid>>16), byte(pid>>8), byte(pid))
	listener, err := net.Listen("tcp", address.String()+":9092")
	require.NoError(t, err)
	name, err := os.Hostname()
	require.NoError(t, err)
	d := &door{hosts: filepath.Join(t.TempDir(), "hosts")}
	require.NoError(t, os.WriteFile(d.hosts, fmt.Appendf(nil, "%s localhost %s\n", address, name), 0o600))
	var running sync.WaitGroup
	running.Go(func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			running.Go(func() { d.serve(client) })
		}
	})
	t.Cleanup(func() {
		_ = listener.Close()
		running.Wait()
	})
	return d
}

func (d *door) leadTo(bootstrap string) { d.to.Store(&bootstrap) }

func (d *door) target() string { return *d.to.Load() }

func (d *door) serve(client net.Conn) {
	defer client.Close()
	server, err := net.Dial("tcp", d.target())
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(server, client)
		_ = server.Close()
	}()
	_, _ = io.Copy(client, server)
}
