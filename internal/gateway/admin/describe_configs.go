package admin

import (
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/wire"
)

// DescribeConfigs handles a DescribeConfigs request that names a view or a group. A view has the configs of its topic, and the view.*
// configs. A group has Kafka's configs, and those of lanes.
func (cn *Conn) DescribeConfigs(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.DescribeConfigsRequest)
	if resp, err := cn.describeScale(h.ClientID, req); resp != nil || err != nil {
		return wire.Verdict{Resp: resp}, err
	}
	views := cn.cfg.Metadata.Views()
	topics, forwarded := *req, *req // the views' source topics get a request of their own, without duplicates
	topics.Resources, forwarded.Resources = nil, nil
	var lanes []kmsg.DescribeConfigsRequestResource
	for _, r := range req.Resources {
		if cn.describesLanes(&r) {
			lanes = append(lanes, r)
			continue
		}
		v := configuredView(views, r.ResourceType, r.ResourceName)
		if v == nil {
			forwarded.Resources = append(forwarded.Resources, r)
			continue
		}
		r.ResourceName, r.ConfigNames = v.Topic, nil
		if !slices.ContainsFunc(topics.Resources, func(t kmsg.DescribeConfigsRequestResource) bool { return t.ResourceName == v.Topic }) {
			topics.Resources = append(topics.Resources, r)
		}
	}
	if topics.Resources == nil && lanes == nil && !slices.ContainsFunc(forwarded.Resources, cn.includesLaneMode) {
		return wire.Verdict{Pass: true}, nil
	}
	brokerResp, err := cn.forwardRemaining(h.ClientID, &forwarded, forwarded.Resources != nil)
	if err != nil {
		return wire.Verdict{}, err
	}
	resp := brokerResp.(*kmsg.DescribeConfigsResponse)
	cn.addLaneModes(&forwarded, resp)
	list := cn.laneLister(laneSwitchTimeout)
	for i := range lanes {
		described, err := cn.describeLanes(h.ClientID, &lanes[i], list)
		if err != nil {
			return wire.Verdict{}, err
		}
		resp.Resources = append(resp.Resources, described...)
	}
	of, err := cn.describeTopics(h.ClientID, &topics)
	if err != nil {
		return wire.Verdict{}, err
	}
	for _, r := range req.Resources {
		v := configuredView(views, r.ResourceType, r.ResourceName)
		if v == nil {
			continue
		}
		at := slices.IndexFunc(of, func(t kmsg.DescribeConfigsResponseResource) bool { return t.ResourceName == v.Topic })
		if at >= 0 {
			resp.Resources = append(resp.Resources, describedView(v, of[at], r.ConfigNames))
		}
	}
	return wire.Verdict{Resp: resp}, nil
}

// describeTopics returns the configs of the views' source topics, or an error entry for each if the broker does not respond.
func (cn *Conn) describeTopics(clientID string, req *kmsg.DescribeConfigsRequest) ([]kmsg.DescribeConfigsResponseResource, error) {
	if req.Resources == nil {
		return nil, nil
	}
	brokerResp, err := cn.upstream.RoundTrip(clientID, req)
	if err == nil {
		return brokerResp.(*kmsg.DescribeConfigsResponse).Resources, nil
	}
	refused, err := refuseOnBrokerError(err)
	if err != nil {
		return nil, err
	}
	all := make([]kmsg.DescribeConfigsResponseResource, len(req.Resources))
	for i, r := range req.Resources {
		all[i].ResourceType = r.ResourceType
		all[i].ResourceName = r.ResourceName
		all[i].ErrorCode = refused.code
		all[i].ErrorMessage = &refused.text
	}
	return all, nil
}

// configuredView returns the view that a config resource names, or nil.
func configuredView(views *view.Image, kind kmsg.ConfigResourceType, name string) *view.View {
	if kind != kmsg.ConfigResourceTypeTopic {
		return nil
	}
	return views.Named(name)
}

// describedView turns a topic's entry into that of its view. names are the requested configs; nil: all.
func describedView(v *view.View, of kmsg.DescribeConfigsResponseResource, names []string) kmsg.DescribeConfigsResponseResource {
	of.ResourceName = v.Name
	if of.ErrorCode != 0 {
		return of
	}
	of.Configs = append(viewConfigs(v), of.Configs...)
	if names != nil {
		of.Configs = slices.DeleteFunc(of.Configs, func(c kmsg.DescribeConfigsResponseResourceConfig) bool { return !slices.Contains(names, c.Name) })
	}
	return of
}

// viewConfigs returns the view.* configs of a view.
func viewConfigs(v *view.View) []kmsg.DescribeConfigsResponseResourceConfig {
	setting := func(name, value string, kind kmsg.ConfigType) kmsg.DescribeConfigsResponseResourceConfig {
		c := kmsg.NewDescribeConfigsResponseResourceConfig()
		c.Name = name
		c.Value = &value
		c.ConfigType = kind
		c.ReadOnly = true
		c.Source = kmsg.ConfigSourceDynamicTopicConfig
		return c
	}
	return []kmsg.DescribeConfigsResponseResourceConfig{
		setting(view.ConfigOf, v.Topic, kmsg.ConfigTypeString),
		setting(view.ConfigFactor, strconv.Itoa(int(v.Factor)), kmsg.ConfigTypeInt),
		setting(view.ConfigListed, strconv.FormatBool(v.Listed), kmsg.ConfigTypeBoolean),
		setting(view.ConfigLayout, v.Layout(), kmsg.ConfigTypeString),
		setting(view.ConfigTopicID, view.IDText(v.TopicID), kmsg.ConfigTypeString),
	}
}
