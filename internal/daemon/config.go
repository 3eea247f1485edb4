package daemon

import (
	"fmt"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/auth/principal"
	"github.com/coordinatord/coordinatord/internal/cluster/peer"
	"github.com/coordinatord/coordinatord/internal/connlimit"
	"github.com/coordinatord/coordinatord/internal/gateway"
	"github.com/coordinatord/coordinatord/internal/group"
)

// Config is the configuration of one daemon process. The command line fills it; [Config.Validate] reports errors by flag name.
type Config struct {
	NodeID       uint64        // --node-id, at least 1
	DataDir      string        // --data-dir
	KafkaBrokers []string      // --kafka-brokers, host:port each; at least one
	KafkaRefresh time.Duration // --kafka-refresh-interval, at least 100 ms

	Listen        string    // --listen, host:port of the bootstrap listener; an empty host is every interface. See DefaultListen.
	AdvertiseHost string    // --advertise-host, the host advertised to clients, without a port
	BrokerPorts   PortRange // --broker-ports
	FirstBrokerID int32     // --first-broker-id, the broker id behind the first port of the range; AnyBrokerID: not given
	LoadBalancer  LoadBalancer
	Connections   connlimit.Limits // --max.connections, --max.connections.per.ip
	// AdvertiseReturnDelay is how long a daemon of a cluster must have been back before its address is advertised again.
	AdvertiseReturnDelay time.Duration // --advertise-return-delay

	RaftListen   string // --raft-listen
	Cluster      []Peer // --cluster, the voters of the first start; empty without Join is a single node
	Join         string // --join, host:port of a node of a cluster that exists: an empty directory becomes a learner of it
	Role         string // --role: RoleVoter or RoleData
	Rack         string // --rack, as the brokers' broker.rack; empty: none
	PeerTLS      PeerTLS
	RelayTimeout time.Duration // --relay-timeout: how long a group request waits for a leader at most, at least 1 ms; of a cluster
	Raft         RaftTuning

	HTTP       string // --http; empty serves none
	HTTPAccess HTTPAccess
	Pprof      bool // --pprof

	LeaderHints bool      // --leader-hints
	TLS         ClientTLS // --tls-*
	Security    Security  // --kafka-security-protocol, --kafka-sasl-* and --kafka-tls-*

	Migration Migration

	LagInterval  time.Duration // --lag-interval, at least 100 ms; 0: lag is measured on request only
	LagMaxGauges int           // --lag-max-gauges: pairs of group and topic

	GroupAuthorization gateway.RightsMode // --group-authorization: kafka, log or off
	AuthorizationCache time.Duration      // --authorization-cache, at most an hour; 0 checks with Kafka each time
	AssumeNoHostACLs   bool               // --assume-no-host-acls

	Group                 group.Config
	GivenSettings         []string      // the keys of the settings that the operator has set, which do not follow the brokers
	LanePacing            bool          // --lanes-pacing
	LaneGroups            string        // --lanes-groups: a regular expression for whole group names; empty: none
	ConnectionsMaxIdle    time.Duration // connections.max.idle.ms
	SocketRequestMaxBytes int32         // socket.request.max.bytes
	ClientBufferBytes     int64         // --client-buffer-bytes, at least 4 MiB; 0: it follows the cache
	MemoryLimit           int64         // of the container, in bytes; 0: none
	ViewCacheBytes        int64         // --view-cache-bytes, at least 16 MiB
	ViewCompression       string        // --view-compression: producer, lz4 or none
	ViewSeparateOffsets   bool          // --view-separate-offsets
	ViewSpillDir          string        // --view-spill-dir; empty: none
	ViewSpillBytes        int64         // --view-spill-bytes, at least 16 MiB
	TransactionVersion    int32         // --transaction-version: AutoTransactionVersion, 1 or 2; 0 hides TxnOffsetCommit
	StopTimeout           time.Duration // --stop-timeout: how long a stop waits for requests that are in flight

	Release    string        // this program's version, announced to the other daemons
	LogDropped func() uint64 // lines of the log that were dropped so far, for the metrics; nil: none ever is
	// Network carries the connections of clients, of HTTP and to Kafka; nil: TCP. Tests in virtual time use one in memory.
	Network peer.Network
}

// AnyBrokerID is the value of FirstBrokerID when it is not set. A broker's port is then chosen by its id modulo the number of ports.
const AnyBrokerID = -1

// RaftTuning has the settings for failure detection and log compaction.
type RaftTuning struct {
	HeartbeatTimeout  time.Duration // --raft-heartbeat-timeout, 50 ms to 1 min; of a cluster
	SnapshotInterval  time.Duration // --raft-snapshot-interval, at least 5 ms
	SnapshotThreshold uint64        // --raft-snapshot-threshold, entries, at least 1
	TrailingLogs      uint64        // --raft-trailing-logs, entries, at least 100 in a cluster; 0 takes raftstore's default
	WriteBehind       time.Duration // --raft-write-behind, at least 1 ms
}

// Peer is an initial voter of --cluster.
type Peer struct {
	ID   uint64
	Addr string
}

// Security configures TLS for connections to Kafka, and SASL for the daemon's own connections. It does not affect the SASL of clients,
// whose bytes are passed to the broker.
type Security struct {
	Protocol  string // PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
	Mechanism string // PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER
	Username  string
	Password  string
	// PasswordFile is read again when it changes, instead of Password.
	PasswordFile string
	OAuthToken   string
	// OAuthTokenFile is read at every login, so that another process can renew the token.
	OAuthTokenFile  string
	OAuthExtensions string // name=value,name=value

	TLSCA         string // --kafka-tls-ca, PEM; empty: the system's CAs
	TLSCert       string // --kafka-tls-cert, PEM
	TLSKey        string // --kafka-tls-key, PEM
	TLSServerName string // --kafka-tls-server-name: the name in the brokers' certificates, where it is not that of their address
}

// PortRange is an inclusive range of TCP ports.
type PortRange struct{ First, Last uint16 }

// String returns the range as --broker-ports takes it.
func (r PortRange) String() string { return fmt.Sprintf("%d-%d", r.First, r.Last) }

// Len returns how many ports the range has.
func (r PortRange) Len() int { return int(r.Last) - int(r.First) + 1 }

// Contains reports whether port lies in the range.
func (r PortRange) Contains(port int) bool { return port >= int(r.First) && port <= int(r.Last) }

// DefaultConfig returns the defaults of serve.
func DefaultConfig() Config {
	return Config{
		NodeID:                1,
		Role:                  RoleVoter,
		AdvertiseHost:         "localhost",
		BrokerPorts:           PortRange{9193, 9224},
		FirstBrokerID:         AnyBrokerID,
		Connections:           connlimit.Limits{Total: connlimit.Unlimited, PerIP: connlimit.Unlimited},
		AdvertiseReturnDelay:  30 * time.Second,
		RaftListen:            "127.0.0.1:9190",
		RelayTimeout:          5 * time.Second,
		Raft:                  RaftTuning{HeartbeatTimeout: 500 * time.Millisecond, SnapshotInterval: 10 * time.Second, SnapshotThreshold: 20_000, WriteBehind: time.Second},
		KafkaRefresh:          30 * time.Second,
		Migration:             Migration{Adopt: true, Mirror: MirrorAuto, Groups: allGroups, Interval: time.Second},
		LagInterval:           5 * time.Second,
		LagMaxGauges:          1000,
		HTTP:                  "127.0.0.1:9191",
		HTTPAccess:            HTTPAccess{KeySearch: true},
		TLS:                   ClientTLS{Mode: "required", MinVersion: "1.2", ClientAuth: "none", ClientPrincipal: principalLogin, MappingRules: principal.Default},
		Security:              Security{Protocol: "PLAINTEXT"},
		GroupAuthorization:    gateway.RightsKafka,
		AuthorizationCache:    30 * time.Second,
		Group:                 group.DefaultConfig(),
		ConnectionsMaxIdle:    10 * time.Minute,
		SocketRequestMaxBytes: 100 << 20,
		LanePacing:            true,
		ViewCacheBytes:        256 << 20,
		ViewCompression:       compressionProducer,
		ViewSpillBytes:        10 << 30,
		TransactionVersion:    AutoTransactionVersion,
		StopTimeout:           10 * time.Second,
	}
}

// ConfigError reports an invalid setting. Keys are the names of the flags involved.
type ConfigError struct {
	Keys   []string
	Reason string
}

// Error names the keys first.
func (e *ConfigError) Error() string { return "--" + strings.Join(e.Keys, ", --") + ": " + e.Reason }
