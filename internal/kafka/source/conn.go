package source

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka"
)

const (
	// idleTimeout is how long an unused connection is kept.
	idleTimeout = time.Minute
	// A franz-go client refreshes its metadata at least once an hour, on a second connection. It is replaced before that.
	metadataMaxAge = time.Hour
	clientMaxAge   = metadataMaxAge - 2*idleTimeout
)

// conn is one connection to a broker: a franz-go client that has the broker as its seed and sends to no other. It is not safe for
// concurrent use.
type conn struct {
	timeout time.Duration     // for a response, beyond the wait that the request itself names
	heard   []*kafka.LastTime // are set when bytes arrive

	client   *kgo.Client // nil: closed
	seed     *kgo.Broker
	addr     string
	openedAt time.Time
}

func (c *conn) request(ctx context.Context, dir *kafka.Directory, broker int32, req kmsg.Request) (kmsg.Response, error) {
	addr := dir.Table().Broker(broker).Addr
	if addr == "" {
		dir.RefreshSoon()
		return nil, kafka.ErrUnknownBroker
	}
	if addr != c.addr || time.Since(c.openedAt) > clientMaxAge {
		c.close()
	}
	if c.client == nil {
		client, err := dir.NewWatchedClient(addr, c.heard, kgo.RequestTimeoutOverhead(c.timeout), kgo.MetadataMaxAge(metadataMaxAge), kgo.DisableClientMetrics())
		if err != nil {
			return nil, err
		}
		c.client = client
		c.seed = client.SeedBrokers()[0]
		c.addr = addr
		c.openedAt = time.Now()
	}
	resp, err := c.seed.Request(ctx, req)
	if err != nil && ctx.Err() == nil {
		c.close()
		dir.RefreshSoon() // the broker may have another address
	}
	return resp, err
}

func (c *conn) close() {
	if c.client != nil {
		c.client.Close()
		c.client, c.seed = nil, nil
	}
}

// idle waits for a signal, and closes the connection if that takes idleTimeout. It returns false when ctx ends.
func (c *conn) idle(ctx context.Context, wake <-chan struct{}) bool {
	timer := time.NewTimer(idleTimeout)
	defer timer.Stop()
	for {
		select {
		case <-wake:
			return true
		case <-timer.C:
			c.close()
		case <-ctx.Done():
			return false
		}
	}
}

// requestPool holds the idle connections of [Source.Request].
type requestPool struct {
	mu     sync.Mutex
	idle   []idleConn // oldest first
	closed bool
	expiry *time.Timer // closes the last connections; nil: there was none yet
}

type idleConn struct {
	*conn
	broker int32
	since  time.Time
}

// Request sends a request that may take long, and is no Fetch, on a connection that no other request waits for. The caller bounds the
// number of concurrent calls, and with it that of these connections.
func (s *Source) Request(ctx context.Context, broker int32, req kmsg.Request) (kmsg.Response, error) {
	c := s.requests.take(broker)
	defer s.requests.give(broker, c)
	return c.request(ctx, s.dir, broker, req)
}

func (p *requestPool) take(broker int32) *conn {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i, c := range slices.Backward(p.idle) {
		if c.broker == broker {
			p.idle = slices.Delete(p.idle, i, i+1)
			return c.conn
		}
	}
	return &conn{timeout: kafka.RequestTimeout}
}

func (p *requestPool) give(broker int32, c *conn) {
	p.mu.Lock()
	p.idle = append(p.idle, idleConn{c, broker, time.Now()})
	if p.expiry == nil {
		p.expiry = time.AfterFunc(idleTimeout, p.closeExpired)
	}
	p.expiry.Reset(idleTimeout)
	p.mu.Unlock()
	p.closeExpired()
}

func (p *requestPool) close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.closeExpired()
}

func (p *requestPool) closeExpired() {
	p.mu.Lock()
	n := 0
	for n < len(p.idle) && (p.closed || time.Since(p.idle[n].since) >= idleTimeout) {
		n++
	}
	expired := slices.Clone(p.idle[:n])
	p.idle = slices.Delete(p.idle, 0, n)
	p.mu.Unlock()
	for _, c := range expired {
		c.close()
	}
}
