package gateway

import (
	"fmt"
	"net"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire"
)

// roundTrip asks the broker something on the client's own connection, so that Kafka answers for the client's rights and counts
// the question among the client's. It is called from Look only and waits for the answer; what the client has asked before is
// answered first. The request's version must be one that the broker has. The answer has the brokers' own addresses, not those
// that clients are told.
func (u *upstream) roundTrip(clientID string, req kmsg.Request) (kmsg.Response, error) {
	resp := req.ResponseKind()
	body, err := u.roundTripBody(clientID, req)
	if err != nil {
		return nil, err
	}
	if err := decode(resp, req.GetVersion(), body); err != nil {
		return nil, fmt.Errorf("the broker's %s response: %w", kmsg.NameForKey(req.Key()), err)
	}
	return resp, nil
}

// roundTripBody is roundTrip with the answer as its body's bytes.
func (u *upstream) roundTripBody(clientID string, req kmsg.Request) ([]byte, error) {
	if err := u.settle(); err != nil {
		return nil, err
	}
	h := wire.Header{Key: req.Key(), Version: req.GetVersion(), ClientID: clientID}
	if err := u.Connect(h, true); err != nil {
		return nil, err
	}
	body, err := u.roundTripRaw(h, req)
	if err != nil {
		if u.login != nil {
			return nil, errLostLogin
		}
		u.drop() // whatever it was has left the connection in the middle of something
		u.pending.Store(0)
		return nil, err
	}
	u.noteAnswered()
	return body, nil
}

func (u *upstream) roundTripRaw(h wire.Header, req kmsg.Request) ([]byte, error) {
	u.alone = true
	defer func() { u.alone = false }()
	u.corr++
	s := wire.Slot{Key: h.Key, Version: h.Version, Corr: u.corr}
	if err := u.wr.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(h.ClientID)).AppendRequest(nil, req, u.corr)); err != nil {
		return nil, err
	}
	if err := u.wr.Flush(); err != nil {
		return nil, err
	}
	size, err := u.await(s)
	if err != nil {
		return nil, err
	}
	if size > u.srv.cfg.MaxEditedBytes {
		return nil, fmt.Errorf("the broker's %s response has %d bytes, more than %d", kmsg.NameForKey(h.Key), size, u.srv.cfg.MaxEditedBytes)
	}
	u.rd.Discard(sizeLen)
	frame, err := u.rd.ReadFull(nil, int(size))
	if err != nil {
		return nil, fmt.Errorf("the broker's response broke off: %w", err)
	}
	return wire.SplitResponse(s, frame)
}

const sizeLen = 4 // of a length prefix

// settle sends what waits for the broker and returns once the broker owes no answer, so that its connection is free.
func (u *upstream) settle() error {
	if err := u.Flush(); err != nil {
		return err
	}
	if u.pending.Load() == 0 {
		return nil
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.awaited.Store(true)
	defer u.awaited.Store(false)
	for u.pending.Load() > 0 {
		if u.closed {
			return net.ErrClosed
		}
		u.settled.Wait()
	}
	return nil
}
