package groups

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/auth/aclcache"
	"github.com/coordinatord/coordinatord/internal/fetch/readers"
	"github.com/coordinatord/coordinatord/internal/gateway/catalog"
	"github.com/coordinatord/coordinatord/internal/gateway/clients"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/home/transit"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/wire"
)

// Upstream is what this package needs of a client's connection.
type Upstream interface {
	// TryRoundTrip sends a request under the client's login. The response is nil if none comes in time. An error ends the connection.
	TryRoundTrip(clientID string, req kmsg.Request, timeout time.Duration) (kmsg.Response, error)
	// ForwardedVersion returns the newest version of an API that the port offers, or an error if it offers none.
	ForwardedVersion(key int16) (int16, error)
	// UntilClosed returns a context that ends with the connection.
	UntilClosed() (context.Context, context.CancelFunc)
	// DialContext is UntilClosed with the timeout for reaching a broker.
	DialContext() (context.Context, func())
	// Accepting returns a context that ends when the server stops accepting connections.
	Accepting() context.Context
	// Close closes the broker connection. Any goroutine may call it.
	Close()
	// HasLogin reports whether Kafka knows the client as a principal of its own.
	HasLogin() bool
	// Authorize checks the client's permissions, and removes the denied parts from the request.
	Authorize(req *wire.Request) (wire.Permission, error)
	// CheckMemberAccess notes whether the sender may read the topics about which the leader has asked.
	CheckMemberAccess(msg kmsg.Request) error
	// ServeLocal hands an authorized request to the daemon's coordinator.
	ServeLocal(req *wire.Request)
	// NeedOtherDaemon marks the connection as one that a daemon without a leader closes.
	NeedOtherDaemon()
}

// TopicCreator creates the internal topics of a streams group with a member's rights.
type TopicCreator interface {
	// CreateInternalTopics returns the text that ends the group's status after a failure, or "". An error ends the connection.
	CreateInternalTopics(clientID string, topics []kmsg.CreateTopicsRequestTopic) (failure string, err error)
}

// Config configures a Service.
type Config struct {
	Metadata  *kafka.Directory
	Catalog   *catalog.Catalog
	Homes     Homes             // nil: all groups are the daemon's
	Readers   *readers.Registry // may be nil
	ACLs      *aclcache.Cache
	GroupACLs bool         // Kafka's ACLs are checked for groups
	Clock     func() int64 // monotonic nanoseconds; never 0
	Log       *zap.Logger
	// JoinedGroups returns the names under which the daemon has a group that has had members. It may be nil, and may block.
	JoinedGroups func(names []string) map[string]bool
}

// Service has the members that pass through to Kafka, or are being handed over. Any goroutine may use it.
type Service struct {
	cfg     Config
	members transit.Members
}

// New returns a service that knows no member.
func New(cfg Config) *Service { return &Service{cfg: cfg} }

// Conn serves one connection. Except for NoteMisdirected, only the goroutine that reads from the client may use it.
type Conn struct {
	service  *Service
	cfg      *Config // the service's
	upstream Upstream
	brokerID int32
	client   *clients.Conn
	acls     *aclcache.Client
	creator  TopicCreator

	subscribers map[messages.Member]*subscriber // members that speak the consumer protocol here
	streams     streamsConn
	transit     transit.Conn
	homes       groupHomes // of the request in Permit; a field saves an allocation
}

// Open returns the handler of a new connection. brokerID is -1 on the bootstrap port.
func (s *Service) Open(upstream Upstream, brokerID int32, client *clients.Conn, acls *aclcache.Client, creator TopicCreator) *Conn {
	cn := &Conn{service: s, cfg: &s.cfg, upstream: upstream, brokerID: brokerID, client: client, acls: acls, creator: creator}
	cn.transit.Members = &s.members
	return cn
}

// HasConsumerMember reports whether a member speaks the consumer protocol on the connection.
func (cn *Conn) HasConsumerMember() bool { return len(cn.subscribers) > 0 }

// HasStreamsMember reports whether a heartbeat of a streams group has succeeded on the connection.
func (cn *Conn) HasStreamsMember() bool { return cn.streams.hasMember }
