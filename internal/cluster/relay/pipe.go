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
	// aliveEvery is the longest pause between two frames. After silence without a frame the other end closes the link.
	aliveEvery = 500 * time.Millisecond
	silence    = 2 * time.Second

	writeSize  = 64 << 10 // collected frames are written at this size
	keepBuffer = 1 << 20  // what a burst may leave behind as buffer
)

// frame is something that goes over a link.
type frame interface {
	// appendTo is called by the link's writer when the frame leaves.
	appendTo(dst []byte) []byte
}

// pipe is one end of a link. Frames leave in the order in which they are given, and as many at once as have gathered while
// the last ones were being written.
type pipe struct {
	conn net.Conn
	rd   *wire.Reader
	wake chan struct{} // capacity 1: there is something to write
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

// send gives the pipe a frame. It never blocks. What is given to a closed pipe does not leave.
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

// close ends both directions; the first cause counts. It never blocks: TLS would want to say goodbye to an end that may hang.
func (p *pipe) close(cause error) {
	p.end(cause)
	conn := p.conn
	if t, ok := conn.(*tls.Conn); ok {
		conn = t.NetConn()
	}
	_ = conn.Close() // the other end sees it
}

// run writes what is sent and hands what comes in to take, until the pipe is closed or an error closes it. It returns the
// reason. Nothing is written or taken after it.
func (p *pipe) run(take func(b []byte) error) error {
	var writing sync.WaitGroup
	writing.Go(func() { p.close(p.write()) })
	p.close(p.read(take))
	writing.Wait()
	p.rd.Release()
	return context.Cause(p.ctx)
}

var errHungUp = errors.New("the other node has closed it")

func (p *pipe) read(take func(b []byte) error) error {
	p.rd.SetTimeout(silence)
	for {
		b, err := readFrame(p.rd)
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return fmt.Errorf("nothing was heard for %v", silence)
		}
		for _, end := range []error{io.EOF, io.ErrUnexpectedEOF, syscall.ECONNRESET} {
			if errors.Is(err, end) {
				return errHungUp
			}
		}
		if errors.Is(err, net.ErrClosed) {
			return errStopping // nobody else closes it without a cause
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
	ticker := time.NewTicker(aliveEvery)
	defer ticker.Stop()
	var buf []byte
	var frames []frame
	quiet := false // since the last tick
	for {
		select {
		case <-p.ctx.Done():
			return context.Cause(p.ctx)
		case <-p.wake:
			// Whoever woke us often has more: a read from a client, and a committed batch even more so, brings many at once. Letting
			// them go on first takes a fifth off the processor time of a relayed request (BenchmarkRelayedCommit).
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

// flush writes the buffer. It has no deadline: the reader knows whether the other end lives.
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
