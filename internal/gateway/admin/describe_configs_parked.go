package admin

import (
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

func listsParked(r *kmsg.DescribeConfigsRequestResource) bool {
	return r.ResourceName == "" && slices.Equal(r.ConfigNames, []string{laneconfig.ParkedList})
}

// groupsWithParks returns the names of the groups with parked keys that the client may describe. An error closes its connection.
func (cn *Conn) groupsWithParks(clientID string) ([]laneconfig.Group, *refusal, error) {
	ctx, cancel := cn.upstream.WithTimeout(laneSwitchTimeout)
	defer cancel()
	parked, err := cn.cfg.LaneSwitch.ParkedGroups(ctx)
	if err != nil {
		return nil, refusef(kerr.RequestTimedOut, "%v", err), nil
	}
	var groups []laneconfig.Group
	for _, name := range slices.Sorted(maps.Keys(parked.Keys)) {
		groups = append(groups, laneconfig.Group{Group: name})
	}
	return cn.describableGroups(clientID, groups)
}

func parkedList(groups []laneconfig.Group) []kmsg.DescribeConfigsResponseResource {
	all := []kmsg.DescribeConfigsResponseResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig,
		Configs:      []kmsg.DescribeConfigsResponseResourceConfig{jsonConfig(laneconfig.ParkedList, len(groups))},
	}}
	for i := range groups {
		all = append(all, kmsg.DescribeConfigsResponseResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: groups[i].Group})
	}
	return all
}
