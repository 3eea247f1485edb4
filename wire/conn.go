package wire

import (
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
	"time"

	"go.uber.org/zap"
)

// Conn is the loop of one client connection: a goroutine that reads requests and hands each to the broker or to Local, and one that
// writes the responses in request order.
type Conn struct {
	cfg        *Config
	nc         net.Conn
	up         AuthorizingUpstream
	peeker     Peeker        // up, or nil
	produces   ProducePeeker // likewise
	local      Local
	broker     int32
	peer       net.Addr // the client's
	host       string
	rd         *Reader
	wr         *Writer
	unfinished share  // of Config.whole, for the present request; owned by the reader
	between    bool   // the reader is between two requests; owned by the reader
	client     string // the client id that the requests carry; kept so that equal ones need no allocation

	hungUp    func() bool // may be nil
	takenAt   time.Time   // when the present request was begun; owned by the reader
	heldUntil time.Time   // see noteHeld; likewise

	mu        sync.Mutex
	change    sync.Cond // wakes the reader: an entry was removed, or the connection closed
	ready     sync.Cond // wakes the writer: the first response is ready, or the connection closed
	queue     fifo
	own       int   // entries of Local in the queue
	served    bool  // Local has had at least one request
	exclusive bool  // one of them blocks other local requests until its response is written
	held      int64 // bytes of requests that the queue keeps in memory
	idle      bool  // the reader waits for the next request; only it writes this
	leaving   bool  // close the connection as soon as it is idle
	ended     bool  // the reader has ended: the writer ends once the queue is empty
	closed    bool
	cause     error  // why it was closed
	stop      func() // ends acquire's wait

	current       entry     // owned by the writer: the entry whose response is being written
	producedAt    time.Time // owned by the writer: when it last forwarded a Produce response
	reportedBytes [2]uint64 // bytes in and out already reported to the metrics
}

// errClosing ends a wait because the connection was closed; Conn.cause has the reason.
var errClosing = errors.New("the connection is closed")

// NewConn returns the loop of nc, which Run drives. broker is the id of the broker whose port nc came in on, -1 for the
// bootstrap port. cfg has passed through [Config.Defaults]. Unless up is an [AuthorizingUpstream], every request is permitted.
func NewConn(cfg *Config, nc net.Conn, broker int32, up Upstream, local Local) *Conn {
	authorizing, ok := up.(AuthorizingUpstream)
	if !ok {
		authorizing = permitAll{up}
	}
	c := NewAuthorizedConn(cfg, nc, broker, authorizing, local)
	c.peeker, _ = up.(Peeker) // permitAll hides it
	c.produces, _ = up.(ProducePeeker)
	return c
}

// NewAuthorizedConn is [NewConn] for callers that depend on authorization: an upstream without Permit does not compile.
func NewAuthorizedConn(cfg *Config, nc net.Conn, broker int32, up AuthorizingUpstream, local Local) *Conn {
	c := &Conn{cfg: cfg, nc: nc, up: up, local: local, broker: broker}
	c.SetPeer(nc.RemoteAddr())
	c.peeker, _ = up.(Peeker)
	c.produces, _ = up.(ProducePeeker)
	c.change.L, c.ready.L = &c.mu, &c.mu
	c.rd = NewReader(nc, c.beforeWait)
	c.wr = NewWriter(nc, cfg.ProgressTimeout)
	return c
}

// Run serves the connection until it ends and closes it. It returns the reason, nil for a client that has closed it.
func (c *Conn) Run() error {
	written := make(chan struct{})
	go func() {
		defer close(written)
		err := c.writeResponses()
		c.linger()
		c.close(err)
	}()
	err := c.readRequests()
	if l, ok := c.local.(Leaver); ok && !errors.Is(err, errInterrupted) {
		l.Left()
	}
	// EOF may directly follow the last requests, in which case no wait has flushed them to the broker.
	unsent := c.up.Flush()
	if errors.Is(err, io.EOF) || errors.Is(err, errInterrupted) || errors.Is(err, errIdle) {
		err = unsent
	}
	c.mu.Lock()
	c.ended = true
	if c.closed {
		err = c.cause // the reader's error is only a consequence
	} else if c.queue.n > 0 && !c.rd.interrupted.Load() { // after Drain the client still waits, and the caller sets the limit
		t := time.AfterFunc(c.cfg.DrainTimeout, func() { c.close(errDrain) })
		defer t.Stop()
	}
	c.ready.Signal()
	c.mu.Unlock()
	<-written
	c.mu.Lock() // responses may still arrive, from any goroutine
	for ; c.queue.n > 0; c.queue.pop() {
		e := c.queue.first()
		e.large.release()
		e.done()
	}
	c.mu.Unlock()
	c.rd.Release()
	c.wr.Release()
	c.count()
	if err == nil {
		err = c.cause
	}
	if errors.Is(err, errClosing) {
		err = nil
	}
	return err
}

var errDrain = errors.New("timed out writing the last responses")

// Drain stops reading; the connection ends when all requests read so far are answered, or at Close. It may be called from any
// goroutine.
func (c *Conn) Drain() { c.rd.Interrupt() }

// Broker returns the id of the broker whose port the client came to, -1 for the bootstrap port.
func (c *Conn) Broker() int32 { return c.broker }

// Served reports whether the connection has carried a request for Local.
func (c *Conn) Served() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.served
}

// Leave closes the connection as soon as it is idle: no response is outstanding, and no request has begun. Until then it serves
// requests as before. It may be called from any goroutine.
func (c *Conn) Leave() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leaving = true
	c.leave()
}

// leave has the reader check whether the connection is idle: an unread request may have arrived. The caller holds mu.
func (c *Conn) leave() {
	if c.leaving && c.idle && c.queue.n == 0 {
		c.rd.Wake()
	}
}

// Close ends the connection at once. It may be called from any goroutine.
func (c *Conn) Close() { c.close(errClosing) }

func (c *Conn) close(cause error) {
	c.mu.Lock()
	if c.closed {
		c.mu.Unlock()
		return
	}
	c.closed, c.cause = true, cause
	if c.stop != nil {
		c.stop()
	}
	c.change.Broadcast()
	c.ready.Broadcast()
	c.mu.Unlock()
	_ = c.nc.Close() // nothing to do about an error; the peer sees the close
	c.up.Close()
}

// beforeWait runs before the reader blocks, and flushes the buffered requests to the broker.
func (c *Conn) beforeWait() error {
	c.count()
	if c.between && c.rd.Buffered() == 0 {
		c.mu.Lock()
		c.idle = true
		leave := c.leaving && c.queue.n == 0
		c.mu.Unlock()
		if leave {
			return errIdle
		}
	}
	return c.up.Flush()
}

// errIdle ends an idle connection after Leave.
var errIdle = errors.New("the connection is idle")

// awake is called when the reader's wait for the next request has ended, by a request or by leave.
func (c *Conn) awake() error {
	if !c.idle {
		return nil
	}
	c.mu.Lock()
	c.idle = false
	c.mu.Unlock()
	return c.rd.Calm()
}

// count hands the bytes since the last call to the metrics; it is called by the reader.
func (c *Conn) count() {
	in := c.rd.Total()
	c.cfg.Metrics.Bytes(int(in-c.reportedBytes[0]), 0)
	c.reportedBytes[0] = in
}

// LogEnd logs a connection that ended with an error. An ordinary disconnect is logged at debug level only.
func (c *Conn) LogEnd(err error) {
	if err == nil {
		return
	}
	level := zap.WarnLevel
	for _, usual := range []error{io.EOF, io.ErrUnexpectedEOF, syscall.ECONNRESET, syscall.EPIPE, errDrain, errAbandoned} {
		if errors.Is(err, usual) {
			level = zap.DebugLevel
		}
	}
	c.cfg.Log.Log(level, "closed a client's connection", zap.Stringer("peer", c.peer), zap.Int32("broker", c.broker),
		zap.String("client", c.client), zap.Error(err))
}
