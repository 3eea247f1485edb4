package partitions

import (
	"cmp"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/wire"
)

// DescribeTopicPartitions handles a DescribeTopicPartitions request for a view, or for a topic whose lanes change its partition count.
// Responses are paginated, and the pages of these differ from Kafka's, so all pages of the real topics are read and paginated again.
func (cn *Conn) DescribeTopicPartitions(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.DescribeTopicPartitionsRequest)
	if req.Cursor != nil && req.Cursor.Partition < 0 || !cn.changesDescription(h.ClientID, req) { // Kafka rejects such a cursor
		return wire.Verdict{Pass: true}, nil
	}
	if len(req.Topics) == 0 {
		req.Topics, err = cn.allTopics(h.ClientID)
		if err != nil {
			return wire.Verdict{}, err
		}
	}
	resp := req.ResponseKind().(*kmsg.DescribeTopicPartitionsResponse)
	slices.SortFunc(req.Topics, func(a, b kmsg.DescribeTopicPartitionsRequestTopic) int { return cmp.Compare(a.Topic, b.Topic) })
	req.Topics = slices.CompactFunc(req.Topics, func(a, b kmsg.DescribeTopicPartitionsRequestTopic) bool { return a.Topic == b.Topic })
	left := max(1, int(req.ResponsePartitionLimit))
	for i := range req.Topics {
		name, first := req.Topics[i].Topic, int32(0)
		if c := req.Cursor; c != nil {
			if name < c.Topic {
				continue
			}
			if name == c.Topic {
				first = c.Partition
			}
		}
		if left <= 0 {
			resp.NextCursor = &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: name}
			break
		}
		t, err := cn.describePartitions(h.ClientID, h.Version, name)
		if err != nil {
			return wire.Verdict{}, err
		}
		t.Partitions = t.Partitions[min(int(first), len(t.Partitions)):]
		if len(t.Partitions) > left {
			resp.NextCursor = &kmsg.DescribeTopicPartitionsResponseNextCursor{Topic: name, Partition: first + int32(left)}
			t.Partitions = t.Partitions[:left]
		}
		left -= len(t.Partitions)
		resp.Topics = append(resp.Topics, t)
		if resp.NextCursor != nil {
			break
		}
	}
	return wire.Verdict{Resp: resp}, nil
}

// changesDescription reports whether the response to a request may differ from Kafka's.
func (cn *Conn) changesDescription(clientID string, req *kmsg.DescribeTopicPartitionsRequest) bool {
	if cn.cfg.Catalog.ScopeOf(clientID).App != nil {
		return true
	}
	views, tables := cn.cfg.Metadata.Views(), cn.cfg.Catalog.LaneTables()
	changes := func(t *lane.Table) bool {
		return t != nil && (t.CountOf(cn.client.Sender(clientID)) > 0 || cn.cfg.Catalog.TopicOfTable(t).Partitions > t.First)
	}
	if len(req.Topics) == 0 {
		return tables.Any(changes)
	}
	return slices.ContainsFunc(req.Topics, func(t kmsg.DescribeTopicPartitionsRequestTopic) bool {
		return views.Named(t.Topic) != nil || changes(tables.ByName(t.Topic))
	})
}

// allTopics lists the topics that the client may describe.
func (cn *Conn) allTopics(clientID string) (topics []kmsg.DescribeTopicPartitionsRequestTopic, err error) {
	const version = 9 // every broker with DescribeTopicPartitions has it
	msg, err := cn.upstream.RoundTrip(clientID, &kmsg.MetadataRequest{Version: version})
	if err != nil {
		return nil, err
	}
	for _, t := range msg.(*kmsg.MetadataResponse).Topics {
		topics = append(topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: *t.Topic})
	}
	return topics, nil
}

// describePartitions returns all partitions of a topic or a view.
func (cn *Conn) describePartitions(clientID string, version int16, name string) (kmsg.DescribeTopicPartitionsResponseTopic, error) {
	v := cn.cfg.Metadata.Views().Named(name)
	topic := name
	if v != nil {
		topic = v.Topic
	}
	out := kmsg.NewDescribeTopicPartitionsResponseTopic()
	var cursor *kmsg.DescribeTopicPartitionsRequestCursor
	for {
		req := kmsg.NewPtrDescribeTopicPartitionsRequest()
		req.Version, req.Cursor = version, cursor
		requested := kmsg.NewDescribeTopicPartitionsRequestTopic()
		requested.Topic = topic
		req.Topics = append(req.Topics, requested)
		msg, err := cn.upstream.RoundTrip(clientID, req)
		if err != nil {
			return out, err
		}
		resp := msg.(*kmsg.DescribeTopicPartitionsResponse)
		if len(resp.Topics) != 1 {
			return out, errors.New("the broker's DescribeTopicPartitions response does not have exactly the requested topic")
		}
		page := resp.Topics[0]
		page.Partitions = slices.Concat(out.Partitions, page.Partitions)
		out = page
		if resp.NextCursor == nil || len(resp.Topics[0].Partitions) == 0 {
			break
		}
		cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: topic, Partition: resp.NextCursor.Partition}
	}
	if v == nil {
		return cn.showDescribed(clientID, name, out)
	}
	out.Topic = &v.Name
	if out.ErrorCode != 0 {
		return out, nil
	}
	stopped := cn.cfg.Metadata.ViewState(v) != nil
	out.TopicID = v.ID
	shown := make([]kmsg.DescribeTopicPartitionsResponseTopicPartition, v.Size())
	for i := range shown {
		p := kmsg.NewDescribeTopicPartitionsResponseTopicPartition()
		partition := v.Real(int32(i))
		at := slices.IndexFunc(out.Partitions, func(p kmsg.DescribeTopicPartitionsResponseTopicPartition) bool { return p.Partition == partition })
		if at >= 0 {
			p = out.Partitions[at]
		}
		if stopped || at < 0 { // a broker that lags does not know a new partition yet
			p.LeaderID, p.ErrorCode = -1, errcode.LeaderNotAvailable
		}
		p.Partition = int32(i)
		shown[i] = p
	}
	out.Partitions = shown
	return out, nil
}

// showDescribed gives a real topic the partitions that a client is shown.
func (cn *Conn) showDescribed(clientID, name string, out kmsg.DescribeTopicPartitionsResponseTopic) (kmsg.DescribeTopicPartitionsResponseTopic, error) {
	type partition = kmsg.DescribeTopicPartitionsResponseTopicPartition
	scope, err := cn.confirmedScope(clientID)
	if scope.App != nil {
		out.Partitions = scopedPartitions(cn.cfg, scope, name, out.TopicID, out.Partitions, func(p *partition) partitionFields {
			return partitionFields{&p.Partition, &p.LeaderID, &p.LeaderEpoch, &p.ErrorCode}
		})
	} else if t := cn.cfg.Catalog.LaneTables().ByID(out.TopicID); t != nil {
		count, _ := cn.cfg.Clients.CountFor(cn.client.AdminRequester(clientID), t)
		out.Partitions = shownPartitions(out.Partitions, t, count, func(p *partition) (number, epoch *int32, leader int32) {
			return &p.Partition, &p.LeaderEpoch, p.LeaderID
		})
	}
	return out, err
}
