package produce

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/clients"
	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/wire"
)

// Views are read only. Producers fail at once on an authorization error, but would retry for minutes if the topic were unknown.
var codeReadOnly = kerr.TopicAuthorizationFailed.Code

// Edit handles views, and the topics of a large request, in the response. That avoids decoding the request, which carries the
// records.
func (cn *Conn) Edit(s wire.Slot, body []byte) ([]byte, error) {
	views := cn.cfg.Metadata.Views()
	if len(views.Views) == 0 && s.Note == nil {
		return body, nil
	}
	resp := kmsg.NewPtrProduceResponse()
	if err := messages.Decode(resp, s.Version, body); err != nil {
		return nil, err
	}
	if client, ok := s.Note.(*clients.Producer); ok {
		cn.noteProduced(client, resp)
	}
	if !refuseViews(views, resp) {
		return body, nil
	}
	return resp.AppendTo(nil), nil
}

// refuseViews replaces Kafka's unknown-topic error for a view by TOPIC_AUTHORIZATION_FAILED.
func refuseViews(views *view.Image, resp *kmsg.ProduceResponse) (changed bool) {
	for i := range resp.Topics {
		t := &resp.Topics[i]
		if views.Named(t.Topic) == nil && views.WithID(t.TopicID) == nil {
			continue
		}
		for j := range t.Partitions {
			if p := &t.Partitions[j]; p.ErrorCode == errcode.UnknownTopic || p.ErrorCode == kerr.UnknownTopicID.Code {
				p.ErrorCode, changed = codeReadOnly, true
			}
		}
	}
	return changed
}

// Refuse responds with NOT_LEADER_OR_FOLLOWER while the broker cannot be reached. A request with acks=0 has no response, so its
// connection is closed.
func Refuse(msg kmsg.Request) (wire.Verdict, error) {
	req := msg.(*kmsg.ProduceRequest)
	if req.Acks == 0 {
		return wire.Verdict{}, messages.ErrAcksZeroRejected
	}
	resp := req.ResponseKind().(*kmsg.ProduceResponse)
	for i := range req.Topics {
		t := kmsg.NewProduceResponseTopic()
		t.Topic, t.TopicID = req.Topics[i].Topic, req.Topics[i].TopicID
		for j := range req.Topics[i].Partitions {
			p := kmsg.NewProduceResponseTopicPartition()
			p.Partition = req.Topics[i].Partitions[j].Partition
			p.ErrorCode = errcode.NotLeader
			p.BaseOffset = -1
			p.LogAppendTime, p.LogStartOffset = -1, -1
			t.Partitions = append(t.Partitions, p)
		}
		resp.Topics = append(resp.Topics, t)
	}
	return wire.Verdict{Resp: resp}, nil
}
