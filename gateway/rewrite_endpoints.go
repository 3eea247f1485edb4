package gateway

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kbin"

	"github.com/coordinatord/coordinatord/internal/kafka"
)

// tagNodeEndpoints is the tag of the brokers that Produce and Fetch answers name beside the new leaders of partitions
// (KIP-951). It belongs to the tags at the very end of the body.
const tagNodeEndpoints = 0

// reachableLeader returns a hint of the current leader, or none when the leader has no port: without an address the client
// would look for an id that its metadata does not have.
func reachableLeader(table *kafka.Table, id, epoch int32) (int32, int32) {
	if id < 0 {
		return id, epoch
	}
	if _, _, ok := table.Advertised(id); ok {
		return id, epoch
	}
	return -1, -1
}

// spliceEndpoints rewrites the endpoints among the tags that r stands before, which end the body. The body itself is
// returned when there are no endpoints; false when an endpoint has no port.
func (d *Directory) spliceEndpoints(body []byte, r kbin.Reader) ([]byte, bool, error) {
	head, tags := body[:len(body)-len(r.Src)], r
	found := false
	for range r.Uvarint() {
		found = r.Uvarint() == tagNodeEndpoints || found
		r.Span(int(r.Uvarint()))
		if !r.Ok() {
			return nil, false, errTruncated
		}
	}
	switch {
	case !r.Ok():
		return nil, false, errTruncated
	case len(r.Src) > 0:
		return nil, false, errTrailing
	case !found:
		return body, true, nil
	}
	table := d.known.Table()
	out := append(make([]byte, 0, len(body)+256), head...)
	count := tags.Uvarint()
	out = kbin.AppendUvarint(out, count)
	for range count {
		tag := tags.Uvarint()
		value := tags.Span(int(tags.Uvarint()))
		if tag == tagNodeEndpoints {
			var ok bool
			var err error
			if value, ok, err = d.endpoints(table, value); err != nil || !ok {
				return nil, false, err
			}
		}
		out = kbin.AppendUvarint(out, tag)
		out = kbin.AppendUvarint(out, uint32(len(value)))
		out = append(out, value...)
	}
	return out, true, nil
}

// endpoints returns an array of endpoints with the advertised addresses; false when one has no port.
func (d *Directory) endpoints(table *kafka.Table, value []byte) ([]byte, bool, error) {
	l := brokerList{r: kbin.Reader{Src: value}, flexible: true, rack: true}
	count := int(l.r.CompactArrayLen())
	dst := kbin.AppendCompactArrayLen(make([]byte, 0, len(value)+64), max(count, 0))
	for range count {
		id, host, port, rest := l.next()
		if !l.r.Ok() {
			return nil, false, errTruncated
		}
		d.known.Observe(table, id, host, port)
		newHost, newPort, ok := table.Advertised(id)
		if !ok {
			return nil, false, nil
		}
		dst = kbin.AppendInt32(dst, id)
		dst = kbin.AppendCompactString(dst, newHost)
		dst = kbin.AppendInt32(dst, newPort)
		dst = append(dst, rest...)
	}
	switch {
	case !l.r.Ok():
		return nil, false, errTruncated
	case len(l.r.Src) > 0:
		return nil, false, errTrailing
	}
	return dst, true, nil
}

// skipTags is kmsg.SkipTags, but does not make the reader escape to the heap: every Produce answer comes through here.
func skipTags(r *kbin.Reader) {
	for range r.Uvarint() {
		r.Uvarint()
		r.Span(int(r.Uvarint()))
		if !r.Ok() {
			return
		}
	}
}

func skipCompact(r *kbin.Reader) { r.Span(int(r.Uvarint()) - 1) }

func skipCompactNullable(r *kbin.Reader) {
	if n := int(r.Uvarint()) - 1; n > 0 {
		r.Span(n)
	}
}

var (
	errTruncated = errors.New("the answer is truncated")
	errTrailing  = errors.New("bytes follow the end of the answer")
)

// brokerList reads the array of brokers that Metadata and the endpoints of KIP-951 have in common: id, host, port, rack
// from v1 on, tags when flexible.
type brokerList struct {
	r        kbin.Reader
	flexible bool
	rack     bool
}

// next reads one broker. rest is the encoded rack with the tags, as it was.
func (l *brokerList) next() (id int32, host []byte, port int32, rest []byte) {
	id = l.r.Int32()
	host = l.bytes()
	port = l.r.Int32()
	before := l.r.Src
	if l.rack {
		l.skipNullable()
	}
	if l.flexible {
		skipTags(&l.r)
	}
	return id, host, port, before[:len(before)-len(l.r.Src)]
}

func (l *brokerList) bytes() []byte {
	if l.flexible {
		return l.r.Span(int(l.r.Uvarint()) - 1)
	}
	return l.r.Span(int(l.r.Int16()))
}

func (l *brokerList) skipNullable() {
	n := 0
	if l.flexible {
		n = int(l.r.Uvarint()) - 1
	} else {
		n = int(l.r.Int16())
	}
	if n > 0 {
		l.r.Span(n)
	}
}
