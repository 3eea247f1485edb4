// Package aclcache caches Kafka's verdicts on the permissions of clients, and decides when to probe them again.
//
// A [Client] holds the permissions of one connection. With a login they are probed on that connection, through [Conn]. Clients without
// a login share their entries, which the [Cache] probes on the daemon's own connections. Checking a permission that is cached as granted
// costs no allocation and no shared lock.
package aclcache

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/kafka"
)

// Config configures a [Cache].
type Config struct {
	// TTL is how long a granted permission is cached. 0: every request is checked with Kafka.
	TTL time.Duration
	// LogOnly makes [Client.Authorizer] allow everything, and log the denials.
	LogOnly bool

	Metadata *kafka.Directory
	Clock    func() int64 // monotonic nanoseconds, always positive
	Go       func(func()) // starts a background probe
	Log      *zap.Logger
}

// Cache is the state that all connections share. It is safe for concurrent use.
type Cache struct {
	cfg       Config
	anonymous anonymous
	denials   denialLog
}

// New returns an empty cache. Its own probes end with ctx.
func New(ctx context.Context, cfg Config) *Cache {
	return &Cache{
		cfg:       cfg,
		anonymous: anonymous{ctx: ctx, cfg: cfg, probing: make(chan struct{}, 1)},
		denials:   denialLog{log: cfg.Log},
	}
}

// NoAuthorizer reports whether Kafka has no authorizer. It waits for Kafka only if the cached result has expired.
func (c *Cache) NoAuthorizer() bool { return c.anonymous.noAuthorizer(c.cfg.Clock()) }
