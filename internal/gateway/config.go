package gateway

import (
	"crypto/x509"
	"net/netip"
	"time"

	"github.com/coordinatord/coordinatord/internal/auth/hostacl"
	"github.com/coordinatord/coordinatord/internal/auth/keypairs"
	"github.com/coordinatord/coordinatord/internal/connlimit"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/readers"
	"github.com/coordinatord/coordinatord/internal/fetch/serve"
	"github.com/coordinatord/coordinatord/internal/fetch/truncation"
	"github.com/coordinatord/coordinatord/internal/gateway/admin"
	"github.com/coordinatord/coordinatord/internal/gateway/catalog"
	"github.com/coordinatord/coordinatord/internal/gateway/groups"
	"github.com/coordinatord/coordinatord/wire"
)

// Config configures a Server; zero bounds get their defaults.
type Config struct {
	// Listen is the address of the bootstrap listener; the broker ports are bound on the same host.
	Listen string
	// Network opens the listeners; nil: TCP.
	Network Network
	// Ports maps broker ids to ports.
	Ports Ports
	// Proxies are the networks whose connections begin with a PROXY header; nil: none. It is a pointer so that Config is comparable.
	Proxies *[]netip.Prefix
	// Limiter bounds the connections of all ports together, by the address in the PROXY header if there is one. nil: no limit.
	Limiter *connlimit.Limiter
	// SASL means that the brokers' listener requires a login. Then only ApiVersions, SaslHandshake and SaslAuthenticate are accepted
	// until the broker has authenticated the client.
	SASL bool
	// Principal maps a client's certificate to its Kafka user name. Clients do not log in then: the daemon does it for them, with
	// delegation tokens or KeyPairs. It requires TLS with mandatory client certificates, and either SASL or KeyPairs. nil: clients log
	// in by themselves. It is a pointer so that Config is comparable.
	Principal *func(*x509.Certificate) (user string, err error)
	// KeyPairs has the pairs with which clients' broker connections are opened, on a listener with only mutual TLS. A client without
	// one is refused. It requires Principal. May be nil.
	KeyPairs *keypairs.Directory
	// Rights configures ACLs for groups. The zero value enforces none.
	Rights Rights
	// HostACLs has the ACLs by which clients are refused for their address. nil: none is.
	HostACLs *hostacl.Watcher
	// Wire holds the bounds of client connections.
	Wire wire.Config
	// DialTimeout bounds the dialling of a broker. 3 s.
	DialTimeout time.Duration
	// UpstreamWriteTimeout is how long a broker may take for each 256 KiB of requests; a broker that throttles a client
	// reads nothing from it meanwhile. 2 minutes.
	UpstreamWriteTimeout time.Duration
	// MaxEditedBytes bounds the responses that are read whole to change addresses in them. 100 MiB.
	MaxEditedBytes int32
	// TLS configures the encryption of clients' connections.
	TLS TLS
	// Cache serves the records of views. The caller closes it after Shutdown. nil: the server makes one, and closes it.
	Cache *cache.Cache
	// ViewCacheBytes bounds the records in the cache that the server makes. 256 MiB.
	ViewCacheBytes int64
	// UnpacedLanes fills fetch responses with the records of lanes up to the client's own limits, however long it takes to consume them.
	UnpacedLanes bool
	// Views creates, updates and deletes views. nil: such requests are forwarded to Kafka, which rejects them.
	Views Views
	// Scaling has the scaled applications. nil: there is none.
	Scaling Scaling
	// Lanes has the lane tables. nil: no topic has lanes.
	Lanes Lanes
	// LaneDoubt tells when the lane tables may be out of date. nil: they never are.
	LaneDoubt LaneDoubter
	// ScaleAdmin serves the group config of streams scale. nil: it is forwarded to Kafka.
	ScaleAdmin ScaleAdmin
	// LaneSwitch serves the group configs of lanes. nil: they are forwarded to Kafka, which rejects them.
	LaneSwitch LaneAdmin
	// Truncations withholds lanes after an unclean election. It must be set if both Cache and Lanes are.
	Truncations *truncation.Guard
	// Fence keeps members from fetching lanes beyond what they were served. nil: they may.
	Fence serve.Fence
	// Rates limits the records that groups are served in a second. nil: none is limited.
	Rates serve.Rates
	// Readers notes how clients fetch. May be nil.
	Readers *readers.Registry
	// Transactions delays EndTxn and InitProducerId until the outcome of staged offsets is replicated. nil: both are forwarded at once.
	Transactions TransactionGate
	// Homes routes groups. nil: all are the daemon's.
	Homes Homes
	// Metrics may be nil.
	Metrics Metrics
}

// ownPrincipals reports whether Kafka tells clients from each other and from the daemon.
func (c *Config) ownPrincipals() bool { return c.SASL || c.KeyPairs != nil }

// Lanes is the source of the lane tables.
type Lanes = catalog.Lanes

// Scaling is the source of the Kafka Streams applications that are scaled in place.
type Scaling = catalog.Scaling

// Views changes the views of all daemons.
type Views = admin.Views

// LaneAdmin reads and changes the lanes and the parked keys of groups, at the leader.
type LaneAdmin = admin.LaneAdmin

// ScaleAdmin reads and changes the records of scaled Kafka Streams applications at the leader.
type ScaleAdmin = admin.ScaleAdmin

// Homes says whether Kafka or the daemon coordinates a group.
type Homes = groups.Homes
