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

// follower is the leader's view of another node, for one term. Links to it may come and go.
type follower struct {
	server *Server
	reign  *reign
	id     uint64

	mu      sync.Mutex
	streams map[uint64]*queue // streams with queued calls
}

// greet says in which term this node leads.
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
	if b[1] != welcomeTaken {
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
	// leastHeld is what a request counts at least: it costs more than its bytes.
	leastHeld = 1 << 10
	// farewell is how long a link lasts after the term: the coordinator declines what it has within that time.
	farewell = 5 * time.Second
)

// leaderEnd is the leader's end of a link.
type leaderEnd struct {
	*pipe
	follower *follower
	room     *semaphore.Weighted // of maxHeld
}

// serve runs a link to its end and returns the reason.
func (f *follower) serve(c *peer.Conn) error {
	l := &leaderEnd{pipe: newPipe(c.Conn), follower: f, room: semaphore.NewWeighted(maxHeld)}
	over := context.AfterFunc(f.reign.ctx, func() {
		l.send(bare(kindOver))
		time.AfterFunc(farewell, func() { l.close(errTermOver) })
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

// handleFrame handles a frame.
func (l *leaderEnd) handleFrame(b []byte) error {
	switch b[0] {
	case kindRequest:
		p, err := parseRequest(b)
		if err != nil {
			return err
		}
		c := &call{link: l, passed: p, size: int64(min(max(len(b), leastHeld), maxHeld))}
		if err := l.room.Acquire(l.ctx, c.size); err != nil {
			return err
		}
		l.follower.add(c)
		return nil
	case kindGone:
		if len(b) != goneLen {
			return fmt.Errorf("%w: the end of a stream, of %d bytes", errFrame, len(b))
		}
		l.follower.gone(binary.BigEndian.Uint64(b[1:]))
		return nil
	case kindView:
		return l.show(b)
	}
	return fmt.Errorf("%w: kind %d", errFrame, b[0])
}
