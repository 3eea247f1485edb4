package gateway

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/wire"
)

// viewAlterConfigs refuses to change the settings of a view, which are those of its topic.
func (u *upstream) viewAlterConfigs(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.AlterConfigsRequest)
	views := u.srv.dir.known.Views()
	askRemaining := *req
	askRemaining.Resources = nil
	var refused []kmsg.AlterConfigsResponseResource
	for _, asked := range req.Resources {
		v := configuredView(views, asked.ResourceType, asked.ResourceName)
		if v == nil {
			askRemaining.Resources = append(askRemaining.Resources, asked)
			continue
		}
		why := refuseConfigs(v)
		r := kmsg.NewAlterConfigsResponseResource()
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
	resp := answer.(*kmsg.AlterConfigsResponse)
	resp.Resources = append(resp.Resources, refused...)
	return wire.Verdict{Resp: resp}, nil
}

// refuseConfigs says whose settings to change instead of a view's.
func refuseConfigs(v *view.View) *refusal {
	return refusef(kerr.PolicyViolation, "%s is a view and has the settings of its topic: change those of %s", v.Name, v.Topic)
}

// noteAltered sees the answer to a request that may have altered group configs.
func (u *upstream) noteAltered(s wire.Slot, body []byte) ([]byte, error) {
	// The answers of AlterConfigs and IncrementalAlterConfigs differ only in the first flexible version.
	version := s.Version
	if s.Key == int16(kmsg.IncrementalAlterConfigs) {
		version++
	}
	var resp kmsg.AlterConfigsResponse
	ofGroup := func(r kmsg.AlterConfigsResponseResource) bool {
		return r.ResourceType == kmsg.ConfigResourceTypeGroupConfig && r.ErrorCode == 0
	}
	if decode(&resp, version, body) == nil && slices.ContainsFunc(resp.Resources, ofGroup) {
		u.srv.dir.known.GroupConfigsAltered()
	}
	return body, nil
}
