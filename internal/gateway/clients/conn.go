package clients

import (
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/gateway/catalog"
	"github.com/coordinatord/coordinatord/internal/lane"
)

// Registry remembers what a server has observed of its clients. Any goroutine may use it.
type Registry struct {
	catalog    *catalog.Catalog
	log        *zap.Logger
	activity   *activity
	collisions *recentSet // those that were logged
	copies     copies
	versions   streamsVersions
}

// NewRegistry returns an empty registry. Any client can cause lines in log, so it should be sampled.
func NewRegistry(topics *catalog.Catalog, log *zap.Logger) *Registry {
	return &Registry{
		catalog: topics, log: log, activity: newActivity(), collisions: newRecentSet(collisionLogPause, maxCollisions),
		copies: copies{all: make(map[copyKey][]metadataCopy)},
	}
}

// Conn is what one connection has shown of its client. Except for Library and RefreshesAtClose, only the goroutine that reads from the client may use it.
type Conn struct {
	version string // of its software, by ApiVersions
	Host    string // the client's, in Kafka's form; set before the first request

	registry  *Registry
	bootstrap bool
	library   atomic.Pointer[Library] // never nil
	role      role
	noted     libraryNote
	decoyed   decoyedAssignment
	publisher atomic.Pointer[lane.Client] // see notePublisher; nil: the connection is none of those
	closed    atomic.Bool
}

// Open returns the state of a new connection, which is to the bootstrap port or to that of a broker.
func (reg *Registry) Open(bootstrap bool) *Conn {
	cn := &Conn{registry: reg, bootstrap: bootstrap, role: role{openedAt: time.Now()}}
	cn.library.Store(unnamed)
	return cn
}

// Sender identifies the client of a request on this connection.
func (cn *Conn) Sender(clientID string) lane.Client {
	return lane.Client{ID: clientID, Host: cn.Host}
}
