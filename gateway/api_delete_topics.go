package gateway

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/wire"
)

// viewDeleteTopics answers a DeleteTopics request that names a view. A view that Kafka has a topic of the same name beside is meant before
// that topic, which can be named by its id.
func (u *upstream) viewDeleteTopics(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.DeleteTopicsRequest)
	views := u.srv.dir.known.Views()
	var own []*view.View
	askRemaining := *req
	askRemaining.Topics, askRemaining.TopicNames = nil, nil
	for _, name := range req.TopicNames { // up to version 5
		if v := views.Named(name); v != nil {
			own = append(own, v)
		} else {
			askRemaining.TopicNames = append(askRemaining.TopicNames, name)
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
			askRemaining.Topics = append(askRemaining.Topics, t)
		}
	}
	if own == nil || u.srv.cfg.Views == nil {
		return wire.Verdict{Pass: true}, nil
	}
	answer, err := u.askRemaining(h.ClientID, &askRemaining, askRemaining.Topics != nil || askRemaining.TopicNames != nil)
	if err != nil {
		return wire.Verdict{}, err
	}
	resp := answer.(*kmsg.DeleteTopicsResponse)
	for _, v := range own {
		t := kmsg.NewDeleteTopicsResponseTopic()
		t.Topic, t.TopicID = &v.Name, v.ID
		_, refused, err := u.permitted(h.ClientID, v.Name, operationDelete)
		if err != nil {
			return wire.Verdict{}, err
		}
		if refused == nil {
			refused = u.change(req.TimeoutMillis, func(ctx context.Context) error { return u.srv.cfg.Views.Delete(ctx, v.Name) })
		}
		if refused != nil {
			t.ErrorCode, t.ErrorMessage = refused.code, &refused.text
		}
		resp.Topics = append(resp.Topics, t)
	}
	return wire.Verdict{Resp: resp}, nil
}
