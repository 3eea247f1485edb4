package admin

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/auth/aclcache"
	"github.com/coordinatord/coordinatord/internal/gateway/catalog"
	"github.com/coordinatord/coordinatord/internal/gateway/clients"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// Upstream is what this package needs of a client's connection.
type Upstream interface {
	// RoundTrip sends a request under the client's login, after its earlier ones, and waits for the response.
	RoundTrip(clientID string, req kmsg.Request) (kmsg.Response, error)
	// TryRoundTrip sends a request under the client's login. The response is nil if none comes in time. An error ends the connection.
	TryRoundTrip(clientID string, req kmsg.Request, timeout time.Duration) (kmsg.Response, error)
	// ForwardedVersion returns the newest version of an API that the port offers, or an error if it offers none.
	ForwardedVersion(key int16) (int16, error)
	// User returns the name under which the client is authenticated; empty if it is not known.
	User() string
	// ClientName identifies the client in the log.
	ClientName(clientID string) string
	// WithTimeout returns a context that ends with the connection, or after a timeout.
	WithTimeout(timeout time.Duration) (context.Context, context.CancelFunc)
}

// Config is shared by all connections, and must not change.
type Config struct {
	Context   context.Context // ends when the server stops
	Metadata  *kafka.Directory
	Catalog   *catalog.Catalog
	Log       *zap.Logger
	GroupACLs bool // Kafka's ACLs are checked for groups

	// These reach the leader. If one is nil, its requests are forwarded to Kafka.
	Views      Views
	LaneSwitch LaneAdmin
	ScaleAdmin ScaleAdmin
}

// Conn serves one connection. Except for NoteAltered, only the goroutine that reads from the client may use it.
type Conn struct {
	cfg      *Config
	upstream Upstream
	brokerID int32
	client   *clients.Conn
	acls     *aclcache.Client
}

// Open returns the handler of a new connection. brokerID is -1 on the bootstrap port.
func Open(cfg *Config, upstream Upstream, brokerID int32, client *clients.Conn, acls *aclcache.Client) *Conn {
	return &Conn{cfg: cfg, upstream: upstream, brokerID: brokerID, client: client, acls: acls}
}

// roundTripNewest is RoundTrip with the newest version of the request that the broker supports.
func (cn *Conn) roundTripNewest(clientID string, req kmsg.Request) (kmsg.Response, error) {
	version, err := cn.upstream.ForwardedVersion(req.Key())
	if err != nil {
		return nil, err
	}
	req.SetVersion(min(version, req.MaxVersion()))
	return cn.upstream.RoundTrip(clientID, req)
}

// forwardRemaining forwards a request from which the views have been removed; if nothing remains, the response is empty. An error closes
// the connection, as for a request without views.
func (cn *Conn) forwardRemaining(clientID string, req kmsg.Request, remains bool) (kmsg.Response, error) {
	if !remains {
		return req.ResponseKind(), nil
	}
	return cn.upstream.RoundTrip(clientID, req)
}
