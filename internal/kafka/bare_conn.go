package kafka

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/coordinatord/coordinatord/wire"
)

// BareConn is one connection with the daemon's login, for a request that the broker holds, such as JoinGroup. Unlike a client it has no
// goroutine and no buffers, and never dials again. It is not safe for concurrent use.
type BareConn struct {
	nc          net.Conn
	versions    map[int16]int16 // the broker's newest, by API key
	correlation int32
	broken      bool
	lifetime    time.Duration
}

// DialBare connects to a broker and logs in. The caller closes the result.
func (d *Directory) DialBare(ctx context.Context, addr, clientID string) (*BareConn, error) {
	const roundTrips = 4 // the versions, the mechanism, and two steps of SCRAM
	mechanism, err := d.cfg.Security.mechanism()
	if err != nil {
		return nil, err
	}
	nc, err := d.cfg.Security.dialClient(ctx, "tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("cannot connect to %s: %w", addr, err)
	}
	ctx, cancel := d.WithPatience(ctx, 2*RequestTimeout, roundTrips)
	defer cancel()
	c := &BareConn{nc: nc, versions: make(map[int16]int16)}
	err = c.readVersions(ctx, clientID)
	if err == nil && mechanism != nil {
		err = c.logIn(ctx, addr, clientID, mechanism)
	}
	if err != nil {
		c.Close()
		return nil, fmt.Errorf("cannot connect to %s: %w", addr, err)
	}
	return c, nil
}

func (c *BareConn) readVersions(ctx context.Context, clientID string) error {
	const withSoftware = 3
	req := &kmsg.ApiVersionsRequest{Version: withSoftware, ClientSoftwareName: SoftwareName, ClientSoftwareVersion: SoftwareVersion}
	body, err := c.roundTrip(ctx, clientID, req)
	if err == nil && len(body) >= 2 && int16(binary.BigEndian.Uint16(body)) == kerr.UnsupportedVersion.Code {
		req.Version = 0
		body, err = c.roundTrip(ctx, clientID, req)
	}
	if err != nil {
		return err
	}
	resp, err := DecodeAPIVersions(req.Version, body)
	if err != nil {
		return err
	}
	for _, k := range resp.ApiKeys {
		c.versions[k.ApiKey] = k.MaxVersion
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

func (c *BareConn) logIn(ctx context.Context, addr, clientID string, mechanism sasl.Mechanism) error {
	to := c.As(clientID)
	offered, err := (&kmsg.SASLHandshakeRequest{Mechanism: mechanism.Name()}).RequestWith(ctx, to)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(offered.ErrorCode); err != nil {
		return err
	}
	session, message, err := mechanism.Authenticate(ctx, addr)
	for done := false; err == nil && (!done || len(message) > 0); {
		var resp *kmsg.SASLAuthenticateResponse
		if resp, err = (&kmsg.SASLAuthenticateRequest{SASLAuthBytes: message}).RequestWith(ctx, to); err != nil {
			return err
		}
		if err := kerr.ErrorForCode(resp.ErrorCode); err != nil {
			return err
		}
		c.lifetime = time.Duration(min(resp.SessionLifetimeMillis, (24*time.Hour).Milliseconds())) * time.Millisecond
		message = nil
		if !done {
			done, message, err = session.Challenge(resp.SASLAuthBytes)
		}
	}
	return err
}

// As returns a sender of requests under a client id, in the newest version that both sides know. Only its context bounds a request.
func (c *BareConn) As(clientID string) kmsg.Requestor { return bareSender{c, clientID} }

type bareSender struct {
	conn     *BareConn
	clientID string
}

// Request implements [kmsg.Requestor].
func (s bareSender) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	newest, known := s.conn.versions[req.Key()]
	if !known {
		return nil, fmt.Errorf("the broker lacks %s: %w", kmsg.NameForKey(req.Key()), kerr.UnsupportedVersion)
	}
	req.SetVersion(min(newest, req.MaxVersion()))
	body, err := s.conn.roundTrip(ctx, s.clientID, req)
	if err != nil {
		return nil, err
	}
	resp := req.ResponseKind()
	if err := resp.ReadFrom(body); err != nil {
		return nil, fmt.Errorf("cannot decode the broker's %s response: %w", kmsg.NameForKey(req.Key()), err)
	}
	return resp, nil
}

// roundTrip returns the body of the response. After an error the connection may be in the middle of a frame, so it is closed.
func (c *BareConn) roundTrip(ctx context.Context, clientID string, req kmsg.Request) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { _ = c.nc.Close() }) // it only interrupts the exchange
	body, err := c.exchange(clientID, req)
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		c.Close()
		return nil, fmt.Errorf("no response to %s: %w", kmsg.NameForKey(req.Key()), err)
	}
	return body, nil
}

func (c *BareConn) exchange(clientID string, req kmsg.Request) ([]byte, error) {
	c.correlation++
	if _, err := c.nc.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(clientID)).AppendRequest(nil, req, c.correlation)); err != nil {
		return nil, err
	}
	var size int32
	if err := binary.Read(c.nc, binary.BigEndian, &size); err != nil {
		return nil, err
	}
	if err := wire.CheckResponseSize(size); err != nil {
		return nil, err
	}
	frame, err := io.ReadAll(io.LimitReader(c.nc, int64(size))) // it allocates only for the bytes that come
	if err != nil {
		return nil, err
	}
	if len(frame) < int(size) {
		return nil, io.ErrUnexpectedEOF
	}
	return wire.SplitResponse(wire.Slot{Key: req.Key(), Version: req.GetVersion(), Corr: c.correlation}, frame)
}

// Lifetime returns for how long after the login the broker accepts requests; 0: it has set no limit.
func (c *BareConn) Lifetime() time.Duration { return c.lifetime }

// Broken reports whether the connection has been closed, as it is after a request without a response.
func (c *BareConn) Broken() bool { return c.broken }

// Close may be repeated.
func (c *BareConn) Close() {
	c.broken = true
	_ = c.nc.Close() // no response is wanted any more
}
