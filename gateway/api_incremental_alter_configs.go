package gateway

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire"
)

// viewIncrementalAlterConfigs refuses to change the settings of a view, which are those of its topic.
func (u *upstream) viewIncrementalAlterConfigs(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.IncrementalAlterConfigsRequest)
	views := u.srv.dir.known.Views()
	askRemaining := *req
	askRemaining.Resources = nil
	var refused []kmsg.IncrementalAlterConfigsResponseResource
	for _, asked := range req.Resources {
		v := configuredView(views, asked.ResourceType, asked.ResourceName)
		if v == nil {
			askRemaining.Resources = append(askRemaining.Resources, asked)
			continue
		}
		why := refuseConfigs(v)
		r := kmsg.NewIncrementalAlterConfigsResponseResource()
		r.ResourceType, r.ResourceName, r.ErrorCode, r.ErrorMessage = asked.ResourceType, v.Name, why.code, &why.text
		refused = append(refused, r)
	}
	if refused == nil {
		return wire.Verdict{Pass: true}, nil
	}
	answer, err := u.askRemaining(h.ClientID, &askRemaining, askRemaining.Resources != nil)
	if err != nil {
		return wire.Verdict{}, err
	}
	resp := answer.(*kmsg.IncrementalAlterConfigsResponse)
	resp.Resources = append(resp.Resources, refused...)
	return wire.Verdict{Resp: resp}, nil
}
