package kafka

import (
	"context"
	"maps"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
)

// A timeout towards Kafka has a base, which suits a fast broker and finds a dead one soon, and grows with the measured response time.

const (
	// patienceFactor covers a request that is in flight, the caller's own, and a handshake for a new connection.
	patienceFactor = 4
	// maxResponseTime bounds an estimate, so that a timeout grows by no more than the default request.timeout.ms of clients.
	maxResponseTime = 30 * time.Second / patienceFactor
	// measuredFor is how long an estimate holds without a response.
	measuredFor = 2 * time.Minute
	// measureAfter is how long a request must have waited in vain for its broker to be measured.
	measureAfter = time.Second
)

// responseTimes measures how long brokers take for the daemon's own requests. Requests without a response do not count: patience is for
// a slow broker, not for a dead one.
type responseTimes struct {
	d *Directory

	mu        sync.RWMutex
	byAddr    map[string]responseTime
	measuring map[string]bool // by address
	closed    bool
	running   sync.WaitGroup
}

// responseTime has the last two samples of an address.
type responseTime struct {
	last, before time.Duration
	at           time.Time
}

func (t responseTime) estimate() time.Duration {
	if time.Since(t.at) >= measuredFor {
		return 0
	}
	return min(max(t.last, t.before), maxResponseTime)
}

func (r *responseTimes) init(d *Directory) {
	r.d = d
	r.byAddr = make(map[string]responseTime)
	r.measuring = make(map[string]bool)
}

// close waits for the measurements in flight, whose context has ended.
func (r *responseTimes) close() {
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	r.running.Wait()
}

func (r *responseTimes) of(addr string) time.Duration {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.byAddr[addr].estimate()
}

// OnBrokerE2E implements kgo.HookBrokerE2E. Only requests count that a broker answers at once.
func (r *responseTimes) OnBrokerE2E(broker kgo.BrokerMetadata, key int16, e kgo.BrokerE2E) {
	if k := kmsg.Key(key); k != kmsg.Metadata && k != kmsg.ListOffsets && k != kmsg.ApiVersions {
		return
	}
	addr, took := net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port))), e.ReadWait+e.TimeToRead
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case e.Err() == nil:
		old, known := r.byAddr[addr]
		if !known {
			maps.DeleteFunc(r.byAddr, func(_ string, t responseTime) bool { return t.estimate() == 0 })
		}
		r.byAddr[addr] = responseTime{last: took, before: old.last, at: time.Now()}
	case took >= measureAfter:
		r.startMeasuring(addr)
	}
}

// recheck measures a broker that counts as fast, if it has responded slowly while another one is slow. Requests for groups yield no
// samples, so they would go on queueing on one connection.
func (r *responseTimes) recheck(addr string, sent time.Time) {
	if time.Since(sent) < slowResponse || !r.d.Slow() {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if t := r.byAddr[addr]; t.estimate() < spreadFrom && t.at.Before(sent) {
		r.startMeasuring(addr)
	}
}

// startMeasuring needs r.mu held.
func (r *responseTimes) startMeasuring(addr string) {
	if !r.measuring[addr] && !r.closed {
		r.measuring[addr] = true
		r.running.Go(func() { r.measure(addr) })
	}
}

// measure sends requests with the longest timeout. A broker that takes longer than the base would otherwise never yield a sample.
func (r *responseTimes) measure(addr string) {
	defer func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.measuring, addr)
	}()
	const timeout = patienceFactor * maxResponseTime
	client, err := newClient([]string{addr}, r.d.cfg.Security, zap.NewNop(), kgo.WithHooks(r), kgo.RequestTimeoutOverhead(timeout))
	if err != nil {
		return
	}
	defer client.Close()
	if probe(r.d.shutdown, client, timeout) == nil { // the hook takes the samples
		_ = probe(r.d.shutdown, client, timeout) // displaces that of a broker that was only paused
	}
}

// clientOptions make a client report its response times, and wait longer for a slow broker.
// Each of heard is set whenever bytes arrive.
func (r *responseTimes) clientOptions(heard ...*LastTime) []kgo.Opt {
	return []kgo.Opt{kgo.WithHooks(r), kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
		nc, err := r.d.cfg.Security.dialClient(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return &patientConn{nc, r, addr, heard}, nil
	})}
}

// patientConn extends read deadlines, because a franz-go client has one timeout for its lifetime and for all brokers.
type patientConn struct {
	net.Conn
	times *responseTimes
	addr  string
	heard []*LastTime
}

func (c *patientConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		for _, h := range c.heard {
			h.Set(time.Now())
		}
	}
	return n, err
}

func (c *patientConn) SetReadDeadline(t time.Time) error {
	if t.After(time.Now()) { // any other one interrupts a read, or clears the deadline
		t = t.Add(patienceFactor * c.times.of(c.addr))
	}
	return c.Conn.SetReadDeadline(t)
}

// ResponseTime returns how long a broker has recently taken to respond; 0 if it is not known. It never blocks.
func (d *Directory) ResponseTime(broker int32) time.Duration {
	return d.times.of(d.Table().Broker(broker).Addr)
}

// Patience returns how long to wait for a request to any broker: base, which suits a fast cluster, plus a few response times of the
// slowest broker, 30 s at most.
func (d *Directory) Patience(base time.Duration) time.Duration {
	d.times.mu.RLock()
	defer d.times.mu.RUnlock()
	var slowest time.Duration
	for _, t := range d.times.byAddr {
		slowest = max(slowest, t.estimate())
	}
	return base + patienceFactor*slowest
}
