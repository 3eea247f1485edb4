package admin

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/wire"
)

// AlterConfigs handles AlterConfigs and IncrementalAlterConfigs. It sets the lane modes of groups, refuses to change the configuration
// of a view, which is that of its topic, and forwards the other resources.
func (cn *Conn) AlterConfigs(h wire.Header, body []byte) (wire.Verdict, error) {
	req, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	if resp, err := cn.changeScale(h.ClientID, req); resp != nil || err != nil {
		return wire.Verdict{Resp: resp}, err
	}
	views := cn.cfg.Metadata.Views()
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
			if !cn.switchesLanes(r) {
				continue
			}
			result := kmsg.AlterConfigsResponseResource{ResourceType: r.ResourceType, ResourceName: r.ResourceName}
			if why, err := cn.switchLanes(h.ClientID, r, req.ValidateOnly); err != nil {
				return wire.Verdict{}, err
			} else if why != nil {
				result.ErrorCode, result.ErrorMessage = why.code, &why.text
			}
			served = append(served, result)
		}
		req.Resources = slices.DeleteFunc(req.Resources, func(r kmsg.IncrementalAlterConfigsRequestResource) bool {
			return cn.switchesLanes(&r) || refuse(r.ResourceType, r.ResourceName)
		})
	}
	if served == nil {
		return wire.Verdict{Pass: true}, nil
	}
	resp, err := cn.forwardRemaining(h.ClientID, req, forward)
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

// NoteAltered has the group configs read again if the response shows that one was altered.
func (cn *Conn) NoteAltered(s wire.Slot, body []byte) ([]byte, error) {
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
		cn.cfg.Metadata.GroupConfigsAltered()
	}
	return body, nil
}
