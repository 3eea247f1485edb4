package relay

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/coordinatord/coordinatord/internal/cluster/peer"
)

// follower is the leader's record of another node, for one term. Links to it may come and go.
type follower struct {
	server     *Server
	leaderTerm *leaderTerm
	id         uint64

	mu      sync.Mutex
	streams map[uint64]*queue // streams with queued calls
}

// greet sends this leader's term, and reads the welcome.
func greet(ctx context.Context, c *peer.Conn, term uint64) error {
	end := context.AfterFunc(ctx, func() { _ = c.SetDeadline(time.Unix(1, 0)) })
	defer end()
	if _, err := c.Write(binary.BigEndian.AppendUint64([]byte{version}, term)); err != nil {
		return err
	}
	var b [welcomeLen]byte
	if _, err := io.ReadFull(c, b[:]); err != nil {
		return err
	}
	if b[1] != welcomeAccepted {
		return &refusedError{version: b[0], status: b[1]}
	}
	if !end() {
		return context.Cause(ctx)
	}
	return nil
}

const (
	// maxHeld bounds the bytes of one follower's unanswered requests. Parked requests do not count.
	maxHeld = 64 << 20
	// minHeld is the least that a request counts, since it costs more memory than its bytes.
	minHeld = 1 << 10
	// drainTimeout is how long a link outlasts the term, so that the coordinator can decline its pending requests.
	drainTimeout = 5 * time.Second
)

// leaderEnd is the leader's end of a link.
type leaderEnd struct {
	*pipe
	follower *follower
	budget   *semaphore.Weighted // enforces maxHeld
}

// serve runs a link to its end and returns the reason.
func (f *follower) serve(c *peer.Conn) error {
	l := &leaderEnd{pipe: newPipe(c.Conn), follower: f, budget: semaphore.NewWeighted(maxHeld)}
	over := context.AfterFunc(f.leaderTerm.ctx, func() {
		l.send(bare(kindOver))
		time.AfterFunc(drainTimeout, func() { l.close(errTermOver) })
	})
	defer over()
	closed := context.AfterFunc(f.server.ctx, func() { l.close(errStopping) })
	defer closed()
	return l.run(l.handleFrame)
}

var (
	errTermOver = errors.New("the term is over")
	errStopping = errors.New("this node is stopping")
)

// handleFrame handles a frame of the follower. An error ends the link.
func (l *leaderEnd) handleFrame(b []byte) error {
	switch b[0] {
	case kindRequest:
		p, err := parseRequest(b)
		if err != nil {
			return err
		}
		c := &call{link: l, forwarded: p, size: int64(min(max(len(b), minHeld), maxHeld))}
		if err := l.budget.Acquire(l.ctx, c.size); err != nil {
			return err
		}
		l.follower.add(c)
		return nil
	case kindGone:
		if len(b) != goneLen {
			return fmt.Errorf("%w: the end of a stream, of %d bytes", errFrame, len(b))
		}
		l.follower.dropStream(binary.BigEndian.Uint64(b[1:]))
		return nil
	case kindQuery:
		return l.serveQuery(b)
	}
	return fmt.Errorf("%w: kind %d", errFrame, b[0])
}
