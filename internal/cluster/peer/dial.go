package peer

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/coordinatord/coordinatord/internal/cluster/version"
)

// RefusedError is the refusal of a handshake.
type RefusedError struct {
	Status Status
	Node   uint64 // the other side's node id
	Reason string // the reason, for the operator
}

// Error returns the reason.
func (e *RefusedError) Error() string { return e.Reason }

// Temporary reports whether a retry may succeed without a change of configuration.
func (e *RefusedError) Temporary() bool { return e.Status == StatusNotReady }

// Dial connects to the peer port at addr (host:port) and completes the handshake. id is the expected node id; 0 accepts any node. A
// refusal, by either side, is a [*RefusedError].
func (p *Port) Dial(ctx context.Context, kind Kind, addr string, id uint64) (*Conn, error) {
	d := Dialer{NodeID: p.cfg.NodeID, ClusterID: p.cfg.ClusterID(), Network: p.cfg.Network}
	if p.cfg.TLS != nil {
		d.TLS = p.cfg.TLS()
	}
	return d.Dial(ctx, kind, addr, id)
}

// Dialer connects to peer ports without listening on one. An operator's command has node id 0.
type Dialer struct {
	NodeID    uint64
	ClusterID string
	TLS       *tls.Config
	Network   Network // nil: TCP
}

// Dial is Port.Dial.
func (d *Dialer) Dial(ctx context.Context, kind Kind, addr string, id uint64) (*Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	raw, err := cmp.Or(d.Network, TCP).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	c, err := d.handshake(ctx, raw, kind, addr, id)
	if err != nil {
		_ = raw.Close()
		return nil, err
	}
	return c, nil
}

func (d *Dialer) handshake(ctx context.Context, raw net.Conn, kind Kind, addr string, id uint64) (*Conn, error) {
	end := context.AfterFunc(ctx, func() { _ = raw.SetDeadline(time.Unix(1, 0)) })
	defer end()
	conn := raw
	if d.TLS != nil {
		t := tls.Client(raw, d.clientTLS(addr))
		if err := t.HandshakeContext(ctx); err != nil {
			return nil, fmt.Errorf("the TLS handshake with %s failed: %w", addr, explainTLSError(err))
		}
		conn = t
	}
	h := hello{low: version.Minimum, high: version.Current, kind: kind, from: d.NodeID, to: id, cluster: d.ClusterID}
	if _, err := conn.Write(h.bytes()); err != nil {
		return nil, fmt.Errorf("the handshake with %s was not finished: %w", addr, err)
	}
	w, err := readWelcome(conn)
	if err != nil {
		return nil, fmt.Errorf("the server at %s does not answer as a daemon's --raft-listen does: %w", addr, explainDisconnect(err))
	}
	switch {
	case w.status != StatusOK:
		return nil, &RefusedError{Status: w.status, Node: w.node, Reason: fmt.Sprintf("%s refuses: %s", addr, w.reason)}
	case w.version < version.Minimum || w.version > version.Current:
		return nil, &RefusedError{StatusVersion, w.node, fmt.Sprintf("%s chose version %d of the daemons' protocol, which was not offered", addr, w.version)}
	case id != 0 && w.node != id:
		return nil, &RefusedError{StatusNode, w.node, fmt.Sprintf("node %d answers at %s, and node %d was expected there", w.node, addr, id)}
	case w.cluster != "" && d.ClusterID != "" && w.cluster != d.ClusterID:
		return nil, &RefusedError{StatusCluster, w.node, fmt.Sprintf("node %d at %s is beside Kafka cluster %q, and this one is beside %q", w.node, addr, w.cluster, d.ClusterID)}
	}
	if !end() {
		return nil, context.Cause(ctx)
	}
	_ = raw.SetDeadline(time.Time{})
	return &Conn{Conn: conn, peer: w.node, version: w.version, cluster: w.cluster}, nil
}

// explainDisconnect turns a timeout or disconnect during the handshake into a readable error.
func explainDisconnect(err error) error {
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Errorf("the peer did not respond within %v", handshakeTimeout)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.ECONNRESET):
		return errors.New("the peer closed the connection in the middle of the handshake")
	}
	return err
}

// explainTLSError turns the error of a peer that does not speak TLS into a readable one.
func explainTLSError(err error) error {
	if _, ok := errors.AsType[tls.RecordHeaderError](err); ok {
		return errors.New("the other side speaks without TLS")
	}
	return explainDisconnect(err)
}

func hostOf(a net.Addr) string {
	host, _, err := net.SplitHostPort(a.String())
	if err != nil {
		return a.String()
	}
	return host
}
