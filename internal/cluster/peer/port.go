package peer

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/cluster/version"
)

// Config configures a Port.
type Config struct {
	NodeID    uint64        // at least 1
	Listen    string        // --raft-listen, host:port
	Advertise string        // the address that other nodes dial, host:port; empty: the bound address
	ClusterID func() string // Kafka's cluster.id if it is known; nil or "": not known yet
	// TLS returns the configuration for both roles, with this node's certificate, and the CA in RootCAs and ClientCAs. It is called
	// for each connection. nil: no TLS.
	TLS     func() *tls.Config
	Names   *Names      // the accepted certificate names, with TLS; nil: any certificate of the CA
	Logger  *zap.Logger // nil: none
	Network Network     // nil: TCP

	// Screen decides on the other side of a Raft connection whose handshake leaves open whether that is older than [version.Minimum].
	// addr is empty if the other side has dialled. A [*RefusedError] refuses the connection. nil: all are accepted.
	Screen func(ctx context.Context, node uint64, addr string) error
}

const (
	handshakeTimeout = 5 * time.Second
	maxOpening       = 64  // connections whose handshake is under way
	maxOpen          = 512 // connections that were accepted: a cluster needs about a dozen a node
	acceptPause      = 100 * time.Millisecond
)

// Conn is a connection whose handshake has succeeded.
type Conn struct {
	net.Conn
	port    *Port // nil on the dialling side
	peer    uint64
	version version.Version // the highest that both sides speak
	cluster string
	unnamed bool
}

// PeerID returns the node id of the other side; 0 for an operator's command.
func (c *Conn) PeerID() uint64 { return c.peer }

// ClusterID returns Kafka's cluster.id as the other side knows it; empty if it does not know it yet.
func (c *Conn) ClusterID() string { return c.cluster }

// Unnamed reports that the peer's certificate names no known member, while the members are not known yet. Such a peer may only ask
// whether this node is empty.
func (c *Conn) Unnamed() bool { return c.unnamed }

// Close implements net.Conn.
func (c *Conn) Close() error {
	if c.port != nil {
		c.port.untrack(c)
	}
	return c.Conn.Close()
}

// Port is one node's peer listener, and its dialer to the other nodes.
type Port struct {
	cfg      Config
	listener net.Listener
	refusals limiter
	stop     context.CancelFunc // ends handshakes
	ctx      context.Context
	opening  chan struct{}
	wg       sync.WaitGroup

	mu       sync.Mutex
	handlers map[Kind]func(*Conn)
	open     map[*Conn]struct{}
	closed   bool
	stream   *streamLayer
}

// Listen binds the port. Until the handler of a kind is set, its connections are refused with a retriable status.
func Listen(ctx context.Context, cfg Config) (*Port, error) {
	if cfg.Logger == nil {
		cfg.Logger = zap.NewNop()
	}
	if cfg.ClusterID == nil {
		cfg.ClusterID = func() string { return "" }
	}
	if cfg.NodeID == 0 {
		return nil, errors.New("peer: the node id must be at least 1")
	}
	l, err := cmp.Or(cfg.Network, TCP).Listen(ctx, "tcp", cfg.Listen)
	if err != nil {
		return nil, err
	}
	p := &Port{
		cfg: cfg, listener: l, opening: make(chan struct{}, maxOpening), handlers: map[Kind]func(*Conn){}, open: map[*Conn]struct{}{},
		refusals: limiter{last: map[string]time.Time{}},
	}
	p.ctx, p.stop = context.WithCancel(context.Background())
	p.wg.Go(p.accept)
	return p, nil
}

// Addr returns the bound address.
func (p *Port) Addr() net.Addr { return p.listener.Addr() }

// Handle sets the handler for accepted connections of a kind: f is called on its own goroutine for each, owns the connection and
// closes it. Port.Close closes those that are open, and waits until every f has returned.
func (p *Port) Handle(kind Kind, f func(*Conn)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.handlers[kind] = f
}

// StreamLayer returns the port as Raft sees it: the addresses that it is asked to dial have the form id@host:port, or
// id@host:port,host:port where a node has several, which are tried in turn. Each call returns the same layer;
// closing it leaves the port open.
func (p *Port) StreamLayer() raft.StreamLayer {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.stream == nil {
		p.stream = newStreamLayer(p)
		p.handlers[Raft] = p.stream.offer
	}
	return p.stream
}

// Close stops accepting, closes the accepted connections, and waits for the handlers.
func (p *Port) Close() error {
	p.mu.Lock()
	if p.closed {
		p.mu.Unlock()
		return nil
	}
	p.closed = true
	stream := p.stream
	open := make([]*Conn, 0, len(p.open))
	for c := range p.open {
		open = append(open, c)
	}
	p.mu.Unlock()
	err := p.listener.Close()
	p.stop()
	if stream != nil {
		_ = stream.Close()
	}
	for _, c := range open {
		_ = c.Conn.Close()
	}
	p.wg.Wait()
	return err
}

func (p *Port) untrack(c *Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.open, c)
}

// accept takes connections as long as not too many are in their handshake.
func (p *Port) accept() {
	for {
		select {
		case p.opening <- struct{}{}:
		case <-p.ctx.Done():
			return
		}
		conn, err := p.listener.Accept()
		if err != nil {
			<-p.opening
			if errors.Is(err, net.ErrClosed) {
				return
			}
			p.cfg.Logger.Warn("cannot accept a connection on the port for daemons", zap.Error(err))
			select { // out of file descriptors, most likely
			case <-p.ctx.Done():
				return
			case <-time.After(acceptPause):
			}
			continue
		}
		p.wg.Go(func() { p.serve(conn) })
	}
}

// serve runs the handshake of an accepted connection and hands it to its kind's handler.
func (p *Port) serve(raw net.Conn) {
	c, handle, err := p.handshake(raw)
	<-p.opening
	if err != nil {
		_ = raw.Close()
		if p.ctx.Err() == nil && p.refusals.allow(hostOf(raw.RemoteAddr()), err.Error()) {
			p.cfg.Logger.Warn("a connection to the port for daemons was refused",
				zap.Stringer("from", raw.RemoteAddr()), zap.Error(err))
		}
		return
	}
	handle(c)
}

// handshake reads the hello and sends the welcome.
func (p *Port) handshake(raw net.Conn) (*Conn, func(*Conn), error) {
	_ = raw.SetDeadline(time.Now().Add(handshakeTimeout)) // first, or it could replace the deadline of a closing port
	end := context.AfterFunc(p.ctx, func() { _ = raw.SetDeadline(time.Unix(1, 0)) })
	defer end()
	conn := raw
	var shown *x509.Certificate
	if p.cfg.TLS != nil {
		t := tls.Server(raw, p.serverTLS())
		if err := t.HandshakeContext(p.ctx); err != nil {
			return nil, nil, explainTLSError(err)
		}
		conn, shown = t, t.ConnectionState().PeerCertificates[0]
	}
	h, err := readHello(conn)
	if err != nil {
		return nil, nil, explainDisconnect(err)
	}
	c := &Conn{Conn: conn, port: p, peer: h.from, version: min(h.high, version.Current), cluster: h.cluster}
	w := welcome{version: c.version, node: p.cfg.NodeID}
	w.status, w.reason = p.checkCertificate(c, h.kind, shown)
	if w.status == StatusOK {
		w.cluster = p.cfg.ClusterID()
		w.status, w.reason = p.checkHello(h, w.cluster)
	}
	var handle func(*Conn)
	if w.status == StatusOK {
		handle, w.status, w.reason = p.admit(c, h.kind)
	}
	if w.status == StatusOK && h.kind == Raft {
		// A daemon that cannot be asked is let in: its address may be unknown or out of date, and this node sends records and requests
		// for votes only on connections that it has dialled.
		if refused, ok := errors.AsType[*RefusedError](p.screen(p.ctx, c, "")); ok {
			p.untrack(c)
			w.status, w.reason = refused.Status, refused.Reason
		}
	}
	if _, err := conn.Write(w.bytes()); err != nil {
		_ = c.Close()
		return nil, nil, fmt.Errorf("the handshake was not finished: %w", err)
	}
	if w.status != StatusOK {
		return nil, nil, &RefusedError{Status: w.status, Node: h.from, Reason: w.reason}
	}
	if !end() {
		_ = c.Close()
		return nil, nil, net.ErrClosed
	}
	_ = raw.SetDeadline(time.Time{})
	return c, handle, nil
}

// checkHello accepts or refuses a handshake.
func (p *Port) checkHello(h *hello, cluster string) (Status, string) {
	switch {
	case h.low > version.Current || h.high < version.Minimum:
		return StatusVersion, fmt.Sprintf("node %d speaks versions %d to %d of the daemons' protocol, and node %d speaks %d to %d",
			h.from, h.low, h.high, p.cfg.NodeID, version.Minimum, version.Current)
	case h.to != 0 && h.to != p.cfg.NodeID:
		return StatusNode, fmt.Sprintf("node %d looks for node %d, and this is node %d: an address in --cluster belongs to another node", h.from, h.to, p.cfg.NodeID)
	case h.from == p.cfg.NodeID:
		return StatusDuplicateID, fmt.Sprintf("two daemons are node %d: each needs a --node-id of its own", h.from)
	case h.from == 0 && h.kind != Admin:
		return StatusNode, "a daemon has a node id of at least 1"
	case h.cluster != "" && cluster != "" && h.cluster != cluster:
		return StatusCluster, fmt.Sprintf("node %d is beside Kafka cluster %q, and node %d is beside %q", h.from, h.cluster, p.cfg.NodeID, cluster)
	case h.shard != 0:
		return StatusKind, fmt.Sprintf("node %d asks for shard %d, and there is only shard 0", h.from, h.shard)
	}
	return StatusOK, ""
}

// screen calls [Config.Screen] if it must. Every release up to v0.5.0 speaks version 1.
func (p *Port) screen(ctx context.Context, c *Conn, addr string) error {
	if c.version > version.V1 || p.cfg.Screen == nil {
		return nil
	}
	return p.cfg.Screen(ctx, c.peer, addr)
}

// admit registers an accepted connection.
func (p *Port) admit(c *Conn, kind Kind) (func(*Conn), Status, string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed {
		return nil, StatusNotReady, fmt.Sprintf("node %d is stopping", p.cfg.NodeID)
	}
	if kind < Raft || kind > Redirect {
		return nil, StatusKind, fmt.Sprintf("node %d does not know connections of %s", p.cfg.NodeID, kind)
	}
	handle := p.handlers[kind]
	if handle == nil {
		return nil, StatusNotReady, fmt.Sprintf("node %d is not ready for %s connections", p.cfg.NodeID, kind)
	}
	if len(p.open) >= maxOpen {
		return nil, StatusNotReady, fmt.Sprintf("node %d has %d connections of daemons open already", p.cfg.NodeID, maxOpen)
	}
	p.open[c] = struct{}{}
	return handle, StatusOK, ""
}
