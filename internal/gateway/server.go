package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"syscall"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/coordinatord/coordinatord/internal/auth/aclcache"
	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/serve"
	"github.com/coordinatord/coordinatord/internal/fetch/truncation"
	"github.com/coordinatord/coordinatord/internal/fetch/watch"
	"github.com/coordinatord/coordinatord/internal/gateway/admin"
	"github.com/coordinatord/coordinatord/internal/gateway/catalog"
	"github.com/coordinatord/coordinatord/internal/gateway/clients"
	"github.com/coordinatord/coordinatord/internal/gateway/groups"
	"github.com/coordinatord/coordinatord/internal/gateway/partitions"
	"github.com/coordinatord/coordinatord/internal/gateway/produce"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/kafka/source"
	"github.com/coordinatord/coordinatord/wire"
)

// Metrics counts the gateway's requests, bytes and connections. Its methods must neither allocate nor block.
type Metrics interface {
	wire.Metrics
	// Connections is called with 1 and -1 as a client's connection begins and ends.
	Connections(delta int)
}

type noMetrics struct{}

func (noMetrics) Request(int16, int16) {}
func (noMetrics) Bytes(int, int)       {}
func (noMetrics) Connections(int)      {}

// Network opens listeners, as net.ListenConfig does.
type Network interface {
	Listen(ctx context.Context, network, addr string) (net.Listener, error)
}

// Opener is called for each new client connection, and returns the handler of the APIs that the daemon serves itself. ended is called
// once the connection has closed.
type Opener func() (local wire.Local, ended func())

// Always is the Opener that gives all connections the same Local.
func Always(local wire.Local) Opener {
	ended := func() {}
	return func() (wire.Local, func()) { return local, ended }
}

// Server accepts clients on the bootstrap port and on one port for each broker id.
type Server struct {
	cfg   Config
	wire  wire.Config
	dir   *Directory
	open  Opener
	log   *zap.Logger
	dials dials

	listen func(ctx context.Context, network, addr string) (net.Listener, error) // tests replace it

	cache      *cache.Cache
	closeCache func()
	fetch      *serve.Service

	since  time.Time // when the server was created
	acls   *aclcache.Cache
	tokens tokens

	// The state that features share among connections.
	catalog    *catalog.Catalog
	clients    *clients.Registry
	partitions *partitions.Config
	produce    *produce.Service
	admin      *admin.Config
	groups     *groups.Service

	ctx    context.Context // ends when Shutdown closes the remaining connections
	cancel context.CancelFunc

	mu             sync.Mutex
	listeners      []*listener
	conns          map[*wire.Conn]*upstream
	reachedAt      map[string]time.Time // by broker address: the last successful dial after a lost login
	redialling     map[string]bool      // broker addresses with such a dial under way
	stopping       bool
	departingSince time.Time      // when the departure began; zero: the server is not departing
	changed        chan struct{}  // closed and replaced when connections come and go while departing
	done           sync.WaitGroup // accept loops and connections
}

// NewServer returns a server that binds its ports at Start.
func NewServer(cfg Config, dir *Directory, open Opener, log *zap.Logger) (*Server, error) {
	if _, _, err := net.SplitHostPort(cfg.Listen); err != nil {
		return nil, fmt.Errorf("invalid listen address %q: %w", cfg.Listen, err)
	}
	if err := cfg.Ports.Validate(); err != nil {
		return nil, err
	}
	if cfg.Principal != nil && (!cfg.ownPrincipals() || cfg.TLS.Config == nil || cfg.TLS.Optional) {
		return nil, errors.New("authentication by client certificate requires mandatory TLS for clients, and a SASL listener in Kafka or key pairs")
	}
	if cfg.KeyPairs != nil && (cfg.Principal == nil || cfg.SASL || kafka.Security(dir.cfg.Security).TLSConfig() == nil) {
		return nil, errors.New("key pairs require authentication by client certificate, and an SSL listener in Kafka")
	}
	if cfg.DialTimeout == 0 {
		cfg.DialTimeout = kafka.DialTimeout
	}
	if cfg.UpstreamWriteTimeout == 0 {
		cfg.UpstreamWriteTimeout = 2 * time.Minute
	}
	if cfg.MaxEditedBytes == 0 {
		cfg.MaxEditedBytes = wire.DefaultMaxRequestBytes
	}
	if cfg.Rights.Mode == "" {
		cfg.Rights.Mode = RightsOff
	}
	if cfg.Metrics == nil {
		cfg.Metrics = noMetrics{}
	}
	if cfg.Wire.Metrics == nil {
		cfg.Wire.Metrics = cfg.Metrics
	}
	if cfg.Wire.Log == nil {
		cfg.Wire.Log = log.WithOptions(zap.WrapCore(limitLines))
	}
	s := &Server{
		cfg: cfg, wire: cfg.Wire.Defaults(), dir: dir, open: open, log: log, since: time.Now(),
		conns: map[*wire.Conn]*upstream{}, reachedAt: map[string]time.Time{}, redialling: map[string]bool{},
	}
	s.tokens.srv = s
	s.listen = cmp.Or[Network](cfg.Network, &net.ListenConfig{KeepAliveConfig: kafka.KeepAlive}).Listen
	s.dials = dials{dir: dir, timeout: cfg.DialTimeout}
	s.cache, s.closeCache = cfg.Cache, func() {}
	if s.cache == nil {
		brokers := source.New(dir.metadata, source.Config{Log: log})
		logs := watch.New(brokers)
		s.cache = cache.New(cache.Config{Source: brokers, Watch: logs, CacheBytes: cfg.ViewCacheBytes, Log: log})
		s.cfg.Truncations = truncation.New(truncation.Config{Watch: logs, Log: log})
		s.closeCache = func() {
			s.cfg.Truncations.Close()
			s.cache.Close()
			logs.Close()
			brokers.Close()
		}
	}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	s.acls = aclcache.New(s.ctx, aclcache.Config{
		TTL: cfg.Rights.Cache, LogOnly: cfg.Rights.Mode == RightsLog, Metadata: dir.metadata, Clock: s.clock, Go: s.done.Go, Log: log,
	})
	s.initFeatures()
	s.fetch = serve.New(s.ctx, serve.Config{
		Metadata: dir.metadata, Cache: s.cache, LaneTables: s.catalog.LaneTables, Truncations: s.cfg.Truncations, Unpaced: cfg.UnpacedLanes, Log: log,
		Scope: s.catalog.ScopeOf, Doubt: s.laneDoubt, Budget: s.wire.Budget, Fence: cfg.Fence, Subscribers: s.catalog.Subscribers, Rates: cfg.Rates,
	})
	return s, nil
}

// clock is the time since the server was made, in nanoseconds, and never 0.
func (s *Server) clock() int64 { return int64(time.Since(s.since)) + 1 }

// Any client can cause a log line with each connection. Beyond linesInFull in a period only every hundredth line is written, so that no
// client can fill the disk.
const (
	linePeriod   = 10 * time.Second
	linesInFull  = 100
	linesBetween = 100
)

func limitLines(core zapcore.Core) zapcore.Core {
	return zapcore.NewSamplerWithOptions(core, linePeriod, linesInFull, linesBetween)
}

// Bind binds every port, including those of brokers that are not known yet: after a restart, a client may connect straight to a broker's
// port. If one cannot be bound, none is. Clients wait until Start.
func (s *Server) Bind() error {
	host, _, err := net.SplitHostPort(s.cfg.Listen)
	if err != nil {
		return fmt.Errorf("invalid listen address %q: %w", s.cfg.Listen, err)
	}
	if err := s.bind(s.cfg.Listen, -1); err != nil {
		s.unbind()
		return err
	}
	for id := s.cfg.Ports.FirstID; id <= s.cfg.Ports.LastID(); id++ {
		port, _ := s.cfg.Ports.Port(id)
		if err := s.bind(net.JoinHostPort(host, strconv.Itoa(int(port))), id); err != nil {
			s.unbind()
			return err
		}
	}
	return nil
}

// Start begins to accept. It binds the ports unless Bind has.
func (s *Server) Start() error {
	if s.listeners == nil {
		if err := s.Bind(); err != nil {
			return err
		}
	}
	for _, l := range s.listeners {
		s.done.Go(l.accept)
	}
	return nil
}

func (s *Server) bind(addr string, broker int32) error {
	l, err := newListener(s, addr, broker)
	if err != nil {
		return fmt.Errorf("listen on %s: %w", addr, err)
	}
	s.listeners = append(s.listeners, l)
	if host, _, _ := net.SplitHostPort(addr); host == "localhost" {
		s.bindOtherLoopback(l)
	}
	return nil
}

// bindOtherLoopback binds the other address of localhost, at the same port: some clients try ::1 first, others only 127.0.0.1.
func (s *Server) bindOtherLoopback(l *listener) {
	bound, ok := l.ln.Addr().(*net.TCPAddr)
	if !ok {
		return
	}
	host := "::1"
	if bound.IP.To4() == nil {
		host = "127.0.0.1"
	}
	addr := net.JoinHostPort(host, strconv.Itoa(bound.Port))
	switch other, err := newListener(s, addr, l.broker); {
	case err == nil:
		s.listeners = append(s.listeners, other)
	case !errors.Is(err, syscall.EADDRNOTAVAIL) && !errors.Is(err, syscall.EAFNOSUPPORT): // the errors of machines without IPv6
		s.log.Warn("cannot bind the second address of localhost", zap.String("not at", addr), zap.Error(err))
	}
}

func (s *Server) unbind() {
	for _, l := range s.listeners {
		l.close()
	}
}

// Addr is the address of the bootstrap listener, once bound.
func (s *Server) Addr() net.Addr { return s.listeners[0].ln.Addr() }

// StandIns counts the client connections that use a fallback broker because their port's broker cannot be reached. It visits every
// connection.
func (s *Server) StandIns() (n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, u := range s.conns {
		u.mu.Lock()
		if u.fallback && !u.closed {
			n++
		}
		u.mu.Unlock()
	}
	return n
}

// ViewFeeds returns the cache of the topics behind views.
func (s *Server) ViewFeeds() *cache.Cache { return s.cache }

// ViewStats returns the counters of the fetch cache since the start.
func (s *Server) ViewStats() cache.Stats { return s.cache.Stats() }

// serve runs an admitted client connection to its end.
func (s *Server) serve(stop context.Context, accepted net.Conn, portID int32) {
	s.cfg.Metrics.Connections(1)
	defer s.cfg.Metrics.Connections(-1)
	counted := s.directAddr(accepted)
	defer func() { s.cfg.Limiter.Release(counted) }()
	addr, err := s.clientAddr(stop, accepted)
	if err != nil {
		s.rejectConn(stop, accepted, accepted.RemoteAddr(), err)
		return
	}
	if counted == nil && s.cfg.Limiter.Identify(addr, time.Now()) != nil { // before the TLS handshake, which is costly
		_ = accepted.Close()
		return
	}
	counted = addr
	client, err := s.identify(stop, accepted, portID)
	if err != nil {
		s.rejectConn(stop, accepted, addr, err)
		return
	}
	local, ended := s.open()
	defer ended()
	up := newUpstream(s, client.broker)
	up.socket, up.accepting = accepted, stop
	up.local = local
	if peer, err := netip.ParseAddrPort(addr.String()); err == nil {
		up.addr = peer.Addr().Unmap().WithZone("")
	}
	defer up.fetch.Close()
	defer up.produce.Close()
	defer up.client.Close()
	if s.cfg.Readers != nil {
		up.fetchNotes = s.cfg.Readers.Open()
		up.fetch.Notes = up.fetchNotes
		defer up.fetchNotes.Close()
	}
	if client.user != "" {
		up.setCertUser(client.user, peerCertificate(client.conn))
	}
	c := wire.NewConn(&s.wire, client.conn, client.broker, up, local)
	c.SetPeer(addr)
	c.SetHungUp(func() bool { return hungUp(accepted) })
	up.client.Host = c.Host()
	if !s.add(c, up) {
		c.Close()
		return
	}
	defer s.remove(c)
	c.LogEnd(c.Run())
}

func (s *Server) add(c *wire.Conn, up *upstream) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopping {
		return false
	}
	s.conns[c] = up
	s.limitNewConn(c)
	s.signalChange()
	return true
}

func (s *Server) remove(c *wire.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
	s.signalChange()
}

// Shutdown stops accepting and reading, waits for the responses in flight until ctx ends, and then closes the remaining connections. It
// returns ctx's error if there were any.
func (s *Server) Shutdown(ctx context.Context) error {
	s.mu.Lock()
	s.stopping = true
	for c := range s.conns {
		c.Drain()
	}
	s.mu.Unlock()
	s.unbind()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		s.done.Wait()
	}()
	defer s.closeCache()
	defer s.fetch.Close()
	defer s.cancel()
	select {
	case <-ended:
		return nil
	case <-ctx.Done():
	}
	s.cancel()
	s.mu.Lock()
	for c := range s.conns {
		c.Close()
	}
	s.mu.Unlock()
	<-ended
	return ctx.Err()
}
