package rollout

import (
	"fmt"
	"strings"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// membersOnKafka counts the members of Kafka's own group.
func (d *deployment) membersOnKafka(t require.TestingT) (pods, guards int) {
	count := func(clientID string) {
		if strings.HasPrefix(clientID, "coordinatord") {
			guards++
		} else {
			pods++
		}
	}
	if d.app.protocol == consumer {
		groups, err := d.Admin().DescribeConsumerGroups(d.T.Context(), d.group)
		require.NoError(t, err)
		if g := groups[d.group]; g.Err == nil {
			for _, m := range g.Members {
				count(m.ClientID)
			}
			return pods, guards
		}
	}
	groups, err := d.Admin().DescribeGroups(d.T.Context(), d.group)
	require.NoError(t, err)
	require.NoError(t, groups.Error())
	for _, m := range groups[d.group].Members {
		count(m.ClientID)
	}
	return pods, guards
}

// requireHome goes by Kafka's own group: it has either all pods, or only the guard.
func (d *deployment) requireHome(t require.TestingT, home side) {
	pods, guards := d.membersOnKafka(t)
	if home == kafka {
		require.Zero(t, guards, "guards on Kafka")
		require.GreaterOrEqual(t, pods, len(d.pods.Running), "pods on Kafka")
		return
	}
	require.Zero(t, pods, "pods on Kafka")
	require.Equal(t, 1, guards, "guards on Kafka")
}

func (d *deployment) awaitHome(home side) {
	d.T.Helper()
	d.await(fmt.Sprint("the home is ", home), func(a *lab.Attempt) { d.requireHome(a, home) })
}

// awaitStableOnKafka waits for the end of a classic rebalance. If librdkafka closes with a revocation pending, it sends LeaveGroup before
// its last commit, which every coordinator then refuses.
func (d *deployment) awaitStableOnKafka() {
	d.T.Helper()
	d.await("Kafka's group is stable", func(a *lab.Attempt) {
		groups, err := d.Admin().DescribeGroups(d.T.Context(), d.group)
		require.NoError(a, err)
		require.NotContains(a, groups[d.group].State, "Rebalance")
	})
}

// split gives the group lanes, and more pods than partitions.
func (d *deployment) split() {
	d.Command(d.T, "lanes", "enable", d.group, testbed.OrderByKey)
	d.scale(daemon, partitions+1)
	d.await("a partition is split", func(a *lab.Attempt) {
		var lanes struct {
			Groups []struct {
				Group string
				Split int `json:"split_partitions"`
			}
		}
		d.Get(a, "/v1/lanes", &lanes)
		split := map[string]int{}
		for _, g := range lanes.Groups {
			split[g.Group] = g.Split
		}
		require.Positive(a, split[d.group])
	})
	d.awaitWork()
}
