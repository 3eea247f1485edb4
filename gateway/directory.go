package gateway

import (
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/kafka"
)

// Ports says at which addresses clients reach this daemon: Host, and the ports First to Last for the broker ids from FirstID on.
type Ports = kafka.Ports

// Security says how the daemon's own client connects and logs in to Kafka.
type Security = kafka.Security

// DirectoryConfig configures a Directory.
type DirectoryConfig struct {
	// Seeds are the addresses (host:port) of real brokers to begin with. At least one.
	Seeds []string
	// Ports says what clients are told.
	Ports Ports
	// LeaderHints passes Fetch above version 15 (KIP-951), whose answers must then be buffered and searched for addresses.
	LeaderHints bool
	// KeyRangeVersion is the highest keyrange.version that ApiVersions offers; 0 offers none.
	KeyRangeVersion int16
	// Security is for the daemon's own client.
	Security Security
	// Encrypted says that the daemon's own ports speak TLS; [Check] has to know.
	Encrypted bool
	// Tokens says that clients are logged in with delegation tokens; [Check] asks each broker whether it takes them.
	Tokens bool
	// Refresh is the pause between refreshes; 0 means 30 s. Failed dials and changes that are seen in
	// answers lead to a refresh at once.
	Refresh time.Duration
	// Hold is how long Wait waits for a broker to become known; 0 means 5 s.
	Hold time.Duration
	// OnChange is called after a refresh at which the brokers, what they support or the topics had changed, on the
	// directory's own goroutine; that is the moment to keep a Snapshot. May be nil.
	OnChange func()
}

// Directory builds the answers that clients get out of what the embedded directory knows of the cluster: rewritten addresses,
// offered versions, coordinators of groups. All methods are safe for concurrent use.
type Directory struct {
	*kafka.Directory
	cfg DirectoryConfig
}

// NewDirectory returns a directory that knows nothing yet. It dials nothing before Start.
func NewDirectory(cfg DirectoryConfig, log *zap.Logger) (*Directory, error) {
	known, err := kafka.NewDirectory(kafka.DirectoryConfig{
		Seeds: cfg.Seeds, Ports: cfg.Ports, Security: cfg.Security, Refresh: cfg.Refresh, Hold: cfg.Hold, OnChange: cfg.OnChange,
	}, log)
	if err != nil {
		return nil, err
	}
	return &Directory{Directory: known, cfg: cfg}, nil
}
