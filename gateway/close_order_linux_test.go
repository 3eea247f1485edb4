package gateway_test

import (
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"
)

// doomed makes a test serve in a process of its own, which prints its address and is then killed.
const doomed = "GATEWAY_TEST_DOOMED"

func newLookup() kmsg.Request { return &kmsg.FindCoordinatorRequest{Version: 2, CoordinatorKey: "g"} }

func TestKilledProcessClosesTheCoordinatorsConnectionLast(t *testing.T) {
	if os.Getenv(doomed) != "" {
		s := newStand(t, 1, localFunc(echo), nil)
		waitForVersions(t, s)
		fmt.Println(s.port(0))
		_, _ = io.Copy(io.Discard, os.Stdin) // ends with the parent
		return
	}
	gateway, _, addr := startChild(t, doomed+"=1", "-test.run=^"+t.Name()+"$")
	closes, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC) // lists descriptors in the order in which they became ready
	require.NoError(t, err)
	defer unix.Close(closes)
	roles := []string{"coordinator", "fetches", "coordinator", "lookups", "coordinator"}
	for i, role := range roles {
		c, hello := dialRaw(t, strings.TrimSpace(addr)), newAPIVersions(3)
		hello.ClientSoftwareName = "librdkafka"
		c.ask(1, hello)
		c.ask(2, map[string]kmsg.Request{
			"coordinator": &kmsg.HeartbeatRequest{Version: 3, Group: "g"}, "fetches": &kmsg.FetchRequest{Version: 11, ReplicaID: -1}, "lookups": newLookup(),
		}[role])
		raw, err := c.nc.(*net.TCPConn).SyscallConn()
		require.NoError(t, err)
		require.NoError(t, raw.Control(func(fd uintptr) {
			require.NoError(t, unix.EpollCtl(closes, unix.EPOLL_CTL_ADD, int(fd), &unix.EpollEvent{Events: unix.EPOLLRDHUP, Fd: int32(i)}))
		}))
	}

	require.NoError(t, gateway.Process.Kill())
	require.Error(t, gateway.Wait())
	events := make([]unix.EpollEvent, len(roles))
	require.Eventually(t, func() bool { n, _ := unix.EpollWait(closes, events, 0); return n == len(roles) }, patience, time.Millisecond)
	require.ElementsMatch(t, []string{"fetches", "lookups"}, []string{roles[events[0].Fd], roles[events[1].Fd]})
}

func TestConnectionWithADuplicateIsClosedAsAnyOther(t *testing.T) {
	s := newStand(t, 1, localFunc(echo), nil)
	waitForVersions(t, s)
	c := dialAs(t, s, "librdkafka")
	c.ask(2, newLookup())
	c.ask(3, newLookup())
	require.NoError(t, c.nc.(*net.TCPConn).CloseWrite())
	require.NoError(t, c.nc.SetReadDeadline(time.Now().Add(patience)))
	_, err := c.nc.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
}
