package gateway

import (
	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/gateway/internal/clients"
	"github.com/coordinatord/coordinatord/gateway/internal/errcode"
	"github.com/coordinatord/coordinatord/gateway/internal/messages"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/wire"
)

// Views are read only. Producers fail at once on an authorization error, but would retry for minutes if the topic were unknown.
var codeReadOnly = kerr.TopicAuthorizationFailed.Code

// editProduce handles views, and the topics of a large request, in the response. That avoids decoding the request, which carries the
// records.
func (u *upstream) editProduce(s wire.Slot, body []byte) ([]byte, error) {
	views := u.srv.dir.metadata.Views()
	if len(views.Views) == 0 && s.Note == nil {
		return body, nil
	}
	resp := kmsg.NewPtrProduceResponse()
	if err := messages.Decode(resp, s.Version, body); err != nil {
		return nil, err
	}
	if client, ok := s.Note.(*clients.Producer); ok {
		u.noteProduced(client, resp)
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

// refuseProduce responds with NOT_LEADER_OR_FOLLOWER while the broker cannot be reached. A request with acks=0 has no response, so its
// connection is closed.
func refuseProduce(_ *upstream, msg kmsg.Request) (wire.Verdict, error) {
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
