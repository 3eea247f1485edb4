package relay

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"sync"
	"syscall"
	"time"

	"github.com/coordinatord/coordinatord/wire"
)

const (
	// keepaliveInterval is the longest pause between two frames. After idleTimeout without a frame the other end closes the link.
	keepaliveInterval = 500 * time.Millisecond
	idleTimeout       = 2 * time.Second

	writeSize  = 64 << 10 // collected frames are written at this size
	keepBuffer = 1 << 20  // the largest write buffer that is kept for reuse
)

// frame is a message of a link.
type frame interface {
	// appendTo is called by the link's writer when it writes the frame.
	appendTo(dst []byte) []byte
}

// pipe is one end of a link. Frames are written in order; those that are queued during a write share the next one.
type pipe struct {
	conn net.Conn
	rd   *wire.Reader
	wake chan struct{} // capacity 1: the queue is not empty
	ctx  context.Context
	end  context.CancelCauseFunc // ends ctx

	mu    sync.Mutex
	queue []frame
}

func newPipe(conn net.Conn) *pipe {
	p := &pipe{conn: conn, rd: wire.NewReader(conn, nil), wake: make(chan struct{}, 1)}
	p.ctx, p.end = context.WithCancelCause(context.Background())
	return p
}

// send queues a frame. It never blocks. A closed pipe drops the frame.
func (p *pipe) send(f frame) {
	p.mu.Lock()
	p.queue = append(p.queue, f)
	first := len(p.queue) == 1
	p.mu.Unlock()
	if first {
		select {
		case p.wake <- struct{}{}:
		default:
		}
	}
}

// close ends both directions; the first cause counts. It never blocks, so it skips TLS's close_notify, which a hung peer would hold up.
func (p *pipe) close(cause error) {
	p.end(cause)
	conn := p.conn
	if t, ok := conn.(*tls.Conn); ok {
		conn = t.NetConn()
	}
	_ = conn.Close() // the other end sees it
}

// run writes queued frames and passes received ones to take, until the pipe is closed or fails. It returns the reason. No frame is
// written or taken afterwards.
func (p *pipe) run(take func(b []byte) error) error {
	var writing sync.WaitGroup
	writing.Go(func() { p.close(p.write()) })
	p.close(p.read(take))
	writing.Wait()
	p.rd.Release()
	return context.Cause(p.ctx)
}

var errPeerClosed = errors.New("the other node has closed it")

func (p *pipe) read(take func(b []byte) error) error {
	p.rd.SetTimeout(idleTimeout)
	for {
		b, err := readFrame(p.rd)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return fmt.Errorf("no frame was received for %v", idleTimeout)
		}
		for _, end := range []error{io.EOF, io.ErrUnexpectedEOF, syscall.ECONNRESET} {
			if errors.Is(err, end) {
				return errPeerClosed
			}
		}
		if errors.Is(err, net.ErrClosed) {
			return errStopping // only the port closes it without a cause
		}
		if err != nil {
			return err
		}
		if b[0] == kindAlive {
			continue
		}
		if err := take(b); err != nil {
			return err
		}
	}
}

func (p *pipe) write() error {
	ticker := time.NewTicker(keepaliveInterval)
	defer ticker.Stop()
	var buf []byte
	var frames []frame
	quiet := false // since the last tick
	for {
		select {
		case <-p.ctx.Done():
			return context.Cause(p.ctx)
		case <-p.wake:
			// The sender often has more frames: a read from a client or a committed batch yields many at once. Yielding to it takes a
			// fifth off the processor time of a relayed request (BenchmarkRelayedCommit).
			runtime.Gosched()
		case <-ticker.C:
			if quiet {
				buf = bare(kindAlive).appendTo(buf)
				if err := p.flush(&buf); err != nil {
					return err
				}
			}
			quiet = true
			continue
		}
		quiet = false
		for {
			p.mu.Lock()
			frames, p.queue = p.queue, frames[:0]
			p.mu.Unlock()
			if len(frames) == 0 {
				break
			}
			for _, f := range frames {
				if buf = f.appendTo(buf); len(buf) < writeSize {
					continue
				}
				if err := p.flush(&buf); err != nil {
					return err
				}
			}
			clear(frames)
			if err := p.flush(&buf); err != nil {
				return err
			}
		}
	}
}

// flush writes the buffer. It has no deadline: the reader detects a dead peer.
func (p *pipe) flush(buf *[]byte) error {
	if len(*buf) == 0 {
		return nil
	}
	_, err := p.conn.Write(*buf)
	*buf = (*buf)[:0]
	if cap(*buf) > keepBuffer {
		*buf = nil
	}
	return err
}
