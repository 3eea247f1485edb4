package wire

import "fmt"

// ProducePeeker is an [Upstream] that selects Produce requests for Look by their beginning, so that the others are still streamed.
type ProducePeeker interface {
	// PeekProduce sees the client id and the beginning of the body of a Produce request with the route Forward. It must not keep or
	// change them. It returns Look, or Forward and a note for the request's Slot. If more is set it may also return Peek, and is then
	// called again with the whole body.
	PeekProduce(h Header, clientID, start []byte, more bool) (route Route, note any)
}

// produce handles a Produce request with the route Forward.
func (c *Conn) produce(h Header) error {
	start, acks, err := c.peekAcks(h)
	if err != nil {
		return err
	}
	route, note := c.peekProduce(h, start)
	if route == Peek {
		b, err := c.rd.Peek(sizeLen + int(h.Size))
		if err != nil {
			return unfinished(err)
		}
		route, note = c.peekProduce(h, b[sizeLen:sizeLen+int(h.Size)])
	}
	if route == Look {
		return c.inspect(h)
	}
	return c.stream(h, acks != 0, note)
}

func (c *Conn) peekProduce(h Header, start []byte) (Route, any) {
	if c.produces == nil {
		return Forward, nil
	}
	clientID, body, _ := SplitRequest(h, start) // the acks behind them have been read
	return c.produces.PeekProduce(h, clientID, body, len(start) < int(h.Size) && sizeLen+int(h.Size) <= bufSize)
}

// peekAcks returns the buffered beginning of the Produce request that is next, without its length prefix, and its acks. It consumes
// nothing.
func (c *Conn) peekAcks(h Header) ([]byte, int16, error) {
	for want := min(64, int(h.Size)); ; want = min(2*want, int(h.Size), bufSize-sizeLen) {
		b, err := c.rd.Peek(sizeLen + want)
		if err != nil {
			return nil, 0, unfinished(err)
		}
		b = b[sizeLen:]
		if len(b) > int(h.Size) {
			b = b[:h.Size]
		}
		a, err := acks(h.Version, b)
		if err == nil {
			return b, a, nil
		}
		if want == int(h.Size) || want == bufSize-sizeLen {
			return nil, 0, fmt.Errorf("api key %d: %w", h.Key, err)
		}
		if len(b) > want {
			want = len(b)
		}
	}
}

// answered reports whether the broker responds to a whole request frame: it does unless that is a Produce with acks=0.
func answered(h Header, frame []byte) bool {
	if h.Key != keyProduce {
		return true
	}
	a, err := acks(h.Version, frame)
	return a != 0 || err != nil
}

// maxFrame is the size of the largest request of a key that is read whole. A producer cannot make its requests smaller when one is
// refused, and would send it again for ever.
func (c *Conn) maxFrame(key int16) int64 {
	if key == keyProduce {
		return max(c.cfg.MaxUnfinishedBytes, int64(c.cfg.MaxHeldBytes))
	}
	return int64(c.cfg.MaxHeldBytes)
}
