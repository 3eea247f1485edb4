package admin

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
)

// MaxFrame bounds the bytes of a request and of a response.
const MaxFrame = 1 << 20

// request has the fields that all requests share.
type request struct {
	Op string `json:"op"`
	// WaitMs shortens the time for which the node waits for a leader or a table, so that its response arrives before the caller gives up.
	WaitMs int64 `json:"wait_ms,omitempty"`
	// Forwarded marks a forwarded request. A second forwarding could loop between two nodes that take each other for the leader.
	Forwarded bool `json:"passed,omitempty"`
}

// Codes of a response.
const (
	codeOK       = ""
	codeRefused  = "refused"  // the request is unsafe or invalid
	CodeNoLeader = "noleader" // no leader is known, or leadership has moved; retriable
	codeStarting = "starting" // the node has not opened its log yet
	codeFailed   = "failed"
)

// response has the fields that all responses share.
type response struct {
	Code  string `json:"code,omitempty"`
	Error string `json:"error,omitempty"`
}

// ErrMalformed is the error for a message that cannot be decoded, or lacks a required field.
var ErrMalformed = errors.New("admin: protocol violation")

// writeFrame writes one JSON object with the fields of all parts, which are structs.
func writeFrame(w io.Writer, parts ...any) error {
	body := []byte{'{'}
	for _, part := range parts {
		object, err := json.Marshal(part)
		if err != nil {
			return err
		}
		fields := object[1 : len(object)-1]
		if len(body) > 1 && len(fields) > 0 {
			body = append(body, ',')
		}
		body = append(body, fields...)
	}
	body = append(body, '}')
	if len(body) > MaxFrame {
		return fmt.Errorf("admin: %d bytes are more than a message may have", len(body))
	}
	_, err := w.Write(append(binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(body)), uint32(len(body))), body...))
	return err
}

// readFrame reads one message into all parts. Its memory grows with the bytes received, not with the declared length.
func readFrame(r io.Reader, parts ...any) error {
	var head [4]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return err
	}
	n := binary.BigEndian.Uint32(head[:])
	if n > MaxFrame {
		return fmt.Errorf("%w: a message of %d bytes", ErrMalformed, n)
	}
	body, err := io.ReadAll(io.LimitReader(r, int64(n)))
	if err != nil {
		return err
	}
	if uint32(len(body)) < n {
		return io.ErrUnexpectedEOF
	}
	return decode(body, parts...)
}

func decode(body []byte, parts ...any) error {
	for _, part := range parts {
		if err := json.Unmarshal(body, part); err != nil {
			return fmt.Errorf("%w: %w", ErrMalformed, err)
		}
	}
	return nil
}
