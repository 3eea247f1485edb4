package gateway

import (
	"context"
	"crypto/tls"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/auth/keypairs"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// Ports are the advertised addresses of this daemon: Host, and the ports First to Last for the broker ids from FirstID on.
type Ports kafka.Ports

// Validate returns an error for the first invalid field.
func (p Ports) Validate() error {
	return kafka.Ports(p).Validate()
}

// Port returns the port of a broker id, or false when the id is outside the range.
func (p Ports) Port(id int32) (int32, bool) {
	return kafka.Ports(p).Port(id)
}

// LastID returns the highest broker id that has a port of its own.
func (p Ports) LastID() int32 {
	return kafka.Ports(p).LastID()
}

// Security configures TLS and SASL for the daemon's own Kafka client.
type Security kafka.Security

// SASL reports whether Kafka requires a SASL login.
func (s Security) SASL() bool {
	return kafka.Security(s).SASL()
}

// ClientOptions returns the options with which a franz-go client connects and logs in as the daemon's own client does.
func (s Security) ClientOptions() ([]kgo.Opt, error) {
	return kafka.Security(s).ClientOptions()
}

// DirectoryConfig configures a Directory.
type DirectoryConfig struct {
	// Seeds are the addresses (host:port) of real brokers to begin with. At least one.
	Seeds []string
	// Ports are the advertised addresses.
	Ports Ports
	// LeaderHints offers Fetch above version 15 (KIP-951), whose responses must then be buffered to rewrite the addresses in them.
	LeaderHints bool
	// KeyRangeVersion is the highest keyrange.version that ApiVersions offers; 0 offers none.
	KeyRangeVersion int16
	// TransactionVersion returns the highest transaction.version that is offered now: with 1 TxnOffsetCommit is served up to
	// version 4, with 2 in all versions. With 0, or nil, that API is hidden. It is called from any goroutine.
	TransactionVersion func() int16
	// ConsumerProtocol reports whether the APIs of the consumer protocol (KIP-848) and group.version are offered now; nil: never. It is
	// called from any goroutine.
	ConsumerProtocol func() bool
	// StreamsProtocol is the same for the APIs of streams groups (KIP-1071) and streams.version.
	StreamsProtocol func() bool
	// JoinedGroups returns the names under which the daemon has a group that has had members; nil: it has none. Such a group hides
	// Kafka's streams group of its name. It is called from any goroutine, and may block.
	JoinedGroups func(names []string) map[string]bool
	// Security is for the daemon's own client.
	Security Security
	// Encrypted tells [Check] that the daemon's own ports use TLS.
	Encrypted bool
	// Tokens makes [Check] verify that each broker accepts delegation tokens, with which clients are logged in.
	Tokens bool
	// KeyPairs makes [Check] verify that the brokers accept the clients' key pairs. May be nil.
	KeyPairs *keypairs.Directory
	// CheckCertificate is the client certificate that [Check] shows to the daemon's ports. May be nil.
	CheckCertificate *tls.Certificate
	// ServerCertificate is the daemon's certificate in DER, where its ports demand one of clients. Without a CheckCertificate,
	// [Check] recognizes the daemon by it.
	ServerCertificate []byte
	// Addresses returns the result of [AskAddresses], which any client can request without a login. May be nil.
	Addresses func() []byte
	// Refresh is the interval between metadata refreshes; 0 means 30 s. A failed dial, or a change that is seen in a response, triggers
	// a refresh at once.
	Refresh time.Duration
	// Hold is how long Wait waits for a broker to become known; 0 means 5 s.
	Hold time.Duration
	// OnChange is called on the directory's goroutine after a refresh has changed the brokers, their API versions or the topics. That is
	// the moment to store a Snapshot. May be nil.
	OnChange func()
}

// Directory builds responses for clients from the cached cluster metadata: advertised addresses, offered API versions, and group
// coordinators. All methods are safe for concurrent use.
type Directory struct {
	metadata *kafka.Directory
	cfg      DirectoryConfig
}

// NewDirectory returns a directory with an empty cache. It dials nothing before Start.
func NewDirectory(cfg DirectoryConfig, log *zap.Logger) (*Directory, error) {
	metadata, err := kafka.NewDirectory(kafka.DirectoryConfig{
		Seeds: cfg.Seeds, Ports: kafka.Ports(cfg.Ports), Security: kafka.Security(cfg.Security),
		Refresh: cfg.Refresh, Hold: cfg.Hold, OnChange: cfg.OnChange,
	}, log)
	if err != nil {
		return nil, err
	}
	return &Directory{metadata: metadata, cfg: cfg}, nil
}

// Known returns the metadata cache, for the other parts of the daemon.
func (d *Directory) Known() *kafka.Directory { return d.metadata }

// Start begins to refresh the metadata, until ctx ends or Close is called. Call it once.
func (d *Directory) Start(ctx context.Context) {
	d.metadata.Start(ctx)
}

// Close stops the directory and fails the calls that wait for Kafka.
func (d *Directory) Close() {
	d.metadata.Close()
}
