package gateway

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/coordinatord/coordinatord/internal/auth/keypairs"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

const (
	minBackoff = 50 * time.Millisecond
	maxBackoff = time.Second
	// pairTimeout is how long a connected broker may take to accept a key pair, as long as Java's clients give it. Unlike other clients,
	// one with a pair gets nothing done without that connection, so an early failure would gain nothing.
	pairTimeout = 10 * time.Second
)

var errCutOff = errors.New("this daemon cannot reach the broker")

// dials opens connections to brokers, with a backoff for each address that has failed: with thousands of clients behind a port, a broker
// that is down must not cost each of them a timeout for each request.
type dials struct {
	dir     *Directory
	timeout time.Duration

	mu     sync.Mutex
	failed map[string]failure
}

type failure struct {
	err     error
	until   time.Time
	backoff time.Duration
}

func (d *dials) dial(ctx context.Context, addr string) (net.Conn, error) {
	return d.dialAs(ctx, addr, nil)
}

// dialAs presents a client's key pair to the broker; nil: the daemon's, if it has one.
func (d *dials) dialAs(ctx context.Context, addr string, pair *keypairs.Pair) (net.Conn, error) {
	if d.dir.metadata.Unreachable(addr) {
		return nil, fmt.Errorf("broker at %s: %w", addr, errCutOff)
	}
	d.mu.Lock()
	f, bad := d.failed[addr]
	d.mu.Unlock()
	if bad && time.Now().Before(f.until) {
		return nil, f.err
	}
	start := time.Now()
	nc, err := d.connect(ctx, addr, pair)
	if errors.Is(err, errPairRefused) {
		return nil, err // a backoff would lock out the other users
	}
	if err != nil && ctx.Err() != nil {
		return nil, err // the client has gone, which says nothing about the broker
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if err == nil {
		delete(d.failed, addr)
		return nc, nil
	}
	err = fmt.Errorf("broker at %s: %w", addr, err)
	// The backoff lasts as long as the failed dial, up to its timeout. So a broker that drops SYNs blocks a connection, and its group
	// requests, at most half of the time.
	wait := min(max(2*f.backoff, minBackoff), maxBackoff)
	wait = max(wait, min(time.Since(start), d.timeout))
	if d.failed == nil {
		d.failed = map[string]failure{}
	}
	d.failed[addr] = failure{err: err, backoff: wait, until: time.Now().Add(wait)}
	d.dir.metadata.Failed(addr)
	return nil, err
}

// connect opens a connection, with TLS if that is configured.
func (d *dials) connect(ctx context.Context, addr string, pair *keypairs.Pair) (net.Conn, error) {
	dialling, cancel := context.WithTimeout(ctx, d.timeout)
	defer cancel()
	nc, err := kafka.Security(d.dir.cfg.Security).Dial(dialling, addr)
	if err != nil {
		return nil, err
	}
	setUserTimeout(nc)
	config := kafka.Security(d.dir.cfg.Security).TLSConfig()
	if config == nil {
		return nc, nil
	}
	var c net.Conn
	if pair == nil {
		c, err = encrypt(dialling, nc, addr, config)
	} else {
		accepting, stop := context.WithTimeout(ctx, d.dir.metadata.Patience(max(pairTimeout, d.timeout)))
		defer stop()
		c, err = encryptAs(accepting, nc, addr, config, pair)
	}
	if err != nil {
		_ = nc.Close() // never used
	}
	return c, err
}

// mayDial reports whether an address is outside its backoff.
func (d *dials) mayDial(addr string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return addr != "" && !time.Now().Before(d.failed[addr].until)
}
