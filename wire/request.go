package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// readRequests takes requests until the client or an error ends them.
func (c *Conn) readRequests() error {
	for {
		h, err := c.next()
		if err != nil {
			return err
		}
		c.cfg.Metrics.Request(h.Key, h.Version)
		c.takenAt = time.Now()
		err = c.take(h)
		c.noteHeld()
		c.releaseUnfinished()
		if err != nil {
			return err
		}
	}
}

// next waits for a request and returns its fixed header, whose bytes are buffered but not consumed.
func (c *Conn) next() (Header, error) {
	c.between = true
	for {
		c.rd.SetTimeout(c.cfg.IdleTimeout)
		_, err := c.rd.Peek(1)
		if aerr := c.awake(); aerr != nil {
			return Header{}, aerr
		}
		if err == nil {
			break
		}
		if errors.Is(err, errWoken) {
			continue
		}
		if errors.Is(err, os.ErrDeadlineExceeded) {
			if c.waiting() {
				continue // a join may be parked for longer than a connection may be idle
			}
			return Header{}, fmt.Errorf("no request for %v: %w", c.cfg.IdleTimeout, io.EOF)
		}
		return Header{}, err
	}
	c.between = false
	c.rd.SetProgress(c.cfg.ProgressTimeout)
	b, err := c.rd.Peek(sizeLen)
	if err != nil {
		return Header{}, unfinished(err)
	}
	// The length is checked as soon as it arrives: a client of another protocol may send only four bytes.
	size := int32(binary.BigEndian.Uint32(b))
	if err := CheckRequestSize(size, c.cfg.MaxRequestBytes); err != nil {
		return Header{}, err
	}
	if b, err = c.rd.Peek(sizeLen + fixedHeader); err != nil {
		return Header{}, unfinished(err)
	}
	return parseHeader(b), nil
}

func unfinished(err error) error {
	if errors.Is(err, os.ErrDeadlineExceeded) {
		return errors.New("the client stopped in the middle of a request")
	}
	return err
}

func (c *Conn) waiting() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.queue.n > 0 && !c.closed
}

// take routes one request and consumes all of its bytes.
func (c *Conn) take(h Header) error {
	if h.Key == keySASLHandshake && h.Version == 0 {
		return c.refuseRawSASL(h)
	}
	if err := c.checkVersion(h); err != nil {
		return err
	}
	if err := c.peekClientID(&h); err != nil {
		return err
	}
	route, err := c.up.Route(h)
	if err != nil {
		return err
	}
	switch route {
	case Serve:
		return c.serve(h)
	case Look:
		return c.inspect(h)
	case Peek:
		return c.peek(h)
	case Forward:
	}
	return c.forward(h)
}

// peekClientID completes the header of a request that may be forwarded, but for Produce. A malformed id is left to the request's reader.
func (c *Conn) peekClientID(h *Header) error {
	const idAt = sizeLen + fixedHeader + 2
	size := sizeLen + int(h.Size)
	if ClassOf(h.Key) != Passed || h.Key == keyProduce || size < idAt {
		return nil
	}
	b, err := c.rd.Peek(idAt)
	if err != nil {
		return unfinished(err)
	}
	end := idAt + int(int16(binary.BigEndian.Uint16(b[idAt-2:])))
	if end <= idAt || end > size {
		return nil
	}
	if b, err = c.rd.Peek(end); err != nil {
		return unfinished(err)
	}
	h.ClientID = c.clientID(b[idAt:end])
	return nil
}

// peek shows a request to the upstream while it is still in the read buffer.
func (c *Conn) peek(h Header) error {
	size := sizeLen + int(h.Size)
	if c.peeker == nil || size > bufSize {
		return c.forward(h)
	}
	b, err := c.rd.Peek(size)
	if err != nil {
		return unfinished(err)
	}
	clientID, body, err := SplitRequest(h, b[sizeLen:size])
	if err != nil {
		return c.forward(h)
	}
	h.ClientID = c.clientID(clientID)
	if c.peeker.Inspects(h, body) {
		return c.inspect(h)
	}
	return c.forward(h)
}

// clientID converts a request's client id, without an allocation if it is that of the request before.
func (c *Conn) clientID(id []byte) string {
	if string(id) != c.client {
		c.client = string(id)
	}
	return c.client
}

// refuseRawSASL rejects SaslHandshake v0, after which tokens follow without framing (KIP-43) and could not be told from requests.
func (c *Conn) refuseRawSASL(h Header) error {
	if _, err := c.frame(h); err != nil {
		return err
	}
	resp := &kmsg.SASLHandshakeResponse{ErrorCode: codeUnsupportedVersion}
	if err := c.respond(h, Verdict{Resp: resp}); err != nil {
		return err
	}
	return errors.New("SaslHandshake version 0, after which raw SASL tokens follow, is not supported; the client must use version 1")
}

// checkVersion rejects the API keys and versions for which Kafka closes the connection. ApiVersions passes in every version, as it has
// its own response to unknown versions (KIP-511).
func (c *Conn) checkVersion(h Header) error {
	if h.Key == keyAPIVersions {
		return nil
	}
	lo, hi := int16(0), passedMax(h.Key, c.cfg.LeaderHints)
	switch ClassOf(h.Key) {
	case Hidden:
		return fmt.Errorf("api key %d is not served", h.Key)
	case Own:
		r, _ := OwnVersions(h.Key)
		lo, hi = r.Min, r.Max
	case Passed:
	}
	if h.Version < lo || h.Version > hi {
		return fmt.Errorf("api key %d is not served in version %d", h.Key, h.Version)
	}
	return nil
}

// serve hands a request to Local.
func (c *Conn) serve(h Header) error {
	frame, err := c.frame(h)
	if err != nil {
		return err
	}
	clientID, body, err := SplitRequest(h, frame)
	if err != nil {
		return fmt.Errorf("api key %d: %w", h.Key, err)
	}
	// A parked JoinGroup stays for minutes and may wait for other large ones, so it does not count against the budget.
	var large share
	if len(body) > bufSize && h.Key != keyJoinGroup && h.Key != keySyncGroup {
		if large, err = c.acquire(c.cfg.large, h); err != nil {
			return err
		}
	}
	msg, err := decode(h.Key, h.Version, body, c.cfg.FineCommits)
	if err != nil {
		large.release()
		return err
	}
	if string(clientID) != c.client {
		c.client = string(clientID)
	}
	s := &served{Msg: msg, Body: body, ClientID: c.client, Host: c.host, Broker: c.broker}
	s.slot.conn = c
	s.Request.slot = &s.slot
	permission, err := c.up.Permit(&s.Request)
	if err != nil || permission.Resp != nil {
		large.release()
		if err != nil {
			return err
		}
		return c.respond(h, Verdict{Resp: permission.Resp})
	}
	s.slot.unfinished = permission.Finish != nil
	e := entry{Key: h.Key, Version: h.Version, Corr: h.Corr, req: &s.Request, held: h.Size, large: large}
	if err := c.enqueue(e); err != nil {
		large.release()
		return err
	}
	if c.up.Unsent() > 0 {
		// Serve may wait for the coordinator; the broker's requests do not have to.
		if err := c.up.Flush(); err != nil {
			return err
		}
	}
	if c.abandoned(h.Key) {
		s.slot.abandoned = true
		s.Reply(nil)
	} else {
		c.local.Serve(&s.Request)
	}
	if permission.Finish != nil {
		return c.finish(&s.slot, permission.Finish)
	}
	return nil
}

// served is a request and its slot in one allocation.
type served struct {
	Request
	slot slot
}

// inspect reads a whole request and lets the upstream decide on it.
func (c *Conn) inspect(h Header) error {
	frame, err := c.frame(h)
	if err != nil {
		return err
	}
	clientID, body, err := SplitRequest(h, frame)
	if err != nil {
		return fmt.Errorf("api key %d: %w", h.Key, err)
	}
	h.ClientID = c.clientID(clientID)
	v, err := c.up.Look(h, body)
	if err != nil {
		return err
	}
	if !v.Pass {
		return c.respond(h, v)
	}
	answered := answered(h, frame)
	if err := c.up.Connect(h, answered); err != nil {
		return c.refuse(h, body, err)
	}
	if answered {
		if err := c.enqueue(entry{Key: h.Key, Version: h.Version, Corr: h.Corr, Note: v.Note}); err != nil {
			return err
		}
	}
	var size [sizeLen]byte
	binary.BigEndian.PutUint32(size[:], uint32(h.Size))
	if err := c.up.Send(size[:]); err != nil {
		return err
	}
	return c.up.Send(frame)
}

// respond queues a response that does not come from Local.
func (c *Conn) respond(h Header, v Verdict) error {
	e := entry{Key: h.Key, Version: h.Version, Corr: h.Corr, body: v.Body, held: int32(len(v.Body))}
	if v.Resp != nil {
		e.req = &Request{slot: &slot{conn: c, resp: v.Resp, done: v.After <= 0}}
		e.held = h.Size
	}
	if v.Parts != nil {
		e.parts, e.held = v.Parts, int32(min(v.Parts.size(), int(c.cfg.MaxHeldBytes)))
	}
	if v.Leased != nil {
		e.leased, e.held = v.Leased, int32(min(v.Leased.Len(), int(c.cfg.MaxHeldBytes)))
	}
	if e.req == nil && e.body == nil && e.parts == nil && e.leased == nil {
		return nil
	}
	if err := c.enqueue(e); err != nil {
		e.done()
		return err
	}
	if v.After > 0 {
		time.AfterFunc(v.After, func() { c.reply(e.req.slot, v.Resp) })
	}
	return nil
}

// refuse answers a request that could not be forwarded.
func (c *Conn) refuse(h Header, body []byte, cause error) error {
	if !c.up.Refusable(h) {
		return cause
	}
	v, err := c.up.Refuse(h, body)
	if err != nil {
		return fmt.Errorf("%w (%w)", cause, err)
	}
	return c.respond(h, v)
}

// frame consumes the request that is next and returns it whole, without its length prefix, in memory of its own.
func (c *Conn) frame(h Header) ([]byte, error) {
	if limit := c.maxFrame(h.Key); int64(h.Size) > limit {
		return nil, fmt.Errorf("api key %d: a request of %d bytes exceeds the in-memory limit of %d", h.Key, h.Size, limit)
	}
	if _, err := c.rd.Peek(sizeLen + fixedHeader); err != nil {
		return nil, unfinished(err)
	}
	c.rd.Discard(sizeLen)
	if h.Size > bufSize {
		return c.readLarge(h)
	}
	b, err := c.rd.ReadFull(nil, int(h.Size))
	if err != nil {
		return nil, unfinished(err)
	}
	return b, nil
}
