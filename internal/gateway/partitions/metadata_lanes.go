package partitions

import (
	"sort"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/catalog"
	"github.com/coordinatord/coordinatord/internal/gateway/clients"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/wire"
)

// Metadata handles the views and decoys in a Metadata request. For lanes it notes the client, which the response does not name.
func (cn *Conn) Metadata(h wire.Header, body []byte) (v wire.Verdict, err error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return v, err
	}
	req := msg.(*kmsg.MetadataRequest)
	decoys, edited := cn.client.TakeDecoys(req)
	q := cn.client.MetadataRequester(h.ClientID, req)
	v.Pass = true
	if len(cn.cfg.Metadata.Views().Views) > 0 {
		if v, err = cn.viewMetadata(h, req); err != nil {
			return v, err
		}
	}
	if v.Pass && (edited || cn.cfg.Catalog.ScopeOf(h.ClientID).App != nil) {
		if edited {
			req = realMetadata(req, make([]*view.View, len(req.Topics)))
		}
		resp, err := cn.upstream.Metadata(h.ClientID, req)
		if err != nil {
			return wire.Verdict{}, err
		}
		v = wire.Verdict{Resp: resp}
	}
	if resp, ok := v.Resp.(*kmsg.MetadataResponse); ok {
		if err := cn.Show(h.ClientID, q, resp); err != nil {
			return wire.Verdict{}, err
		}
		resp.Topics = append(resp.Topics, decoys...)
	} else {
		v.Note = q
	}
	return v, nil
}

// EditMetadata applies lanes to a broker's response. It is decoded only if a topic in it changes.
func (cn *Conn) EditMetadata(s wire.Slot, body []byte) ([]byte, error) {
	q, noted := s.Note.(*clients.Requester)
	if tables := cn.cfg.Catalog.LaneTables(); noted && tables != nil {
		changes, err := anyMetadataTopic(s.Version, body, func(name []byte, id [16]byte, partitions int32) bool {
			t := catalog.TableOf(tables, string(name), id)
			return partitions > 0 && t.ShownFor(cn.cfg.Clients.NoteCount(q, t), partitions) != partitions
		})
		if err != nil {
			return nil, err
		}
		if changes {
			resp := kmsg.NewPtrMetadataResponse()
			if err := messages.Decode(resp, s.Version, body); err != nil {
				return nil, err
			}
			cn.showLanes(q, resp)
			body = resp.AppendTo(nil)
		}
	}
	return body, nil
}

// showLanes gives the topics of a response the partition counts that a client is shown.
func (cn *Conn) showLanes(q *clients.Requester, resp *kmsg.MetadataResponse) {
	tables := cn.cfg.Catalog.LaneTables()
	for i := range resp.Topics {
		topic := &resp.Topics[i]
		if topic.Topic == nil || len(topic.Partitions) == 0 {
			continue // unknown
		}
		t, inKafka := catalog.TableOf(tables, *topic.Topic, topic.TopicID), int32(len(topic.Partitions))
		count := cn.cfg.Clients.NoteCount(q, t)
		// In a version without topic ids, the table applies unless the topic is known to be another: responses must not flap.
		if t.ShownFor(count, inKafka) == inKafka || topic.TopicID == ([16]byte{}) && cn.cfg.Catalog.TopicOfTable(t).Recreated {
			continue
		}
		topic.Partitions = cn.cfg.shown.partitions(topic.Partitions, t, count)
	}
}

// shownPartitions returns the partitions that a scoped client with a count is shown, given all that Kafka has. A lane or a blank is a copy of the partition
// that a producer means by its number, without the leader epoch: a client would ignore a new real partition of that number for its
// lower epoch. While that partition has no leader, a lane is a copy of its own, so that its consumer goes on.
func shownPartitions[P any](inKafka []P, t *lane.Table, count int32, fields func(*P) (number, epoch *int32, leader int32)) []P {
	numberOf := func(p *P) int32 { number, _, _ := fields(p); return *number }
	offline := func(p *P) bool { _, _, leader := fields(p); return leader < 0 }
	sort.Slice(inKafka, func(i, j int) bool { return numberOf(&inKafka[i]) < numberOf(&inKafka[j]) })
	partitions := t.Real(int32(len(inKafka)))
	shown := make([]P, t.ShownFor(count, int32(len(inKafka))))
	for v := range int32(len(shown)) {
		shown[v] = inKafka[v%partitions]
		if v >= partitions {
			if offline(&shown[v]) {
				if l, isLane := t.Served(v, int32(len(inKafka))); isLane && l.Partition < partitions {
					shown[v] = inKafka[l.Partition]
				}
			}
			number, epoch, _ := fields(&shown[v])
			*number, *epoch = v, -1
		}
	}
	return shown
}

// anyMetadataTopic reports whether f holds for a topic of an encoded Metadata response. It does not allocate: a response may have
// thousands of topics, of which few have lanes. The id is zero before version 10.
func anyMetadataTopic(version int16, body []byte, f func(name []byte, id [16]byte, partitions int32) bool) (bool, error) {
	r := messages.FieldReader{Src: body, Flexible: version >= 9}
	since := func(first int16, size int) {
		if version >= first {
			r.Span(size)
		}
	}
	since(3, 4) // the throttle time
	for n := r.Count(); n > 0 && r.Ok(); n-- {
		r.Int32() // the broker's id
		r.Text()  // the host
		r.Int32() // the port
		if version >= 1 {
			r.Text() // the rack
		}
		r.Tags()
	}
	if version >= 2 {
		r.Text() // the cluster id
	}
	since(1, 4) // the controller
	for n := r.Count(); n > 0 && r.Ok(); n-- {
		r.Int16() // the error code
		name := r.Text()
		var id [16]byte
		if version >= 10 {
			id = r.Uuid()
		}
		since(1, 1) // is_internal
		partitions := int32(0)
		for n := r.Count(); n > 0 && r.Ok(); n-- {
			partitions++
			r.Span(2 + 4 + 4)             // the error code, the number and the leader
			since(7, 4)                   // the leader epoch
			r.Span(4 * max(0, r.Count())) // the replicas
			r.Span(4 * max(0, r.Count())) // those in sync
			if version >= 5 {
				r.Span(4 * max(0, r.Count())) // those offline
			}
			r.Tags()
		}
		since(8, 4) // the authorized operations
		r.Tags()
		if r.Ok() && f(name, id, partitions) {
			return true, nil
		}
	}
	if !r.Ok() {
		return false, messages.ErrTruncated
	}
	return false, nil
}
