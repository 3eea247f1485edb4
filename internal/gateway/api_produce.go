package gateway

import (
	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/wire"
)

// rewriteProduce replaces the NodeEndpoints (KIP-951) of a Produce response of version 10 or above. Almost no response has any, so the topics are
// skipped without being decoded.
func (d *Directory) rewriteProduce(version int16, body []byte) ([]byte, error) {
	if version < 10 {
		return body, nil
	}
	r := kbin.Reader{Src: body}
	for range r.CompactArrayLen() {
		if version >= 13 {
			r.Span(16) // The topic's id took the place of its name.
		} else {
			skipCompact(&r)
		}
		for range r.CompactArrayLen() {
			r.Span(4 + 2 + 8 + 8 + 8) // Partition, error code, base offset, append time, log start offset.
			for range r.CompactArrayLen() {
				r.Int32()
				skipCompactNullable(&r)
				messages.SkipTags(&r)
				if !r.Ok() {
					return nil, messages.ErrTruncated
				}
			}
			skipCompactNullable(&r)
			messages.SkipTags(&r)
			if !r.Ok() {
				return nil, messages.ErrTruncated
			}
		}
		messages.SkipTags(&r)
		if !r.Ok() {
			return nil, messages.ErrTruncated
		}
	}
	r.Int32() // The throttle time.
	return d.rewriteTrailingEndpoints(keyProduce, version, body, r)
}

// PeekProduce implements wire.ProducePeeker.
func (u *upstream) PeekProduce(h wire.Header, clientID, start []byte, more bool) (wire.Route, any) {
	return u.produce.Peek(h, clientID, start, more)
}
