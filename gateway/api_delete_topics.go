package gateway

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka/view"
	"github.com/coordinatord/coordinatord/wire"
)

// viewDeleteTopics answers a DeleteTopics request that names a view. A view that Kafka has a topic of the same name beside is meant before
// that topic, which can be named by its id.
func (l *link) viewDeleteTopics(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.DeleteTopicsRequest)
	views := l.srv.dir.Views()
	var own []*view.View
	others := *req
	others.Topics, others.TopicNames = nil, nil
	for _, name := range req.TopicNames { // up to version 5
		if v := views.Named(name); v != nil {
			own = append(own, v)
		} else {
			others.TopicNames = append(others.TopicNames, name)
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
			others.Topics = append(others.Topics, t)
		}
	}
	if own == nil || l.srv.cfg.Views == nil {
		return wire.Verdict{Pass: true}, nil
	}
	answer, err := l.others(h.ClientID, &others, others.Topics != nil || others.TopicNames != nil)
	if err != nil {
		return wire.Verdict{}, err
	}
	resp := answer.(*kmsg.DeleteTopicsResponse)
	for _, v := range own {
		t := kmsg.NewDeleteTopicsResponseTopic()
		t.Topic, t.TopicID = &v.Name, v.ID
		_, refused, err := l.permitted(h.ClientID, v.Name, operationDelete)
		if err != nil {
			return wire.Verdict{}, err
		}
		if refused == nil {
			refused = l.change(req.TimeoutMillis, func(ctx context.Context) error { return l.srv.cfg.Views.Delete(ctx, v.Name) })
		}
		if refused != nil {
			t.ErrorCode, t.ErrorMessage = refused.code, &refused.text
		}
		resp.Topics = append(resp.Topics, t)
	}
	return wire.Verdict{Resp: resp}, nil
}
