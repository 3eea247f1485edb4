package admin

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/wire"
)

// DeleteTopics handles a DeleteTopics request that names a view. If Kafka has a topic of the same name, the name means the view;
// that topic can be deleted by its id.
func (cn *Conn) DeleteTopics(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.DeleteTopicsRequest)
	views := cn.cfg.Metadata.Views()
	var own []*view.View
	forwarded := *req
	forwarded.Topics, forwarded.TopicNames = nil, nil
	for _, name := range req.TopicNames { // up to version 5
		if v := views.Named(name); v != nil {
			own = append(own, v)
		} else {
			forwarded.TopicNames = append(forwarded.TopicNames, name)
		}
	}
	for _, t := range req.Topics {
		v := views.WithID(t.TopicID)
		if t.Topic != nil {
			v = views.Named(*t.Topic)
		}
		if v != nil {
			own = append(own, v)
		} else {
			forwarded.Topics = append(forwarded.Topics, t)
		}
	}
	if own == nil || cn.cfg.Views == nil {
		return wire.Verdict{Pass: true}, nil
	}
	brokerResp, err := cn.forwardRemaining(h.ClientID, &forwarded, forwarded.Topics != nil || forwarded.TopicNames != nil)
	if err != nil {
		return wire.Verdict{}, err
	}
	resp := brokerResp.(*kmsg.DeleteTopicsResponse)
	for _, v := range own {
		t := kmsg.NewDeleteTopicsResponseTopic()
		t.Topic, t.TopicID = &v.Name, v.ID
		_, refused, err := cn.checkTopicAccess(h.ClientID, v.Name, messages.OperationDelete)
		if err != nil {
			return wire.Verdict{}, err
		}
		if refused == nil {
			refused = cn.change(req.TimeoutMillis, func(ctx context.Context) error { return cn.cfg.Views.Delete(ctx, v.Name) })
		}
		if refused != nil {
			t.ErrorCode, t.ErrorMessage = refused.code, &refused.text
		}
		resp.Topics = append(resp.Topics, t)
	}
	return wire.Verdict{Resp: resp}, nil
}
