package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// viewConnections counts the connections on which the daemon fetches from the broker, on a backlog and then at the end of the logs.
func viewConnections(ctx context.Context, e *env) error {
	var count fetchConnections
	p, err := newWrappingPump(e.pumpAt, e.pumped, func(c net.Conn) net.Conn { return &watchedConn{Conn: c, count: &count} })
	if err != nil {
		return err
	}
	defer p.close()
	if _, err := e.filled(ctx, thousandPartitions); err != nil {
		return err
	}
	direct := e.kafka
	e.kafka = e.pumpAt
	defer func() { e.kafka = direct }()
	_, err = e.runPass(ctx, pass{thousandPartitions, viewFactor, nil, func(ctx context.Context, addr string, b workload) error {
		readers, err := openReaders(addr, b)
		if err != nil {
			return err
		}
		defer readers.close()
		if err := readers.readShares(ctx); err != nil {
			return err
		}
		time.Sleep(2 * time.Second) // the consumers go on fetching
		return nil
	}})
	if err != nil {
		return err
	}
	peak := count.add(0)
	if peak == 0 {
		return errors.New("no fetch of the daemon has passed the proxy")
	}
	e.table.addCondition(fmt.Sprintf("view of %d partitions: the daemon's reading connections to the broker", thousandPartitions.partitions), float64(peak), 8)
	return nil
}

// fetchConnections counts the open connections that have carried a Fetch of the daemon itself.
type fetchConnections struct {
	mu         sync.Mutex
	open, peak int
}

func (f *fetchConnections) add(n int) (peak int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.open += n
	f.peak = max(f.peak, f.open)
	return f.peak
}

// watchedConn looks at the header of each request that is read from it.
type watchedConn struct {
	net.Conn
	count   *fetchConnections
	unread  []byte
	fetches bool
}

func (c *watchedConn) Read(p []byte) (n int, err error) {
	if len(c.unread) == 0 {
		if c.unread, err = readRequest(c.Conn); err != nil {
			if c.fetches {
				c.count.add(-1)
			}
			return 0, err
		}
		const keyAt, clientIDAt = 4, 14
		key, clientID := binary.BigEndian.Uint16(c.unread[keyAt:]), c.unread[clientIDAt:min(len(c.unread), clientIDAt+len(consumerClientID))]
		if !c.fetches && kmsg.Key(key) == kmsg.Fetch && string(clientID) != consumerClientID {
			c.fetches = true
			c.count.add(1)
		}
	}
	n = copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, nil
}

// readRequest returns a request with its length.
func readRequest(r io.Reader) ([]byte, error) {
	var length [4]byte
	if _, err := io.ReadFull(r, length[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(length[:])
	if n < 10 || n > 100<<20 {
		return nil, fmt.Errorf("a request has %d bytes", n)
	}
	frame := append(length[:], make([]byte, n)...)
	_, err := io.ReadFull(r, frame[len(length):])
	return frame, err
}
