package gateway

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire"
)

// viewCreatePartitions refuses to add partitions to a view: records that have been consumed would move to other partitions.
func (u *upstream) viewCreatePartitions(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.CreatePartitionsRequest)
	views := u.srv.dir.metadata.Views()
	forwarded := *req
	forwarded.Topics = nil
	var refused []kmsg.CreatePartitionsResponseTopic
	for _, requested := range req.Topics {
		v := views.Named(requested.Topic)
		if v == nil {
			forwarded.Topics = append(forwarded.Topics, requested)
			continue
		}
		why := refusef(kerr.InvalidPartitions, "%s is a view of %s and keeps its %d partitions: create another view with a larger factor, or add partitions to the topic", v.Name, v.Topic, v.Size())
		t := kmsg.NewCreatePartitionsResponseTopic()
		t.Topic, t.ErrorCode, t.ErrorMessage = v.Name, why.code, &why.text
		refused = append(refused, t)
	}
	if refused == nil {
		return wire.Verdict{Pass: true}, nil
	}
	brokerResp, err := u.forwardRemaining(h.ClientID, &forwarded, forwarded.Topics != nil)
	if err != nil {
		return wire.Verdict{}, err
	}
	resp := brokerResp.(*kmsg.CreatePartitionsResponse)
	resp.Topics = append(resp.Topics, refused...)
	return wire.Verdict{Resp: resp}, nil
}
