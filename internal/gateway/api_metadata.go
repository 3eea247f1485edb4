package gateway

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/wire"
)

// rewriteMetadata replaces the brokers. They come first in the body, so that the topics, which may be thousands, are
// copied as bytes; only when a broker must be left out are they decoded, since its partitions lose their leader.
func (d *Directory) rewriteMetadata(version int16, body []byte) ([]byte, error) {
	table := d.metadata.Table()
	newBody, ok, err := d.spliceMetadata(table, version, body)
	if err != nil || ok {
		return newBody, err
	}
	return d.decodeMetadata(table, version, body)
}

// spliceMetadata copies the response, with the advertised addresses. It returns false if a broker has no port.
func (d *Directory) spliceMetadata(table *kafka.Table, version int16, body []byte) ([]byte, bool, error) {
	flexible := version >= 9
	l := brokerList{r: kbin.Reader{Src: body}, flexible: flexible, rack: version >= 1}
	if version >= 3 {
		l.r.Int32() // The throttle time.
	}
	head := len(body) - len(l.r.Src)
	var count int
	if flexible {
		count = int(l.r.CompactArrayLen())
	} else {
		count = int(l.r.ArrayLen())
	}
	if count < len(table.IDs()) { // a broker has gone, and must no longer be named as a coordinator
		d.metadata.RefreshSoon()
	}
	// The count cannot be trusted, but a broker has at least 9 bytes.
	out := make([]byte, 0, len(body)+min(max(0, count), len(l.r.Src)/9)*(len(d.cfg.Ports.Host)+1)+8)
	out = append(out, body[:head]...)
	if flexible {
		out = kbin.AppendCompactArrayLen(out, max(count, 0))
	} else {
		out = kbin.AppendArrayLen(out, max(count, 0))
	}
	for range count {
		id, host, port, rest := l.next()
		if !l.r.Ok() {
			return nil, false, messages.ErrTruncated
		}
		newHost, newPort, ok := table.Advertised(id)
		d.metadata.Observe(table, id, host, port)
		if !ok {
			return nil, false, nil
		}
		out = binary.BigEndian.AppendUint32(out, uint32(id))
		if flexible {
			out = kbin.AppendCompactString(out, newHost)
		} else {
			out = kbin.AppendString(out, newHost)
		}
		out = binary.BigEndian.AppendUint32(out, uint32(newPort))
		out = append(out, rest...)
	}
	if !l.r.Ok() {
		return nil, false, messages.ErrTruncated
	}
	return append(out, l.r.Src...), true, nil
}

// decodeMetadata decodes the whole response and removes the brokers that have no port.
func (d *Directory) decodeMetadata(table *kafka.Table, version int16, body []byte) ([]byte, error) {
	resp := kmsg.NewPtrMetadataResponse()
	if err := messages.Decode(resp, version, body); err != nil {
		return nil, err
	}
	resp.Brokers = advertised(d, table, resp.Brokers, func(b *kmsg.MetadataResponseBroker) (int32, *string, *int32) {
		return b.NodeID, &b.Host, &b.Port
	})
	other := int32(-1)
	if len(resp.Brokers) > 0 {
		other = resp.Brokers[0].NodeID
	}
	resp.ControllerID = reachableController(table, resp.ControllerID, other)
	maskLeaders(table, resp)
	return resp.AppendTo(nil), nil
}

// maskLeaders sets LEADER_NOT_AVAILABLE for partitions whose leader has no port. Replicas stay: clients do not need their addresses.
func maskLeaders(table *kafka.Table, resp *kmsg.MetadataResponse) {
	for i := range resp.Topics {
		for j := range resp.Topics[i].Partitions {
			p := &resp.Topics[i].Partitions[j]
			if p.Leader < 0 {
				continue
			}
			if _, _, ok := table.Advertised(p.Leader); !ok {
				p.Leader, p.ErrorCode = -1, errcode.LeaderNotAvailable
			}
		}
	}
}

// LocalMetadata builds a Metadata response from the cache, for use while no broker can be reached: a consumer that starts then finds the
// daemon and joins its group. It has the last known brokers and leaders. ok is false if the request is for all topics or for one that is
// not cached. Consumers would take a missing or failed topic for deleted and rebalance, so the caller should close the connection, as a
// broker that is down does.
func (d *Directory) LocalMetadata(req *kmsg.MetadataRequest) (resp *kmsg.MetadataResponse, ok bool) {
	table := d.metadata.Table()
	all := req.Topics == nil || req.Version == 0 && len(req.Topics) == 0
	if len(table.IDs()) == 0 || all {
		return nil, false
	}
	resp = kmsg.NewPtrMetadataResponse()
	resp.Version = req.Version
	if table.ClusterID() != "" {
		id := table.ClusterID()
		resp.ClusterID = &id
	}
	for _, id := range table.IDs() {
		b := kmsg.NewMetadataResponseBroker()
		b.NodeID = id
		b.Host, b.Port, _ = table.Advertised(id)
		if rack := table.Broker(id).Rack; rack != "" {
			b.Rack = &rack
		}
		resp.Brokers = append(resp.Brokers, b)
	}
	resp.ControllerID = reachableController(table, table.Controller(), table.IDs()[0])
	for i := range req.Topics {
		cachedTopic, ok := d.metadata.CachedMetadata(&req.Topics[i])
		if !ok {
			return nil, false
		}
		resp.Topics = append(resp.Topics, cachedTopic)
	}
	maskLeaders(table, resp)
	return resp, true
}

// refuseMetadata responds from the cache while no broker can be reached.
func refuseMetadata(u *upstream, msg kmsg.Request) (wire.Verdict, error) {
	resp, ok := u.srv.dir.LocalMetadata(msg.(*kmsg.MetadataRequest))
	if !ok {
		return wire.Verdict{}, fmt.Errorf("metadata: %w", errNotCached)
	}
	return wire.Verdict{Resp: resp}, nil
}

// Metadata sends a Metadata request on the client's connection, and returns the response with the advertised addresses. While no broker
// can be reached, it comes from the cache.
func (u *upstream) Metadata(clientID string, req *kmsg.MetadataRequest) (*kmsg.MetadataResponse, error) {
	body, err := u.roundTripBody(clientID, req)
	if errors.Is(err, messages.ErrLostLogin) {
		return nil, err
	}
	if err != nil {
		if resp, ok := u.srv.dir.LocalMetadata(req); ok && u.login == nil {
			return resp, nil
		}
		return nil, err
	}
	if body, err = u.srv.dir.Rewrite(keyMetadata, req.Version, body); err != nil {
		return nil, err
	}
	resp := req.ResponseKind().(*kmsg.MetadataResponse)
	return resp, messages.Decode(resp, req.Version, body)
}

// editMetadata applies lanes and aliases to a broker's response.
func (u *upstream) editMetadata(s wire.Slot, body []byte) ([]byte, error) {
	body, err := u.partitions.EditMetadata(s, body)
	if err != nil {
		return nil, err
	}
	return u.editAliases(s, body)
}
