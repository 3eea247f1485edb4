package bubble

import (
	"encoding/binary"
	"io"
	"net"
	"sync/atomic"
	"time"
)

// Brake makes a Kafka broker slow. As at a real one, the delays of one connection's requests add up. Produce requests are not delayed,
// so that a test knows when its records were written. The zero value delays nothing.
type Brake struct{ delay atomic.Int64 }

// Set sets the delay of each later request.
func (b *Brake) Set(d time.Duration) { b.delay.Store(int64(d)) }

// Listener applies the brake to the connections of a broker's listener.
func (b *Brake) Listener(l net.Listener) net.Listener { return brakedListener{l, b} }

type brakedListener struct {
	net.Listener
	brake *Brake
}

func (l brakedListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &brakedConn{Conn: c, brake: l.brake}, nil
}

type brakedConn struct {
	net.Conn
	brake *Brake
	frame []byte // the unread part of a request
}

func (c *brakedConn) Read(b []byte) (int, error) {
	if len(c.frame) == 0 {
		var size [4]byte
		if _, err := io.ReadFull(c.Conn, size[:]); err != nil {
			return 0, err
		}
		body := make([]byte, binary.BigEndian.Uint32(size[:]))
		if _, err := io.ReadFull(c.Conn, body); err != nil {
			return 0, err
		}
		if key := binary.BigEndian.Uint16(body); key != 0 {
			time.Sleep(time.Duration(c.brake.delay.Load()))
		}
		c.frame = append(size[:], body...)
	}
	n := copy(b, c.frame)
	c.frame = c.frame[n:]
	return n, nil
}
