package daemon

import (
	"fmt"
	"math"
	"net"
	"net/netip"
	"strconv"

	"github.com/coordinatord/coordinatord/internal/cluster/nodes"
	"github.com/coordinatord/coordinatord/internal/codec/servername"
)

// LoadBalancer has the settings for clients that come through a load balancer or a port mapping.
type LoadBalancer struct {
	Template   servername.Template // --advertise-template; empty: brokers are advertised at their ports
	PortOffset int32               // --advertise-port-offset: an advertised port minus the bound one
	Proxies    []netip.Prefix      // --proxy-protocol-from
}

// validateLoadBalancer requires valid listeners.
func (c *Config) validateLoadBalancer() error {
	b := &c.LoadBalancer
	listen, _ := splitPort(c.Listen)
	if listen == 0 && b.PortOffset != 0 {
		return bad("an offset needs a fixed port", "advertise-port-offset", "listen")
	}
	for _, bound := range []int{listen, int(c.BrokerPorts.First), int(c.BrokerPorts.Last)} {
		if port := bound + int(b.PortOffset); bound != 0 && (port < 1 || port > math.MaxUint16) {
			return bad(fmt.Sprintf("port %d would be advertised as %d, which is not between 1 and 65535", bound, port), "advertise-port-offset")
		}
	}
	if b.Template == "" {
		return nil
	}
	if err := b.Template.Validate(c.NodeID); err != nil {
		return bad(err.Error(), "advertise-template")
	}
	if c.TLS.Cert == "" || tlsModes[c.TLS.Mode] {
		return bad("only TLS tells the daemon which name a client has dialled, so all clients must use it", "advertise-template", "tls-cert", "tls-mode")
	}
	return nil
}

// advertisedPort returns the port at which clients reach a bound one.
func (c *Config) advertisedPort(bound uint16) uint16 {
	return uint16(int32(bound) + c.LoadBalancer.PortOffset)
}

// advertisedAddress returns the address at which clients reach the listener at bound, which is host:port.
func (c *Config) advertisedAddress(bound string) string {
	port, _ := splitPort(bound)
	return net.JoinHostPort(c.AdvertiseHost, strconv.Itoa(int(c.advertisedPort(uint16(port)))))
}

func (c *Config) templateSettings() []nodes.Setting {
	if t := c.LoadBalancer.Template; t != "" {
		return []nodes.Setting{nodes.TemplateSetting(t.ForNode(c.NodeID))}
	}
	return nil
}
