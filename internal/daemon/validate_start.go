package daemon

import (
	"fmt"
	"net"
	"strings"

	"github.com/coordinatord/coordinatord/raftstore"
)

// ValidateStart is [Config.Validate] for a daemon that is about to run. With a new data directory it also refuses a wildcard as the
// advertised host, an unauthenticated peer port, and a world-writable directory. Earlier releases accepted all three, so a daemon with
// existing data still starts.
func (c *Config) ValidateStart() error {
	if err := c.Validate(); err != nil {
		return err
	}
	switch {
	case raftstore.Used(c.DataDir):
	case c.advertisesWildcard():
		return bad(c.wildcardMessage("give"), "advertise-host")
	case c.exposed() && !c.PeerTLS.Insecure:
		return bad(fmt.Sprintf("any host that reaches %s could read and change all groups: set --peer-tls-cert, --peer-tls-key and --peer-tls-ca, or restrict access to the port and set --peer-insecure", c.RaftListen), "raft-listen")
	}
	if writable, _ := exposedData(c.DataDir); writable != "" && !raftstore.Used(c.DataDir) {
		return bad(fmt.Sprintf("others can write %s, and so could change all groups: chmod o-w it, or name a directory in it that is not there yet", writable), "data-dir")
	}
	return nil
}

// advertisesWildcard reports whether the advertised host is a wildcard address. A server can listen on one, but a client that dials it
// connects to its own machine.
func (c *Config) advertisesWildcard() bool {
	ip := net.ParseIP(c.AdvertiseHost)
	return ip != nil && ip.IsUnspecified() || c.AdvertiseHost == "*" || strings.Trim(c.AdvertiseHost, "0.") == "" // 0 and 0.0 resolve, too
}

func (c *Config) wildcardMessage(remedy string) string {
	return fmt.Sprintf("remote clients that are given the address %q connect to themselves; %s a name or an address by which they reach this machine", c.AdvertiseHost, remedy)
}
