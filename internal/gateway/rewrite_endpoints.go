package gateway

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/kafka"
)

// tagNodeEndpoints is the tag of the brokers that Produce and Fetch responses list for the new leaders of partitions (KIP-951). It is
// among the tagged fields at the end of the body.
const tagNodeEndpoints = 0

// rewriteTrailingEndpoints replaces the endpoints of a Produce or Fetch response; r is positioned at the tagged fields that end body.
// The response is decoded only if an endpoint has no port.
func (d *Directory) rewriteTrailingEndpoints(key, version int16, body []byte, r kbin.Reader) ([]byte, error) {
	newBody, ok, err := d.spliceEndpoints(body, r)
	if err != nil || ok {
		return newBody, err
	}
	return d.rewriteLeaderHints(key, version, body)
}

// rewriteLeaderHints decodes a response that may name new leaders (KIP-951), and advertises their endpoints. A leader without a port
// is removed from both the endpoints and the hints, or the client would look for a broker id that its metadata does not have.
func (d *Directory) rewriteLeaderHints(key, version int16, body []byte) ([]byte, error) {
	resp := kmsg.ResponseForKey(key)
	if err := messages.Decode(resp, version, body); err != nil {
		return nil, err
	}
	table := d.metadata.Table()
	hint := func(id, epoch *int32) {
		if _, _, ok := table.Advertised(*id); *id >= 0 && !ok {
			*id, *epoch = -1, -1
		}
	}
	hasEndpoints := false
	switch resp := resp.(type) {
	case *kmsg.ProduceResponse:
		hasEndpoints = advertiseEndpoints(d, table, &resp.Brokers)
		for _, t := range resp.Topics {
			for i := range t.Partitions {
				hint(&t.Partitions[i].CurrentLeader.LeaderID, &t.Partitions[i].CurrentLeader.LeaderEpoch)
			}
		}
	case *kmsg.FetchResponse:
		hasEndpoints = advertiseEndpoints(d, table, &resp.Brokers)
		for _, t := range resp.Topics {
			for i := range t.Partitions {
				hint(&t.Partitions[i].CurrentLeader.LeaderID, &t.Partitions[i].CurrentLeader.LeaderEpoch)
			}
		}
	case *kmsg.ShareFetchResponse:
		hasEndpoints = advertiseEndpoints(d, table, &resp.NodeEndpoints)
		for _, t := range resp.Topics {
			for i := range t.Partitions {
				hint(&t.Partitions[i].CurrentLeader.LeaderID, &t.Partitions[i].CurrentLeader.LeaderEpoch)
			}
		}
	case *kmsg.ShareAcknowledgeResponse:
		hasEndpoints = advertiseEndpoints(d, table, &resp.NodeEndpoints)
		for _, t := range resp.Topics {
			for i := range t.Partitions {
				hint(&t.Partitions[i].CurrentLeader.LeaderID, &t.Partitions[i].CurrentLeader.LeaderEpoch)
			}
		}
	default:
		return nil, errAddress
	}
	if !hasEndpoints {
		return body, nil
	}
	return resp.AppendTo(nil), nil
}

// endpoint is the struct that kmsg declares under a different name for each response with leader hints.
type endpoint = struct {
	NodeID      int32
	Host        string
	Port        int32
	Rack        *string
	UnknownTags kmsg.Tags
}

// advertiseEndpoints is [advertised] for the endpoints of leader hints. It reports whether there were any.
func advertiseEndpoints[E ~endpoint](d *Directory, table *kafka.Table, endpoints *[]E) bool {
	all := *endpoints
	*endpoints = all[:0]
	for _, original := range all {
		e, ok := endpoint(original), false
		e.Host, e.Port, ok = table.Advertised(e.NodeID)
		if ok {
			*endpoints = append(*endpoints, E(e))
		} else {
			d.metadata.WarnNoPort(e.NodeID)
		}
	}
	return len(all) > 0
}

// spliceEndpoints rewrites the endpoints in the tagged fields that end body, at which r is positioned. It returns body itself if there
// are no endpoints, and false if an endpoint has no port.
func (d *Directory) spliceEndpoints(body []byte, r kbin.Reader) ([]byte, bool, error) {
	head, tags := body[:len(body)-len(r.Src)], r
	found := false
	for range r.Uvarint() {
		found = r.Uvarint() == tagNodeEndpoints || found
		r.Span(int(r.Uvarint()))
		if !r.Ok() {
			return nil, false, messages.ErrTruncated
		}
	}
	switch {
	case !r.Ok():
		return nil, false, messages.ErrTruncated
	case len(r.Src) > 0:
		return nil, false, errTrailing
	case !found:
		return body, true, nil
	}
	table := d.metadata.Table()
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
			return nil, false, messages.ErrTruncated
		}
		d.metadata.Observe(table, id, host, port)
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
		return nil, false, messages.ErrTruncated
	case len(l.r.Src) > 0:
		return nil, false, errTrailing
	}
	return dst, true, nil
}

func skipCompact(r *kbin.Reader) { r.Span(int(r.Uvarint()) - 1) }

func skipCompactNullable(r *kbin.Reader) {
	if n := int(r.Uvarint()) - 1; n > 0 {
		r.Span(n)
	}
}

var errTrailing = errors.New("the response has trailing bytes")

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
		messages.SkipTags(&l.r)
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
