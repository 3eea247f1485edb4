package produce

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/catalog"
	"github.com/coordinatord/coordinatord/internal/gateway/clients"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/wire"
)

// Upstream is what this package needs of a client's connection.
type Upstream interface {
	// RoundTrip sends a request under the client's login, after its earlier ones, and waits for the response.
	RoundTrip(clientID string, req kmsg.Request) (kmsg.Response, error)
	// ForwardedVersion returns the newest version of an API that the port offers, or an error if it offers none.
	ForwardedVersion(key int16) (int16, error)
	// User returns the name under which the client is authenticated; empty if it is not known.
	User() string
	// AwaitIdle waits until no request is in flight.
	AwaitIdle() error
	// ReadResponse returns the body of the next response to the requests that were sent since AwaitIdle.
	ReadResponse(s wire.Slot) ([]byte, error)

	// These are the methods of [wire.Upstream].
	Connect(h wire.Header, hasResponse bool) error
	Send(frame []byte) error
	Refusable(h wire.Header) bool
}

// Config configures a Service.
type Config struct {
	Metadata *kafka.Directory
	Catalog  *catalog.Catalog
	Clients  *clients.Registry
	// Rewrite replaces the brokers' addresses in the body of a response.
	Rewrite func(key, version int16, body []byte) ([]byte, error)
	// MaxHeldBytes bounds the requests that are read whole only to learn their topics.
	MaxHeldBytes int32
}

// Service has the state that outlives a producer's connection. Any goroutine may use it.
type Service struct {
	cfg       Config
	sequences sequences
}

// New returns a service that knows no producer.
func New(cfg Config) *Service { return &Service{cfg: cfg} }

// Conn serves one connection. Except for Edit, only the goroutine that reads from the client may use it.
type Conn struct {
	cfg       *Config
	sequences *sequences
	upstream  Upstream
	client    *clients.Conn
	peeked    peekState
}

// Open returns the handler of a new connection, which the caller must close.
func (s *Service) Open(upstream Upstream, client *clients.Conn) *Conn {
	return &Conn{cfg: &s.cfg, sequences: &s.sequences, upstream: upstream, client: client}
}

// Close notes that the connection's producer, if it had one, has disconnected.
func (cn *Conn) Close() { cn.cfg.Clients.CountProducer(cn.peeked.client, -1) }
