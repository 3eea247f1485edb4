package daemon

import (
	"fmt"
	"math"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/daemon/setting"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// Bounds of settings, inclusive.
const (
	maxPorts              = 1024 // the limit of --broker-ports: each is a listener for the daemon's whole life
	minViewCache          = 16 << 20
	minRequest            = 1 << 10   // socket.request.max.bytes below this would refuse ordinary joins
	maxAuthorizationCache = time.Hour // the limit of --authorization-cache: a revoked permission stays in effect that long
	minRefresh            = 100 * time.Millisecond
	minPeriod             = time.Millisecond     // between two writes of the materialised copy
	minSnapshots          = 5 * time.Millisecond // between two checks whether a snapshot is due; Raft's own minimum

	minHeartbeat = 50 * time.Millisecond // below this a busy machine alone causes elections
	maxHeartbeat = time.Minute
	maxBrokerID  = math.MaxInt32 - maxPorts
)

// Validate returns the first invalid setting, as a [*ConfigError].
func (c *Config) Validate() error {
	for _, check := range []func() error{c.validateNode, c.validateListeners, c.validateLoadBalancer, c.validateKafka, c.validateGroup, c.validateLimits} {
		if err := check(); err != nil {
			return err
		}
	}
	return nil
}

func bad(reason string, keys ...string) error { return &ConfigError{Keys: keys, Reason: reason} }

func (c *Config) validateNode() error {
	switch {
	case c.NodeID < 1:
		return bad("the node id must be at least 1", "node-id")
	case c.DataDir == "":
		return bad("a directory for the daemon's state is required", "data-dir")
	}
	for _, d := range []struct {
		key      string
		val, min time.Duration
	}{{"raft-snapshot-interval", c.Raft.SnapshotInterval, minSnapshots}, {"raft-write-behind", c.Raft.WriteBehind, minPeriod}} {
		if d.val < d.min {
			return bad(fmt.Sprintf("it must be at least %v", d.min), d.key)
		}
	}
	if t := c.Raft.HeartbeatTimeout; t < minHeartbeat || t > maxHeartbeat {
		return bad(fmt.Sprintf("it must be between %v and %v", minHeartbeat, maxHeartbeat), "raft-heartbeat-timeout")
	}
	if c.Raft.SnapshotThreshold < 1 {
		return bad("it must be at least 1", "raft-snapshot-threshold")
	}
	return c.validateCluster()
}

// maxVoters bounds --cluster: more make every commit slower and none safer.
const maxVoters = 9

func (c *Config) validateCluster() error {
	if err := c.validateRole(); err != nil {
		return err
	}
	if err := c.PeerTLS.validate(); err != nil {
		return err
	}
	if c.RelayTimeout < time.Millisecond {
		return bad(fmt.Sprintf("%v is less than 1ms", c.RelayTimeout), "relay-timeout")
	}
	if c.Join != "" {
		if port, err := splitPort(c.Join); err != nil || port == 0 {
			return bad(fmt.Sprintf("%q is not host:port of another node's --raft-listen", c.Join), "join")
		}
	}
	if c.clustered() {
		if port, err := splitPort(c.RaftListen); err != nil || port == 0 {
			return bad(fmt.Sprintf("%q is not host:port with a port between 1 and 65535", c.RaftListen), "raft-listen")
		}
	}
	if len(c.Cluster) == 0 {
		return nil
	}
	if c.Join != "" {
		return bad("--cluster is for the first start of a new cluster, --join for a node that is added to one", "cluster", "join")
	}
	if len(c.Cluster) > maxVoters {
		return bad(fmt.Sprintf("%d voters are more than %d", len(c.Cluster), maxVoters), "cluster")
	}
	seen := make(map[uint64]bool, len(c.Cluster))
	for _, p := range c.Cluster {
		if seen[p.ID] {
			return bad(fmt.Sprintf("node id %d is listed twice", p.ID), "cluster")
		}
		seen[p.ID] = true
	}
	if !seen[c.NodeID] {
		return bad(fmt.Sprintf("node %d is not among the voters of --cluster", c.NodeID), "node-id", "cluster")
	}
	addrs := make(map[string]uint64, len(c.Cluster))
	for _, p := range c.Cluster {
		if other, twice := addrs[p.Addr]; twice {
			return bad(fmt.Sprintf("nodes %d and %d have the address %s", other, p.ID, p.Addr), "cluster")
		}
		addrs[p.Addr] = p.ID
	}
	own := c.raftAddress()
	if host, _, err := net.SplitHostPort(own); err == nil && loopback(c.RaftListen) && net.ParseIP(host) != nil && !loopback(own) {
		return bad(fmt.Sprintf("the others are to reach this node at %s, but it listens on %s, which only this machine reaches", own, c.RaftListen), "raft-listen", "cluster")
	}
	return nil
}

func (c *Config) validateListeners() error {
	if err := c.TLS.validate(); err != nil {
		return err
	}
	if c.AdvertiseHost == "" {
		return bad("a host name is required", "advertise-host")
	}
	if strings.ContainsAny(c.AdvertiseHost, " \t/,@") || strings.Contains(c.AdvertiseHost, ":") && net.ParseIP(c.AdvertiseHost) == nil {
		return bad(fmt.Sprintf("%q is not a host name; it has no port, the ports come from --listen and --broker-ports", c.AdvertiseHost), "advertise-host")
	}
	if c.BrokerPorts.First == 0 || c.BrokerPorts.Last < c.BrokerPorts.First {
		return bad(fmt.Sprintf("%s is not a range of ports such as 9193-9224", c.BrokerPorts), "broker-ports")
	}
	if n := c.BrokerPorts.Len(); n > maxPorts {
		return bad(fmt.Sprintf("%d ports are more than the %d that can be bound", n, maxPorts), "broker-ports")
	}
	if c.AdvertiseReturnDelay < 0 {
		return bad("it must not be negative", "advertise-return-delay")
	}
	if c.FirstBrokerID < AnyBrokerID || c.FirstBrokerID > maxBrokerID {
		return bad("a broker id must be at least 0", "first-broker-id")
	}
	for _, a := range []struct{ key, addr string }{{"listen", c.Listen}, {"http", c.HTTP}} {
		if a.addr == "" && a.key == "http" {
			continue
		}
		port, err := splitPort(a.addr)
		if err != nil {
			return bad(err.Error(), a.key)
		}
		if c.BrokerPorts.Contains(port) {
			return bad(fmt.Sprintf("port %d lies inside the broker ports %s", port, c.BrokerPorts), a.key, "broker-ports")
		}
	}
	if c.HTTP != "" {
		lp, _ := splitPort(c.Listen)
		if hp, _ := splitPort(c.HTTP); hp != 0 && hp == lp {
			return bad(fmt.Sprintf("both use port %d", hp), "listen", "http")
		}
	}
	if c.Pprof && c.HTTP == "" {
		return bad("profiles are served on --http, which is off", "pprof", "http")
	}
	return c.validateHTTP()
}

// splitPort returns the port of host:port; 0 lets the system choose one.
func splitPort(addr string) (int, error) {
	_, p, err := net.SplitHostPort(addr)
	if err != nil {
		return 0, fmt.Errorf("%q is not host:port", addr)
	}
	port, err := strconv.ParseUint(p, 10, 16)
	if err != nil {
		return 0, fmt.Errorf("%q has no port between 0 and 65535", addr)
	}
	return int(port), nil
}

func (c *Config) validateKafka() error {
	if len(c.KafkaBrokers) == 0 {
		return bad("at least one host:port of the Kafka cluster is required", "kafka-brokers")
	}
	for _, a := range c.KafkaBrokers {
		host, _, err := net.SplitHostPort(a)
		if err != nil || host == "" {
			return bad(fmt.Sprintf("%q is not host:port", a), "kafka-brokers")
		}
		if port, err := splitPort(a); err != nil || port == 0 {
			return bad(fmt.Sprintf("%q has no port between 1 and 65535", a), "kafka-brokers")
		}
	}
	if _, err := compileGroupPattern(c.Migration.Groups); err != nil {
		return bad(err.Error(), CoordinateGroupsFlag)
	}
	if !c.Migration.Adopt && c.Migration.Groups != allGroups {
		return bad("without adoption the daemon coordinates every group", CoordinateGroupsFlag, adoptFlag)
	}
	if c.Migration.Interval < minMirrorInterval {
		return bad(fmt.Sprintf("it must be at least %v", minMirrorInterval), "mirror-interval")
	}
	if c.KafkaRefresh < minRefresh {
		return bad(fmt.Sprintf("it must be at least %v: each refresh sends a request to every broker", minRefresh), "kafka-refresh-interval")
	}
	if err := c.validatePrincipals(); err != nil {
		return err
	}
	if c.AuthorizationCache < 0 || c.AuthorizationCache > maxAuthorizationCache {
		return bad(fmt.Sprintf("it must be between 0 and %v", maxAuthorizationCache), "authorization-cache")
	}
	return c.Security.Validate()
}

// Validate returns the first invalid setting, as a [*ConfigError].
func (s *Security) Validate() error {
	if err := s.validateTLS(); err != nil {
		return err
	}
	if s.OAuthExtensions != "" && s.Mechanism != "OAUTHBEARER" {
		return bad("only OAUTHBEARER takes extensions", "kafka-sasl-oauth-extensions", "kafka-sasl-mechanism")
	}
	if _, err := kafka.ParseOAuthExtensions(s.OAuthExtensions); err != nil {
		return bad(err.Error(), "kafka-sasl-oauth-extensions")
	}
	switch s.Protocol {
	case "PLAINTEXT", "SSL":
		for _, f := range []struct{ key, val string }{
			{"kafka-sasl-mechanism", s.Mechanism},
			{"kafka-sasl-username", s.Username},
			{"kafka-sasl-password", s.Password},
			{"kafka-sasl-password-file", s.PasswordFile},
			{"kafka-sasl-oauth-token", s.OAuthToken},
			{"kafka-sasl-oauth-token-file", s.OAuthTokenFile},
		} {
			if f.val != "" {
				return bad("it is set, but the protocol "+s.Protocol+" has no login; use SASL_"+strings.Replace(s.Protocol, "SASL_", "", 1), f.key, "kafka-security-protocol")
			}
		}
		return nil
	case "SASL_PLAINTEXT", "SASL_SSL":
	default:
		return bad(fmt.Sprintf("%q is not a security protocol; it is PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL", s.Protocol), "kafka-security-protocol")
	}
	switch s.Mechanism {
	case "":
		return bad(s.Protocol+" needs PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER", "kafka-sasl-mechanism")
	case "PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512":
		if s.Username == "" {
			return bad(s.Mechanism+" needs a user name", "kafka-sasl-username")
		}
		if s.Password == "" && s.PasswordFile == "" {
			return bad(s.Mechanism+" needs a password", "kafka-sasl-password", "kafka-sasl-password-file")
		}
		if s.OAuthToken != "" {
			return bad(s.Mechanism+" does not take a token", "kafka-sasl-oauth-token", "kafka-sasl-mechanism")
		}
		if s.OAuthTokenFile != "" {
			return bad(s.Mechanism+" does not take a token", "kafka-sasl-oauth-token-file", "kafka-sasl-mechanism")
		}
	case "OAUTHBEARER":
		if s.OAuthToken == "" && s.OAuthTokenFile == "" {
			return bad("OAUTHBEARER needs a token", "kafka-sasl-oauth-token", "kafka-sasl-oauth-token-file")
		}
		if s.OAuthToken != "" && s.OAuthTokenFile != "" {
			return bad("only one of them can give the token", "kafka-sasl-oauth-token", "kafka-sasl-oauth-token-file")
		}
		if s.Username != "" {
			return bad("OAUTHBEARER takes a token, not a user name", "kafka-sasl-username", "kafka-sasl-mechanism")
		}
		if s.Password != "" {
			return bad("OAUTHBEARER takes a token, not a password", "kafka-sasl-password", "kafka-sasl-mechanism")
		}
		if s.PasswordFile != "" {
			return bad("OAUTHBEARER takes a token, not a password", "kafka-sasl-password-file", "kafka-sasl-mechanism")
		}
	default:
		return bad(fmt.Sprintf("%q is not a mechanism; it is PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER", s.Mechanism), "kafka-sasl-mechanism")
	}
	return nil
}

func (s *Security) validateTLS() error {
	switch {
	case s.encrypted():
		if (s.TLSCert == "") != (s.TLSKey == "") {
			return bad("a certificate and its key belong together", "kafka-tls-cert", "kafka-tls-key")
		}
		return nil
	case s.TLSCA != "":
		return bad("it is set, but the protocol "+s.Protocol+" is not encrypted", "kafka-tls-ca", "kafka-security-protocol")
	case s.TLSCert != "" || s.TLSKey != "":
		return bad("it is set, but the protocol "+s.Protocol+" is not encrypted", "kafka-tls-cert", "kafka-security-protocol")
	case s.TLSServerName != "":
		return bad("it is set, but the protocol "+s.Protocol+" is not encrypted", "kafka-tls-server-name", "kafka-security-protocol")
	}
	return nil
}

func (c *Config) validateGroup() error {
	if keys, err := setting.CheckGroup(&c.Group); err != nil {
		return bad(err.Error(), keys...)
	}
	if _, err := compileGroupPattern(c.LaneGroups); err != nil {
		return bad(err.Error(), LaneGroupsFlag)
	}
	return nil
}

func (c *Config) validateLimits() error {
	if err := setting.Millis(&c.ConnectionsMaxIdle, 0).Check(); err != nil {
		return bad(err.Error(), "connections.max.idle.ms")
	}
	switch {
	case c.TransactionVersion < AutoTransactionVersion || c.TransactionVersion > maxTransactionVersion:
		return bad(fmt.Sprintf("%d is not auto, 0, 1 or 2", c.TransactionVersion), "transaction-version")
	case c.ViewCacheBytes < minViewCache:
		return bad(fmt.Sprintf("%d bytes hold too few records for readers to share them; it must be at least %d", c.ViewCacheBytes, minViewCache), "view-cache-bytes")
	case c.ClientBufferBytes != 0 && c.ClientBufferBytes < minClientBuffer:
		return bad(fmt.Sprintf("%d bytes hold too few responses; it must be 0 or at least %d", c.ClientBufferBytes, minClientBuffer), "client-buffer-bytes")
	case c.ViewSpillBytes < minViewCache:
		return bad(fmt.Sprintf("%d bytes hold too few records to help a reader; it must be at least %d", c.ViewSpillBytes, minViewCache), "view-spill-bytes")
	case c.ViewCompression != compressionProducer && c.ViewCompression != compressionLZ4 && c.ViewCompression != compressionNone:
		return bad(fmt.Sprintf("%q is not producer, lz4 or none", c.ViewCompression), "view-compression")
	case c.SocketRequestMaxBytes < minRequest:
		return bad(fmt.Sprintf("%d bytes are too few for ordinary requests; it must be at least %d", c.SocketRequestMaxBytes, minRequest), "socket.request.max.bytes")
	case c.Connections.Total < 1:
		return bad("it must be at least 1", "max.connections")
	case c.Connections.PerIP < 1:
		return bad("it must be at least 1", "max.connections.per.ip")
	case c.StopTimeout < 0:
		return bad("it must not be negative", "stop-timeout")
	}
	return c.validateLag()
}

const minLagInterval = 100 * time.Millisecond

func (c *Config) validateLag() error {
	switch {
	case c.LagInterval != 0 && c.LagInterval < minLagInterval:
		return bad(fmt.Sprintf("it must be at least %v, or 0 for no measurements in the background", minLagInterval), "lag-interval")
	case c.LagMaxGauges < 0:
		return bad("it must not be negative", "lag-max-gauges")
	}
	return nil
}
