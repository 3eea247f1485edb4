package peer

import (
	"context"
	"net"
	"time"
)

// Network opens listeners and connections. Tests use one in memory.
type Network interface {
	Listen(ctx context.Context, network, addr string) (net.Listener, error)
	DialContext(ctx context.Context, network, addr string) (net.Conn, error)
}

// keepAlive detects a dead peer within about ten seconds.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 5 * time.Second, Interval: time.Second, Count: 5}

// TCP is the default network.
var TCP Network = struct {
	*net.ListenConfig
	*net.Dialer
}{&net.ListenConfig{KeepAliveConfig: keepAlive}, &net.Dialer{KeepAliveConfig: keepAlive}}
