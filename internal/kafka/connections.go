package kafka

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// maxConnections is the bound for each broker.
	maxConnections = 64
	// commitsPerConnection is the queue from which commits get a further connection. Each waits for Kafka's replication, however soon the
	// broker responds to other requests.
	commitsPerConnection = 4
	// spreadFrom is the response time below which other requests get one connection to a broker, however many wait.
	spreadFrom = slowResponse / 2
	// keepIdle is how long a connection outlives its last request.
	keepIdle = 2 * time.Minute
)

// Connections carries requests that each concern one group, and so cannot be merged. A broker serves the requests of a connection one
// after another, so a long queue gets further connections. Concurrent requests have no order. It is safe for concurrent use.
type Connections struct {
	d    *Directory
	opts []kgo.Opt
	// short reports whether a connection takes a further request, given its queue and the broker's response time.
	short func(inFlight int, each time.Duration) bool

	mu     sync.Mutex
	byAddr map[string][]*connection // nil: closed
}

type connection struct {
	client    *kgo.Client
	inFlight  int
	idle      *time.Timer
	responded atomic.Pointer[time.Time] // nil: never
}

// NewConnections dials nothing yet. The caller closes the result.
func (d *Directory) NewConnections(opts ...kgo.Opt) *Connections {
	return &Connections{d: d, opts: slices.Clip(opts), short: shortForQueries, byAddr: make(map[string][]*connection)}
}

func (d *Directory) newCommitConnections() *Connections {
	cs := d.NewConnections()
	cs.short = shortForCommits
	return cs
}

func shortForQueries(inFlight int, each time.Duration) bool {
	return each < spreadFrom || time.Duration(inFlight)*each < slowResponse
}

func shortForCommits(inFlight int, each time.Duration) bool {
	return inFlight < commitsPerConnection && time.Duration(inFlight)*each < slowResponse
}

// To returns the sender for a broker's address. It sends each request once, and as it is. A request times out only while its connection
// gets no responses: to cancel it in a queue that advances would fail all others.
func (cs *Connections) To(addr string) kmsg.Requestor { return addressee{cs, addr} }

type addressee struct {
	connections *Connections
	addr        string
}

// Request implements [kmsg.Requestor].
func (a addressee) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	c, err := a.connections.acquire(a.addr)
	if err != nil {
		return nil, err
	}
	defer a.connections.release(c)
	began := time.Now()
	ctx, cancel := withRemaining(ctx, func() time.Duration {
		silence := time.Since(began)
		if at := c.responded.Load(); at != nil {
			silence = min(silence, time.Since(*at))
		}
		return RequestTimeout + 2*a.connections.d.Patience(0) - silence // a login takes further round trips
	})
	defer cancel()
	resp, err := c.client.SeedBrokers()[0].Request(ctx, req)
	if err == nil {
		c.responded.Store(new(time.Now()))
		a.connections.d.times.recheck(a.addr, began)
	}
	return resp, err
}

// acquire takes the first connection with a short queue, so that the others become idle once the queue is gone.
func (cs *Connections) acquire(addr string) (*connection, error) {
	each := cs.d.times.of(addr)
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.byAddr == nil {
		return nil, errClosed
	}
	open := cs.byAddr[addr]
	i := slices.IndexFunc(open, func(c *connection) bool { return cs.short(c.inFlight, each) })
	var c *connection
	switch {
	case i >= 0:
		c = open[i]
	case len(open) == maxConnections:
		c = slices.MinFunc(open, func(a, b *connection) int { return a.inFlight - b.inFlight })
	default:
		client, err := cs.d.NewClient(addr, cs.opts...)
		if err != nil {
			return nil, err
		}
		c = &connection{client: client}
		c.idle = time.AfterFunc(keepIdle, func() {
			if cs.removeIdle(addr, c) {
				client.Close()
			}
		})
		cs.byAddr[addr] = append(open, c)
	}
	c.inFlight++
	return c, nil
}

func (cs *Connections) release(c *connection) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	c.inFlight--
	if cs.byAddr != nil {
		c.idle.Reset(keepIdle)
	}
}

func (cs *Connections) removeIdle(addr string, c *connection) (removed bool) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	i := slices.Index(cs.byAddr[addr], c)
	if i < 0 || c.inFlight > 0 {
		return false
	}
	cs.byAddr[addr] = slices.Delete(cs.byAddr[addr], i, i+1)
	if len(cs.byAddr[addr]) == 0 {
		delete(cs.byAddr, addr)
	}
	return true
}

// Close fails the requests in flight, and all later ones.
func (cs *Connections) Close() {
	cs.mu.Lock()
	byAddr := cs.byAddr
	cs.byAddr = nil
	cs.mu.Unlock()
	for _, open := range byAddr {
		for _, c := range open {
			c.idle.Stop()
			c.client.Close()
		}
	}
}

// Committer returns a sender of commits to a broker, on [Connections]; ok is false if the broker is not known.
func (d *Directory) Committer(broker int32) (to kmsg.Requestor, ok bool) {
	addr := d.Table().Broker(broker).Addr
	return d.commits.To(addr), addr != ""
}

// Writer returns a sender on the connections for commits, for other requests that wait for Kafka's replication.
func (d *Directory) Writer(addr string) kmsg.Requestor { return d.commits.To(addr) }
