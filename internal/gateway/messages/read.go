package messages

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ErrTruncated means that a response ends in the middle of a field.
var ErrTruncated = errors.New("the response is truncated")

// Decode decodes a response body into resp, which may then point into body.
func Decode(resp kmsg.Response, version int16, body []byte) error {
	resp.SetVersion(version)
	return resp.ReadFrom(body)
}

// FindTopic returns a topic of a response, by id if that is set, or else by name; nil if it is missing.
func FindTopic(resp *kmsg.MetadataResponse, name *string, id [16]byte) *kmsg.MetadataResponseTopic {
	for i := range resp.Topics {
		t := &resp.Topics[i]
		if id != ([16]byte{}) && t.TopicID == id || id == ([16]byte{}) && name != nil && t.Topic != nil && *t.Topic == *name {
			return t
		}
	}
	return nil
}

// Bits of a topic's authorized operations.
const (
	OperationRead   = 1 << 3
	OperationWrite  = 1 << 4
	OperationDelete = 1 << 6
)

// FieldReader skips the fields whose encoding differs between flexible versions and earlier ones.
type FieldReader struct {
	kbin.Reader
	Flexible bool
}

// Count reads the length of an array; it is negative for null. The caller must not trust it.
func (r *FieldReader) Count() int {
	if r.Flexible {
		return int(int32(r.Uvarint()) - 1) // overflows as in kmsg, so that a scan finds the same fields as the decoder
	}
	return int(r.Int32())
}

// Blob reads bytes that may be null.
func (r *FieldReader) Blob() []byte {
	if r.Flexible {
		return r.CompactNullableBytes()
	}
	return r.NullableBytes()
}

// Text reads a string that may be null.
func (r *FieldReader) Text() []byte {
	if r.Flexible {
		return r.Blob()
	}
	return r.Span(max(0, int(r.Int16())))
}

// Tags skips the tagged fields of a flexible version.
func (r *FieldReader) Tags() {
	if r.Flexible {
		SkipTags(&r.Reader)
	}
}

// SkipTags is kmsg.SkipTags, but does not make the reader escape to the heap: it runs for every Produce response.
func SkipTags(r *kbin.Reader) {
	for range r.Uvarint() {
		r.Uvarint()
		r.Span(int(r.Uvarint()))
		if !r.Ok() {
			return
		}
	}
}
