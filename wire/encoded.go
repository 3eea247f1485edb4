package wire

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Encoded is a response whose body is encoded already, in the version of the request that it answers.
type Encoded struct {
	Request kmsg.Request
	Body    []byte // must not be modified
}

// Key implements kmsg.Response.
func (e *Encoded) Key() int16 { return e.Request.Key() }

// MaxVersion implements kmsg.Response.
func (e *Encoded) MaxVersion() int16 { return e.Request.MaxVersion() }

// SetVersion implements kmsg.Response. The version is that of the body.
func (e *Encoded) SetVersion(int16) {}

// GetVersion implements kmsg.Response.
func (e *Encoded) GetVersion() int16 { return e.Request.GetVersion() }

// IsFlexible implements kmsg.Response.
func (e *Encoded) IsFlexible() bool { return e.Request.IsFlexible() }

// AppendTo implements kmsg.Response.
func (e *Encoded) AppendTo(dst []byte) []byte { return append(dst, e.Body...) }

// ReadFrom implements kmsg.Response.
func (e *Encoded) ReadFrom([]byte) error { return errors.New("an encoded response is not decoded") }

// RequestKind implements kmsg.Response.
func (e *Encoded) RequestKind() kmsg.Request { return e.Request }

// decoded decodes an [Encoded] response, so that its fields can be read and changed. It returns any other as it is.
func decoded(resp kmsg.Response) (kmsg.Response, error) {
	e, ok := resp.(*Encoded)
	if !ok {
		return resp, nil
	}
	out := e.Request.ResponseKind()
	if err := out.ReadFrom(e.Body); err != nil {
		return nil, fmt.Errorf("an encoded %s response: %w", kmsg.NameForKey(e.Key()), err)
	}
	return out, nil
}
