package partitions

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/readers"
	"github.com/coordinatord/coordinatord/internal/fetch/serve"
	"github.com/coordinatord/coordinatord/internal/gateway/catalog"
	"github.com/coordinatord/coordinatord/internal/gateway/clients"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// Upstream is what this package needs of a client's connection.
type Upstream interface {
	// RoundTrip sends a request under the client's login, after its earlier ones, and waits for the response.
	RoundTrip(clientID string, req kmsg.Request) (kmsg.Response, error)
	// RoundTrips sends small requests of one API and version at once, and returns their responses in the same order.
	RoundTrips(clientID string, reqs ...kmsg.Request) ([]kmsg.Response, error)
	// Metadata is RoundTrip with the advertised addresses. While no broker can be reached, the response may come from the cache.
	Metadata(clientID string, req *kmsg.MetadataRequest) (*kmsg.MetadataResponse, error)
	// UntilClosed returns a context that ends with the connection.
	UntilClosed() (context.Context, context.CancelFunc)
}

// Config is shared by all connections. Its exported fields must not change.
type Config struct {
	Context  context.Context // ends when the server stops
	Metadata *kafka.Directory
	Catalog  *catalog.Catalog
	Clients  *clients.Registry
	Readers  *readers.Registry // may be nil

	shown lastShown
}

// Conn serves one connection. Except for EditMetadata, only the goroutine that reads from the client may use it.
type Conn struct {
	cfg      *Config
	upstream Upstream
	client   *clients.Conn
	fetch    *serve.Conn
}

// Open returns the handler of a new connection. fetch gives partition numbers the meaning that they have in its fetches.
func Open(cfg *Config, upstream Upstream, client *clients.Conn, fetch *serve.Conn) *Conn {
	return &Conn{cfg: cfg, upstream: upstream, client: client, fetch: fetch}
}
