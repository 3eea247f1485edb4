package gateway

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
)

// A newcomer is a client before its first request.
type newcomer struct {
	conn   net.Conn // decrypted
	user   string   // of its certificate; empty: it logs in by itself
	broker int32    // -1: any
}

// identify performs a client's TLS handshake, and finds its user and its broker.
func (s *Server) identify(stop context.Context, accepted net.Conn, portID int32) (newcomer, error) {
	conn, err := s.secure(stop, accepted)
	if err != nil {
		return newcomer{}, err
	}
	user, err := s.userOf(conn)
	if err != nil {
		return newcomer{}, err
	}
	broker, err := s.brokerOf(stop, conn, portID)
	return newcomer{conn: conn, user: user, broker: broker}, err
}

// brokerOf returns the broker that a connection is for, or -1 for any. portID is the first broker id of its port, or -1 for the bootstrap
// port. There a server name that matches the template names the broker, and all others are taken for bootstrap addresses.
func (s *Server) brokerOf(stop context.Context, nc net.Conn, portID int32) (int32, error) {
	if portID >= 0 {
		return s.dir.metadata.Table().PortHolder(portID), nil
	}
	encrypted, ok := nc.(*tls.Conn)
	if !ok {
		return -1, nil
	}
	name := encrypted.ConnectionState().ServerName
	id, ok := s.cfg.Ports.Template.Broker(name)
	if !ok {
		return -1, nil
	}
	// Clients can make up any id, so none gets further that Kafka has never listed.
	if _, err := s.dir.metadata.Wait(stop, id); err != nil {
		return 0, fmt.Errorf("the server name %q: %w", name, err)
	}
	return id, nil
}
