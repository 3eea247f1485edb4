package admin

import (
	"encoding/json"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

// laneModeTimeout bounds how long Kafka's configs of a group wait for the leader. Then they are returned without the lane mode.
const laneModeTimeout = 2 * time.Second

// laneLister returns the same list, or error, for all resources of a request.
type laneLister func() (laneconfig.Groups, error)

func (cn *Conn) laneLister(timeout time.Duration) laneLister {
	return sync.OnceValues(func() (laneconfig.Groups, error) {
		ctx, cancel := cn.upstream.WithTimeout(timeout)
		defer cancel()
		return cn.cfg.LaneSwitch.ListLanes(ctx)
	})
}

// describesLanes reports whether a resource requests only configs of lanes, so that the daemon serves it.
func (cn *Conn) describesLanes(r *kmsg.DescribeConfigsRequestResource) bool {
	other := func(name string) bool {
		return !isLaneConfig(name) && name != laneconfig.Check && name != laneconfig.Status && name != laneconfig.List
	}
	return cn.cfg.LaneSwitch != nil && r.ResourceType == kmsg.ConfigResourceTypeGroupConfig &&
		len(r.ConfigNames) > 0 && (!slices.ContainsFunc(r.ConfigNames, other) || describesKeys(r) || listsParked(r))
}

// includesLaneMode reports whether the lane mode, or an option, belongs among Kafka's configs of a resource.
func (cn *Conn) includesLaneMode(r kmsg.DescribeConfigsRequestResource) bool {
	return cn.cfg.LaneSwitch != nil && r.ResourceType == kmsg.ConfigResourceTypeGroupConfig &&
		(len(r.ConfigNames) == 0 || slices.ContainsFunc(r.ConfigNames, isLaneConfig))
}

// addLaneModes adds the modes and options that are set for groups to Kafka's response.
func (cn *Conn) addLaneModes(req *kmsg.DescribeConfigsRequest, resp *kmsg.DescribeConfigsResponse) {
	wanted := map[string][]string{}
	for _, r := range req.Resources {
		if cn.includesLaneMode(r) {
			wanted[r.ResourceName] = r.ConfigNames
			if len(r.ConfigNames) == 0 {
				wanted[r.ResourceName] = laneconfig.Writable
			}
		}
	}
	list := cn.laneLister(laneModeTimeout)
	for i := range resp.Resources {
		r := &resp.Resources[i]
		if r.ResourceType != kmsg.ConfigResourceTypeGroupConfig || r.ErrorCode != errcode.None || wanted[r.ResourceName] == nil {
			continue
		}
		if all, err := list(); err == nil {
			for _, c := range laneConfigs(all.Find(r.ResourceName), wanted[r.ResourceName]...).Configs {
				if c.Source == kmsg.ConfigSourceGroupConfig {
					r.Configs = append(r.Configs, c)
				}
			}
		}
	}
}

// describeLanes serves a resource for which describesLanes holds. An error closes the client's connection.
func (cn *Conn) describeLanes(clientID string, r *kmsg.DescribeConfigsRequestResource, list laneLister) ([]kmsg.DescribeConfigsResponseResource, error) {
	if describesKeys(r) {
		return cn.describeKeys(clientID, r)
	}
	groups, refused, err := cn.requestedLanes(clientID, r, list)
	switch {
	case err != nil:
		return nil, err
	case refused != nil:
		return []kmsg.DescribeConfigsResponseResource{{
			ResourceType: r.ResourceType, ResourceName: r.ResourceName, ErrorCode: refused.code, ErrorMessage: &refused.text,
		}}, nil
	case listsParked(r):
		return parkedList(groups), nil
	case r.ResourceName != "":
		described := laneConfigs(groups[0], r.ConfigNames...)
		if slices.Contains(r.ConfigNames, laneconfig.Check) {
			cn.addLaneCheck(&described)
		}
		return []kmsg.DescribeConfigsResponseResource{described}, nil
	}
	all := []kmsg.DescribeConfigsResponseResource{{
		ResourceType: r.ResourceType,
		Configs:      []kmsg.DescribeConfigsResponseResourceConfig{{Name: laneconfig.List, Value: new(strconv.Itoa(len(groups))), ReadOnly: true}},
	}}
	for _, g := range groups {
		all = append(all, laneConfigs(g, laneconfig.Status))
	}
	return all, nil
}

// addLaneCheck adds [laneconfig.Check] to a group that the client may describe.
func (cn *Conn) addLaneCheck(r *kmsg.DescribeConfigsResponseResource) {
	ctx, cancel := cn.upstream.WithTimeout(laneSwitchTimeout)
	defer cancel()
	report, err := cn.cfg.LaneSwitch.CheckLanes(ctx, r.ResourceName)
	if err != nil {
		r.ErrorCode = kerr.RequestTimedOut.Code
		r.ErrorMessage = new(err.Error())
		return
	}
	r.Configs = append(r.Configs, jsonConfig(laneconfig.Check, report))
}

// requestedLanes returns the group that a resource names or, for [laneconfig.List], all that the client may describe.
func (cn *Conn) requestedLanes(clientID string, r *kmsg.DescribeConfigsRequestResource, list laneLister) ([]laneconfig.Group, *refusal, error) {
	if listsParked(r) {
		return cn.groupsWithParks(clientID)
	}
	listing := r.ResourceName == "" && slices.Contains(r.ConfigNames, laneconfig.List)
	if !listing {
		if refused, err := cn.mayDescribeGroup(clientID, r.ResourceName); refused != nil || err != nil {
			return nil, refused, err
		}
	}
	all, err := list()
	switch {
	case err != nil:
		return nil, refusef(kerr.RequestTimedOut, "%v", err), nil
	case listing:
		return cn.describableGroups(clientID, all.Groups)
	}
	return []laneconfig.Group{all.Find(r.ResourceName)}, nil, nil
}

// mayDescribeGroup has Kafka authorize DESCRIBE_CONFIGS on a group, by describing it on the client's own connection.
func (cn *Conn) mayDescribeGroup(clientID, group string) (*refusal, error) {
	switch {
	case !validGroupResource(group):
		return errGroupResource, nil
	case cn.lacksGroupConfigs():
		return cn.mayUseGroup(clientID, group, acl.Describe)
	}
	msg, err := cn.roundTripNewest(clientID, &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group, ConfigNames: []string{laneconfig.Mode}},
	}})
	if err != nil {
		return refuseOnBrokerError(err)
	}
	results := msg.(*kmsg.DescribeConfigsResponse).Resources
	if len(results) != 1 {
		return errNoResponse, nil
	}
	return groupRefusal(results[0].ErrorCode, results[0].ErrorMessage, kmsg.ACLOperationDescribeConfigs.String()), nil
}

// describableGroups keeps the groups that ListGroups would show to the client.
func (cn *Conn) describableGroups(clientID string, groups []laneconfig.Group) ([]laneconfig.Group, *refusal, error) {
	if !cn.cfg.GroupACLs {
		return groups, nil, nil
	}
	d, err := acl.Decide(kmsg.NewPtrListGroupsRequest(), cn.acls.Authorizer(clientID))
	if err != nil || d.Finish == nil {
		return groups, nil, err
	}
	all, byName := kmsg.NewPtrListGroupsResponse(), make(map[string]laneconfig.Group, len(groups))
	for _, g := range groups {
		all.Groups, byName[g.Group] = append(all.Groups, kmsg.ListGroupsResponseGroup{Group: g.Group}), g
	}
	msg, err := d.Finish(all)
	if err != nil {
		return nil, nil, err
	}
	shown := msg.(*kmsg.ListGroupsResponse)
	if shown.ErrorCode != errcode.None {
		return nil, errNoResponse, nil
	}
	kept := make([]laneconfig.Group, len(shown.Groups))
	for i := range shown.Groups {
		kept[i] = byName[shown.Groups[i].Group]
	}
	return kept, nil, nil
}

// laneConfigs returns the named configs of a group.
func laneConfigs(g laneconfig.Group, names ...string) kmsg.DescribeConfigsResponseResource {
	r := kmsg.DescribeConfigsResponseResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: g.Group}
	for _, name := range laneconfig.Writable {
		if !slices.Contains(names, name) {
			continue
		}
		value, set := g.Config(name)
		c := kmsg.DescribeConfigsResponseResourceConfig{Name: name, Value: &value, ConfigType: kmsg.ConfigTypeString, Source: kmsg.ConfigSourceDefaultConfig}
		if set {
			c.Source = kmsg.ConfigSourceGroupConfig
		}
		r.Configs = append(r.Configs, c)
	}
	if slices.Contains(names, laneconfig.Status) {
		r.Configs = append(r.Configs, jsonConfig(laneconfig.Status, g))
	}
	return r
}

func jsonConfig(name string, value any) kmsg.DescribeConfigsResponseResourceConfig {
	text, _ := json.Marshal(value) // strings and numbers always encode
	return kmsg.DescribeConfigsResponseResourceConfig{
		Name: name, Value: new(string(text)), ReadOnly: true, ConfigType: kmsg.ConfigTypeString, Source: kmsg.ConfigSourceDefaultConfig,
	}
}
