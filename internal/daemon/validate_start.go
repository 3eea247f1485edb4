package daemon

import (
	"fmt"
	"net"
	"strings"

	"github.com/coordinatord/coordinatord/internal/auth/certs"
)

// No port of the daemon may be weaker than Kafka's own. A port on loopback is open to the machine's users only. On any other address
// each port needs its protection, or the operator's word that something else provides it, such as a service mesh:
//
//	port           needs                                       unless
//	--listen       what the daemon itself shows to Kafka       --clients-insecure
//	--http         a token                                     --http-insecure
//	--raft-listen  certificates                                --peer-insecure

// defaultPort is that of the bootstrap listener without --listen.
const defaultPort = "9192"

// DefaultListen returns the address for clients where --listen is not set. A daemon that sends its clients to their own machine is of no
// use to any other, and so stays on loopback.
func (c *Config) DefaultListen() string {
	advertised := net.JoinHostPort(c.AdvertiseHost, defaultPort)
	switch {
	case c.LoadBalancer.Template != "" || !loopback(advertised):
		return ":" + defaultPort
	case c.AdvertiseHost == "127.0.0.1" || c.AdvertiseHost == "::1":
		return "localhost:" + defaultPort // both addresses: clients bootstrap from that name
	}
	return advertised
}

// loopback reports whether an address is reachable only from this machine.
func loopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	return err == nil && (strings.EqualFold(host, "localhost") || net.ParseIP(host).IsLoopback())
}

// ValidateStart is [Config.Validate] for a daemon that is about to run.
func (c *Config) ValidateStart() error {
	if err := c.Validate(); err != nil {
		return err
	}
	if refusals := c.startRefusals(); refusals != nil {
		return refusals[0]
	}
	return nil
}

// startRefusals returns each reason for which a daemon with valid settings must not run, as a [*ConfigError] with its remedy.
func (c *Config) startRefusals() (refusals []error) {
	for _, err := range []error{c.refuseWildcard(), c.refuseClientPorts(), c.refuseHTTPPort(), c.refusePeerPort(), c.refuseDataDir()} {
		if err != nil {
			refusals = append(refusals, err)
		}
	}
	for _, secret := range []struct{ key, path string }{
		{"tls-key", c.TLS.Key},
		{"http-tls-key", c.HTTPAccess.Key},
		{"http-token-file", c.HTTPAccess.TokenFile},
		{"http-lag-token-file", c.HTTPAccess.LagTokenFile},
		{"peer-tls-key", c.PeerTLS.Key},
		{"kafka-tls-key", c.Security.TLSKey},
		{"kafka-sasl-password-file", c.Security.PasswordFile},
		{"kafka-sasl-oauth-token-file", c.Security.OAuthTokenFile},
	} {
		if err := certs.Guarded(secret.path); err != nil {
			refusals = append(refusals, bad(err.Error(), secret.key))
		}
	}
	return refusals
}

// refuseWildcard refuses to advertise a wildcard address. A server can listen on one, but a client that dials it connects to its own
// machine.
func (c *Config) refuseWildcard() error {
	if !net.ParseIP(c.AdvertiseHost).IsUnspecified() && c.AdvertiseHost != "*" && strings.Trim(c.AdvertiseHost, "0.") != "" { // 0 and 0.0 resolve, too
		return nil
	}
	return bad(fmt.Sprintf("remote clients that are given the address %q connect to themselves; give a name or an address by which they reach this machine",
		c.AdvertiseHost), "advertise-host")
}

// refuseClientPorts keeps the daemon from lending its own TLS and certificate to clients that Kafka would turn away.
func (c *Config) refuseClientPorts() error {
	if loopback(c.Listen) || c.TLS.Insecure || !c.Security.encrypted() {
		return nil
	}
	var missing []string
	switch {
	case c.TLS.Cert == "":
		missing = append(missing, "--tls-cert and --tls-key")
	case tlsModes[c.TLS.Mode]:
		missing = append(missing, "--tls-mode required")
	}
	demands := "TLS"
	if c.Security.TLSCert != "" && c.TLS.ClientAuth != "required" {
		demands, missing = "TLS and a certificate", append(missing, "--tls-client-auth required with --tls-client-ca")
	}
	if missing == nil {
		return nil
	}
	return bad(fmt.Sprintf("the daemon needs %s for Kafka, but any host that reaches %s could use Kafka with less: set %s, or protect the client ports "+
		"otherwise and set --clients-insecure", demands, c.Listen, strings.Join(missing, ", and ")), "listen")
}

func (c *Config) refuseHTTPPort() error {
	if c.HTTP == "" || loopback(c.HTTP) || c.HTTPAccess.TokenFile != "" || c.HTTPAccess.Insecure {
		return nil
	}
	return bad(fmt.Sprintf("any host that reaches %s could read all groups and test whether a key is in a topic: set --http-token-file, "+
		"or restrict access to the port and set --http-insecure", c.HTTP), "http")
}

func (c *Config) refusePeerPort() error {
	if !c.clustered() || loopback(c.RaftListen) || c.PeerTLS.Set() || c.PeerTLS.Insecure {
		return nil
	}
	return bad(fmt.Sprintf("any host that reaches %s could read and change all groups: set --peer-tls-cert, --peer-tls-key and --peer-tls-ca, "+
		"or restrict access to the port and set --peer-insecure", c.RaftListen), "raft-listen")
}

func (c *Config) refuseDataDir() error {
	writable, _ := exposedData(c.DataDir)
	if writable == "" {
		return nil
	}
	return bad(fmt.Sprintf("others can write %s, and so could change all groups: chmod -R o-w %s, or for a new daemon name a directory in it that is "+
		"not there yet", writable, c.DataDir), "data-dir")
}
