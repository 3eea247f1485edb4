package gateway

import "net"

// peeked is a connection whose first byte has been read.
type peeked struct {
	net.Conn
	first []byte
}

func peekAside(nc net.Conn) (byte, net.Conn, error) {
	first := make([]byte, 1)
	if _, err := nc.Read(first); err != nil {
		return 0, nil, err
	}
	return first[0], &peeked{nc, first}, nil
}

func (p *peeked) Read(b []byte) (int, error) {
	if len(p.first) > 0 && len(b) > 0 {
		n := copy(b, p.first)
		p.first = p.first[n:]
		return n, nil
	}
	return p.Conn.Read(b)
}
