package gateway

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/gateway/internal/messages"
	"github.com/coordinatord/coordinatord/wire"
)

// alterConfigs handles AlterConfigs and IncrementalAlterConfigs. It sets the lane modes of groups, refuses to change the configuration
// of a view, which is that of its topic, and forwards the other resources.
func (u *upstream) alterConfigs(h wire.Header, body []byte) (wire.Verdict, error) {
	req, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	if resp, err := u.changeScale(h.ClientID, req); resp != nil || err != nil {
		return wire.Verdict{Resp: resp}, err
	}
	views := u.srv.dir.metadata.Views()
	var served []kmsg.AlterConfigsResponseResource
	forward := false
	refuse := func(kind kmsg.ConfigResourceType, name string) bool {
		v := configuredView(views, kind, name)
		if v == nil {
			forward = true
			return false
		}
		why := refusef(kerr.PolicyViolation, "%s is a view and has the settings of its topic: change those of %s", v.Name, v.Topic)
		served = append(served, kmsg.AlterConfigsResponseResource{ResourceType: kind, ResourceName: v.Name, ErrorCode: why.code, ErrorMessage: &why.text})
		return true
	}
	switch req := req.(type) {
	case *kmsg.AlterConfigsRequest:
		req.Resources = slices.DeleteFunc(req.Resources, func(r kmsg.AlterConfigsRequestResource) bool {
			return refuse(r.ResourceType, r.ResourceName)
		})
	case *kmsg.IncrementalAlterConfigsRequest:
		for i := range req.Resources {
			r := &req.Resources[i]
			if !u.switchesLanes(r) {
				continue
			}
			result := kmsg.AlterConfigsResponseResource{ResourceType: r.ResourceType, ResourceName: r.ResourceName}
			if why, err := u.switchLanes(h.ClientID, r, req.ValidateOnly); err != nil {
				return wire.Verdict{}, err
			} else if why != nil {
				result.ErrorCode, result.ErrorMessage = why.code, &why.text
			}
			served = append(served, result)
		}
		req.Resources = slices.DeleteFunc(req.Resources, func(r kmsg.IncrementalAlterConfigsRequestResource) bool {
			return u.switchesLanes(&r) || refuse(r.ResourceType, r.ResourceName)
		})
	}
	if served == nil {
		return wire.Verdict{Pass: true}, nil
	}
	resp, err := u.forwardRemaining(h.ClientID, req, forward)
	if err != nil {
		return wire.Verdict{}, err
	}
	switch resp := resp.(type) {
	case *kmsg.AlterConfigsResponse:
		resp.Resources = append(resp.Resources, served...)
	case *kmsg.IncrementalAlterConfigsResponse:
		for _, r := range served {
			resp.Resources = append(resp.Resources, kmsg.IncrementalAlterConfigsResponseResource(r))
		}
	}
	return wire.Verdict{Resp: resp}, nil
}

// noteAltered has the group configs read again if the response shows that one was altered.
func (u *upstream) noteAltered(s wire.Slot, body []byte) ([]byte, error) {
	// The responses of AlterConfigs and IncrementalAlterConfigs differ only in the first flexible version.
	version := s.Version
	if s.Key == int16(kmsg.IncrementalAlterConfigs) {
		version++
	}
	var resp kmsg.AlterConfigsResponse
	ofGroup := func(r kmsg.AlterConfigsResponseResource) bool {
		return r.ResourceType == kmsg.ConfigResourceTypeGroupConfig && r.ErrorCode == 0
	}
	if messages.Decode(&resp, version, body) == nil && slices.ContainsFunc(resp.Resources, ofGroup) {
		u.srv.dir.metadata.GroupConfigsAltered()
	}
	return body, nil
}
