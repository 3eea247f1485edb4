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

// This file runs one client connection from its start to its end. Kafka promises responses in the order of the requests. Here they come
// from three sources, each at its own pace: the broker ([Upstream]), the group coordinator ([Local]), and the gateway itself. So each
// request takes a place in one queue, and responses are written only from the head of that queue.
//
// For example, a client sends a Fetch with correlation id 1, and then an OffsetCommit with id 2. The Fetch is forwarded, and the broker
// holds it for 500 ms. The commit goes to Local without waiting, and is answered after 2 ms. Its response stays in the second place of the
// queue while the writer waits for the broker. At 500 ms the client gets response 1, and then response 2.
//
// Two goroutines do the work, the *reader* and the *writer*:
//
//  1. [Conn.Run] starts the writer, and itself becomes the reader (readRequests, in request.go).
//  2. The reader routes a request, takes a place for it (enqueue), and hands it to the broker or to Local, or responds itself. A Produce
//     with acks=0 has no response, and takes no place.
//  3. The writer (writeResponses, in response.go) waits for the response at the head of the queue, writes it, and frees the place.
//  4. When the reader ends, Run lets the writer finish the queue. The writer then closes both sockets, and Run frees what is left.
//
// A connection ends in one of these ways:
//
//   - The client stops sending, or a request causes an error. The outstanding responses get [Config.DrainTimeout], 5 s by default.
//   - [Conn.Drain] stops the reader at once, as at a shutdown. The outstanding responses get as long as the caller allows.
//   - [Conn.Leave] goes on serving until a moment at which nothing is outstanding, so that no request is cut off.
//   - [Conn.Close], or an error of the writer, closes both sockets at once. Outstanding responses are lost.
//
// The invariants are:
//
//   - A request has its place before it is handed on, so the queue is in request order whichever response is ready first. A client fails on
//     a response with an unexpected correlation id.
//   - The queue is bounded, by default to 256 requests and 16 MiB. When it is full the reader waits, and further requests stay in the
//     socket. Otherwise a client that reads no responses could fill the daemon's memory.
//   - Before the reader waits for the client or for a place, it flushes the requests that are buffered for the broker (beforeWait,
//     enqueue). Otherwise the writer would wait for the response to a request that the broker has never received.
//   - The memory that an entry holds is released even if its response is never written. It counts against budgets that all connections
//     share, so a leak would in the end stall them all.
//
// The reader owns rd and the sending side of the upstream. The writer owns wr and the receiving side. Conn.mu guards the queue, the
// responses in it, and the flags that end the connection, and is not held while either goroutine reads or writes a socket. Local may
// respond from any goroutine: it only stores the response and wakes the writer, so a slow client never delays the coordinator.

// Conn serves one client connection. One goroutine reads the requests and hands each to the broker or to [Local]. Another writes the
// responses in request order.
type Conn struct {
	cfg        *Config
	nc         net.Conn
	up         AuthorizingUpstream
	peeker     Peeker        // up, if it implements this interface; otherwise nil
	produces   ProducePeeker // up, if it implements this interface; otherwise nil
	local      Local
	broker     int32
	peer       net.Addr // the client's address
	host       string   // peer in Kafka's form, such as "/127.0.0.1"
	rd         *Reader
	wr         *Writer
	unfinished share  // the memory reserved for a large request until it is handed on; owned by the reader
	between    bool   // no byte of the next request has been seen yet; owned by the reader
	client     string // the latest client id, kept so that an equal one needs no allocation; owned by the reader

	hungUp    func() bool // see [Conn.SetHungUp]; may be nil
	takenAt   time.Time   // when the reader began to handle the present request; owned by the reader
	heldUntil time.Time   // when a slow request last held up the reader (abandoned.go); owned by the reader

	mu        sync.Mutex
	change    sync.Cond // wakes the reader: an entry was removed, a response awaits its Finish, or the connection closed
	ready     sync.Cond // wakes the writer: the first response is ready, the reader has ended, or the connection closed
	queue     fifo      // one entry for each response that has yet to be written, in request order
	own       int       // how many entries of the queue are requests for Local
	served    bool      // see [Conn.Served]
	exclusive bool      // the queue has a request for Local that is not pipelined, so further ones for Local wait
	held      int64     // the bytes of requests and responses that the queue keeps in memory
	idle      bool      // the reader waits for a new request; only the reader writes this, so it may read it without mu
	leaving   bool      // Leave was called
	ended     bool      // the reader has ended, so the writer ends once the queue is empty
	closed    bool
	cause     error  // the reason given to the first call of close; nil after an orderly end
	stop      func() // cancels the reader's wait for memory in acquire; may be nil

	current       entry     // owned by the writer: the entry whose response is being written
	producedAt    time.Time // owned by the writer: when it last forwarded a Produce response
	reportedBytes [2]uint64 // the bytes already reported to the metrics: [0] in, by the reader; [1] out, by the writer
}

// errClosing ends a wait because the connection was closed; Conn.cause has the reason.
var errClosing = errors.New("the connection is closed")

// NewConn returns a Conn for nc, which does nothing until [Conn.Run]. broker is the id of the broker whose port the client came to, or -1
// for the bootstrap port. cfg must be a result of [Config.Defaults].
func NewConn(cfg *Config, nc net.Conn, broker int32, up AuthorizingUpstream, local Local) *Conn {
	c := &Conn{cfg: cfg, nc: nc, up: up, local: local, broker: broker}
	c.SetPeer(nc.RemoteAddr())
	c.peeker, _ = up.(Peeker)
	c.produces, _ = up.(ProducePeeker)
	c.change.L, c.ready.L = &c.mu, &c.mu
	c.rd = NewReader(nc, c.beforeWait)
	c.wr = NewWriter(nc, cfg.ProgressTimeout)
	return c
}

// Run serves the connection until it ends, and closes it. It returns the reason, which is nil if the client has closed the connection or
// was idle for too long, or if Drain, Leave or Close has ended it without a further error.
func (c *Conn) Run() error {
	written := make(chan struct{})
	go func() {
		defer close(written)
		err := c.writeResponses()
		c.linger()
		c.close(err)
	}()
	err := c.readRequests()
	// After Drain the client has not left: it still waits for its responses, so Local must not give up its requests.
	if l, ok := c.local.(Leaver); ok && !errors.Is(err, errInterrupted) {
		l.Left()
	}
	// Requests for the broker are flushed when the reader waits. If EOF directly follows the last of them, it has not waited.
	unsent := c.up.Flush()
	// These are the orderly ends of the reader. They are errors only if the last requests could not be sent.
	if errors.Is(err, io.EOF) || errors.Is(err, errInterrupted) || errors.Is(err, errIdle) {
		err = unsent
	}
	c.mu.Lock()
	c.ended = true
	if c.closed {
		err = c.cause // the close came first, and the reader's error is only its consequence
	} else if c.queue.n > 0 && !c.rd.interrupted.Load() {
		// The client may be gone, so the outstanding responses get a time limit. After Drain the client still waits for them, and it is the
		// caller of Drain that sets the limit.
		t := time.AfterFunc(c.cfg.DrainTimeout, func() { c.close(errDrain) })
		defer t.Stop()
	}
	c.ready.Signal()
	c.mu.Unlock()
	<-written
	// Release the memory of the entries that were never written. Both goroutines are done, but the lock is still needed, because Local may
	// yet respond from any goroutine.
	c.mu.Lock()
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

// Drain stops reading requests. The connection ends when all that were read so far are answered, or at [Conn.Close]. It may be called from
// any goroutine.
func (c *Conn) Drain() { c.rd.Interrupt() }

// Broker returns the id of the broker whose port the client came to, -1 for the bootstrap port.
func (c *Conn) Broker() int32 { return c.broker }

// Served reports whether the connection has ever carried a request for Local, as that of a group member to its coordinator does.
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

// leave wakes the reader if Leave was called and the connection seems idle. It does not close the connection itself, because a request may
// have arrived that the reader has yet to see. The reader decides, in beforeWait. The caller holds mu.
func (c *Conn) leave() {
	if c.leaving && c.idle && c.queue.n == 0 {
		c.rd.Wake()
	}
}

// Close ends the connection at once. It may be called from any goroutine.
func (c *Conn) Close() { c.close(errClosing) }

// close closes both sockets, and wakes the reader and the writer if they wait for the queue or for memory. Only the first call has an
// effect, so the first cause is the one that is kept.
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
	_ = c.nc.Close() // the connection is given up, whether or not this fails
	c.up.Close()
}

// beforeWait runs on the reader before it waits for bytes from the client. It flushes the buffered requests to the broker, or returns
// errIdle if the connection is idle after Leave.
func (c *Conn) beforeWait() error {
	c.count()
	// A wait in the middle of a request does not count as idle, because ending there would cut the request off.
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

// awake runs on the reader when its wait for a new request has ended. It clears idle, after which leave no longer wakes the reader. It then
// undoes any wake-up that leave has caused, which would otherwise interrupt the reading of the request.
func (c *Conn) awake() error {
	if !c.idle {
		return nil
	}
	c.mu.Lock()
	c.idle = false
	c.mu.Unlock()
	return c.rd.Calm()
}

// count reports the bytes that were read since its last call to the metrics. Only the reader calls it.
func (c *Conn) count() {
	in := c.rd.Total()
	c.cfg.Metrics.Bytes(int(in-c.reportedBytes[0]), 0)
	c.reportedBytes[0] = in
}

// LogEnd logs the result of [Conn.Run] if that is an error. The usual ways in which a client disappears are logged at debug level only.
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
