package admin

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/clients"
	"github.com/coordinatord/coordinatord/wire"
)

// CreatePartitions forwards the topics of a request that growthRefusal permits.
func (cn *Conn) CreatePartitions(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.CreatePartitionsRequest)
	forwarded := *req
	forwarded.Topics = nil
	var refused []kmsg.CreatePartitionsResponseTopic
	for _, requested := range req.Topics {
		why := cn.growthRefusal(h.ClientID, requested.Topic, requested.Count)
		if why == nil {
			forwarded.Topics = append(forwarded.Topics, requested)
			continue
		}
		t := kmsg.NewCreatePartitionsResponseTopic()
		t.Topic, t.ErrorCode, t.ErrorMessage = requested.Topic, why.code, &why.text
		refused = append(refused, t)
	}
	if refused == nil {
		return wire.Verdict{Pass: true}, nil
	}
	brokerResp, err := cn.forwardRemaining(h.ClientID, &forwarded, forwarded.Topics != nil)
	if err != nil {
		return wire.Verdict{}, err
	}
	resp := brokerResp.(*kmsg.CreatePartitionsResponse)
	resp.Topics = append(resp.Topics, refused...)
	return wire.Verdict{Resp: resp}, nil
}

// growthRefusal returns why a topic must not grow to count partitions, or nil. A view must not: records that have been consumed would
// move to other partitions. Nor must a count that is derived from lanes become real, which could not be undone.
func (cn *Conn) growthRefusal(clientID, topic string, count int32) *refusal {
	if v := cn.cfg.Metadata.Views().Named(topic); v != nil {
		return refusef(kerr.InvalidPartitions, "%s is a view of %s and keeps its %d partitions: create another view with a larger factor, or add partitions to the topic", v.Name, v.Topic, v.Size())
	}
	if partitions, shown, ok := cn.client.ShownCounts(clientID, topic); ok && count >= shown {
		return refusef(kerr.InvalidPartitions, "the real partition count of %s is %d: this client is shown %d, lanes included, because it has the client.id of a consumer; %s",
			topic, partitions, shown, clients.CollisionFix)
	}
	return nil
}
