package gateway

import (
	"fmt"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/wire"
)

// RoundTrip sends a request on the client's own broker connection and waits for the response, so that Kafka applies the client's ACLs
// and quotas. The client's earlier requests complete first. Only the goroutine that reads the client's requests may call it. The broker
// must support the request's version. The response has the brokers' own addresses, not the advertised ones.
func (u *upstream) RoundTrip(clientID string, req kmsg.Request) (kmsg.Response, error) {
	responses, err := u.RoundTrips(clientID, req)
	if err != nil {
		return nil, err
	}
	return responses[0], nil
}

// RoundTrips is RoundTrip for requests of one API and version, which are all sent before the first response is read. They must be small
// enough for the socket's buffers.
func (u *upstream) RoundTrips(clientID string, reqs ...kmsg.Request) ([]kmsg.Response, error) {
	bodies, err := u.roundTripBodies(clientID, reqs...)
	if err != nil {
		return nil, err
	}
	responses := make([]kmsg.Response, len(reqs))
	for i, req := range reqs {
		responses[i] = req.ResponseKind()
		if err := messages.Decode(responses[i], req.GetVersion(), bodies[i]); err != nil {
			return nil, fmt.Errorf("cannot decode the broker's %s response: %w", kmsg.NameForKey(req.Key()), err)
		}
	}
	return responses, nil
}

// roundTripBody is RoundTrip without decoding the response.
func (u *upstream) roundTripBody(clientID string, req kmsg.Request) ([]byte, error) {
	bodies, err := u.roundTripBodies(clientID, req)
	if err != nil {
		return nil, err
	}
	return bodies[0], nil
}

func (u *upstream) roundTripBodies(clientID string, reqs ...kmsg.Request) ([][]byte, error) {
	if err := u.AwaitIdle(); err != nil {
		return nil, err
	}
	h := wire.Header{Key: reqs[0].Key(), Version: reqs[0].GetVersion(), ClientID: clientID}
	if err := u.Connect(h, true); err != nil {
		return nil, err
	}
	var err error
	slots, bodies := make([]wire.Slot, len(reqs)), make([][]byte, len(reqs))
	for i := 0; i < len(reqs) && err == nil; i++ {
		slots[i], err = u.writeRequest(h, reqs[i])
	}
	for i := 0; i < len(reqs) && err == nil; i++ {
		bodies[i], err = u.readInline(slots[i])
	}
	if err != nil {
		if u.login != nil {
			return nil, messages.ErrLostLogin
		}
		u.drop() // the connection may be in the middle of a frame
		u.pending.Store(0)
		return nil, err
	}
	u.noteResponse()
	return bodies, nil
}

// roundTripRaw writes a request on the open, idle connection and reads the response body. The caller keeps the in-flight count.
func (u *upstream) roundTripRaw(h wire.Header, req kmsg.Request) ([]byte, error) {
	s, err := u.writeRequest(h, req)
	if err != nil {
		return nil, err
	}
	return u.readInline(s)
}

func (u *upstream) writeRequest(h wire.Header, req kmsg.Request) (wire.Slot, error) {
	u.corr++
	err := u.wr.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(h.ClientID)).AppendRequest(nil, req, u.corr))
	return wire.Slot{Key: h.Key, Version: h.Version, Corr: u.corr}, err
}

// readInline flushes the requests that were written since the connection was idle, and reads the body of the next response.
func (u *upstream) readInline(s wire.Slot) ([]byte, error) {
	u.readsInline = true
	defer func() { u.readsInline = false }()
	if err := u.wr.Flush(); err != nil {
		return nil, err
	}
	size, err := u.awaitResponse(s)
	if err != nil {
		return nil, err
	}
	if size > u.srv.cfg.MaxEditedBytes {
		return nil, fmt.Errorf("the broker's %s response has %d bytes, more than %d", kmsg.NameForKey(s.Key), size, u.srv.cfg.MaxEditedBytes)
	}
	frame, err := readFrame(u.srv.ctx, u.rd, int(size), u.lease.current)
	if err != nil {
		return nil, fmt.Errorf("cannot read the broker's response: %w", err)
	}
	return wire.SplitResponse(s, frame)
}

const sizeLen = 4 // of a length prefix

// AwaitIdle flushes the broker connection, and waits until no request is in flight on it.
func (u *upstream) AwaitIdle() error {
	if err := u.Flush(); err != nil {
		return err
	}
	if u.pending.Load() == 0 {
		return nil
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.awaitingIdle.Store(true)
	defer u.awaitingIdle.Store(false)
	for u.pending.Load() > 0 {
		if u.closed {
			return net.ErrClosed
		}
		u.idle.Wait()
	}
	return nil
}

// ForwardedVersion returns the newest version of a forwarded API that the port offers, or an error if it offers none.
func (u *upstream) ForwardedVersion(key int16) (int16, error) {
	return u.srv.dir.maxForwardedVersion(key, u.broker)
}

// ReadResponse implements produce.Upstream.
func (u *upstream) ReadResponse(s wire.Slot) ([]byte, error) {
	body, err := u.readInline(s)
	if err == nil {
		u.noteResponse()
	}
	return body, err
}
