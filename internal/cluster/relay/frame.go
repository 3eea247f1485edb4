package relay

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"github.com/coordinatord/coordinatord/wire"
)

const version = 1 // of the relay protocol

// Kinds of frames.
const (
	kindRequest  = 1
	kindResponse = 2
	kindGone     = 3
	kindAlive    = 4
	kindOver     = 5
	kindQuery    = 6
)

// outcome is how a request ended on the leader.
type outcome uint8

const (
	outcomeAnswered  outcome = 0
	outcomeUntouched outcome = 1
	outcomeUnknown   outcome = 2
	outcomeClose     outcome = 3
)

const (
	lengthLen    = 4
	requestHead  = 1 + 8 + 8 + 2 + 2 + 4 + 2 + 1 + 2
	responseHead = 1 + 8 + 1
	goneLen      = 1 + 8

	// maxFrame is more than any request that a daemon takes from a client, and than any response that clients take.
	maxFrame = wire.DefaultMaxRequestBytes + 1<<17
)

// errFrame is wrapped by the error that ends a link after a malformed frame.
var errFrame = errors.New("not a frame of a daemon")

// readFrame reads the next frame into a new buffer. The frame has at least its kind.
func readFrame(rd *wire.Reader) ([]byte, error) {
	b, err := rd.Peek(lengthLen)
	if err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(b)
	if n == 0 || n > maxFrame {
		return nil, fmt.Errorf("%w: a length of %d", errFrame, n)
	}
	rd.Discard(lengthLen)
	return rd.ReadFull(nil, int(n))
}

// begin appends the beginning of a frame, whose length finish fills in.
func begin(dst []byte, kind byte) []byte { return append(dst, 0, 0, 0, 0, kind) }

// finish ends the frame that begins at start. A frame that is too long is removed from dst.
func finish(dst []byte, start int) (_ []byte, ok bool) {
	n := len(dst) - start - lengthLen
	if n > maxFrame {
		return dst[:start], false
	}
	binary.BigEndian.PutUint32(dst[start:], uint32(n))
	return dst, true
}

// bare is a frame that consists of its kind.
type bare byte

func (k bare) appendTo(dst []byte) []byte { return append(dst, 0, 0, 0, 1, byte(k)) }

// gone is the frame that ends a stream.
type gone uint64

func (g gone) appendTo(dst []byte) []byte {
	dst = append(dst, 0, 0, 0, goneLen, kindGone)
	return binary.BigEndian.AppendUint64(dst, uint64(g))
}

// appendRequest appends the frame of a client's request.
func appendRequest(dst []byte, stream, sequence uint64, r *wire.Request) []byte {
	start := len(dst)
	client := r.ClientID[:min(len(r.ClientID), math.MaxInt16)]
	host := r.Host[:min(len(r.Host), math.MaxUint8)]
	dst = begin(dst, kindRequest)
	dst = binary.BigEndian.AppendUint64(dst, stream)
	dst = binary.BigEndian.AppendUint64(dst, sequence)
	dst = binary.BigEndian.AppendUint16(dst, uint16(r.Msg.Key()))
	dst = binary.BigEndian.AppendUint16(dst, uint16(r.Msg.GetVersion()))
	dst = binary.BigEndian.AppendUint32(dst, uint32(r.Broker))
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(client)))
	dst = append(dst, byte(len(host)), 0, 0)
	dst = append(dst, client...)
	dst = append(dst, host...)
	dst = append(dst, r.Body...)
	dst, _ = finish(dst, start) // a client's request is never as long
	return dst
}

// forwarded is a request as the leader receives it. The byte slices are parts of the frame.
type forwarded struct {
	stream, sequence uint64
	key, version     int16
	broker           int32
	client, host     []byte
	body             []byte
}

func parseRequest(b []byte) (p forwarded, err error) {
	if len(b) < requestHead {
		return p, fmt.Errorf("%w: a request of %d bytes", errFrame, len(b))
	}
	p.stream, p.sequence = binary.BigEndian.Uint64(b[1:]), binary.BigEndian.Uint64(b[9:])
	p.key, p.version = int16(binary.BigEndian.Uint16(b[17:])), int16(binary.BigEndian.Uint16(b[19:]))
	p.broker = int32(binary.BigEndian.Uint32(b[21:]))
	client, host, principal := int(binary.BigEndian.Uint16(b[25:])), int(b[27]), int(binary.BigEndian.Uint16(b[28:]))
	if b = b[requestHead:]; client+host+principal > len(b) {
		return p, fmt.Errorf("%w: a request that ends inside its names", errFrame)
	}
	p.client, p.host, p.body = b[:client], b[client:client+host], b[client+host+principal:]
	return p, nil
}

// appendResponse appends a response frame; body, unless nil, appends its body.
func appendResponse(dst []byte, sequence uint64, o outcome, body func([]byte) []byte) []byte {
	start := len(dst)
	dst = begin(dst, kindResponse)
	dst = binary.BigEndian.AppendUint64(dst, sequence)
	dst = append(dst, byte(o))
	if body != nil {
		whole := body(dst)
		if whole == nil { // kmsg's sign of a field that is too long for the protocol
			return appendResponse(dst[:start], sequence, outcomeClose, nil)
		}
		dst = whole
	}
	dst, ok := finish(dst, start)
	if !ok { // no client takes a response of this size either
		return appendResponse(dst, sequence, outcomeClose, nil)
	}
	return dst
}

func parseResponse(b []byte) (sequence uint64, o outcome, body []byte, err error) {
	if len(b) < responseHead || b[9] > byte(outcomeClose) {
		return 0, 0, nil, fmt.Errorf("%w: a response of %d bytes", errFrame, len(b))
	}
	return binary.BigEndian.Uint64(b[1:]), outcome(b[9]), b[responseHead:], nil
}
