package e2e

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/test/lab"
)

// run runs a command against the node, which it names by its client port.
func (d *node) run(args ...string) result {
	d.t.Helper()
	return runCommand(d.t, nil, append(args, "--daemon", d.Bootstrap)...)
}

// awaitOutput repeats a command until its output has a match for each pattern.
func (d *node) awaitOutput(command string, patterns ...string) (r result) {
	d.t.Helper()
	lab.Await(d.t, func(a *lab.Attempt) {
		r = d.run(strings.Fields(command)...)
		for _, pattern := range patterns {
			require.Regexp(a, "(?m)"+pattern, r.stdout+r.stderr)
		}
	})
	return r
}

func TestLanesSwitch(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:1", "--lanes-groups", "auto-.*")
	require.JSONEq(t, `{"groups":[]}`, d.run("lanes", "list", "--output", "json").stdout)

	require.Equal(t, result{
		stdout: "Lanes are on for new: consumers beyond its partitions get work.\nThe group new does not exist yet; groups list shows those that do.\n",
		stderr: laneHabits + "\n  - " + strings.Join(laneconfig.Habits, "\n  - ") + "\n",
	}, d.run("lanes", "enable", "new"))
	r := d.run("lanes", "enable", "a\x1bb", "--no-merge", "--output", "json")
	require.JSONEq(t, `{"group":"a\u001bb","mode":"no-merge","by_setting":false,"members":0,"split_partitions":0,"lanes":0,"repeated":0,"order":"key"}`, r.stdout, r.stderr)
	require.Contains(t, r.stderr, laneHabits)
	produce(t, d.Bootstrap, "orders", 0, 1)
	consumeGroup(t, d.Bootstrap, "auto-1", "orders", 1)
	d.awaitOutput("lanes list", `^a\x{FFFD}b +no-merge +command +0 `, `^auto-1 +on +setting +0 `, `^new +on +command +0 `)
	require.Equal(t, result{
		stdout: "Lanes are off for auto-1, and its partitions are whole.\nThe daemon has counted no committed record that comes again.\n" +
			"Records that were processed and not committed are not counted: they come again at each rebalance, and a merge can take several.\n",
	}, d.run("lanes", "disable", "auto-1"))
	d.awaitOutput("lanes list", `^auto-1 +off +command `)

	kafkaClient(t, d.Bootstrap, kgo.ConsumerGroup("streams"), kgo.ConsumeTopics("orders"), kgo.Balancers(ownAssignor{kgo.RangeBalancer()}))
	d.awaitOutput("groups describe streams --verbose", `: Stable,`, `protocol stream,`)
	r = d.run("lanes", "enable", "streams")
	require.Equal(t, exitFailed, r.code)
	require.Regexp(t, `cannot enable lanes for streams: .*view`, r.stderr)
	require.NotContains(t, d.run("lanes", "list").stdout, "streams")

	for _, args := range [][]string{{"list"}, {"check", "g"}, {"enable", "g"}} {
		r = runCommand(t, nil, append([]string{"lanes", "--bootstrap", upstreamOf(d)}, args...)...)
		require.Equal(t, exitFailed, r.code)
		require.Contains(t, r.stderr, "is Kafka itself")
	}
}

type ownAssignor struct{ kgo.GroupBalancer }

func (ownAssignor) ProtocolName() string { return "stream" }

// The requests of kafka-configs.sh and of admin clients.
func TestLanesAsGroupConfig(t *testing.T) {
	t.Parallel()
	d := startDev(t)
	to := seed{kafkaClient(t, d.Bootstrap)}
	type change = kmsg.IncrementalAlterConfigsRequestResourceConfig
	set := func(name, value string) change { return change{Name: name, Value: &value} }
	resource := func(group string, changes ...change) kmsg.IncrementalAlterConfigsRequestResource {
		return kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group, Configs: changes}
	}
	alter := func(validateOnly bool, resources ...kmsg.IncrementalAlterConfigsRequestResource) map[string]error {
		resp, err := (&kmsg.IncrementalAlterConfigsRequest{Resources: resources, ValidateOnly: validateOnly}).RequestWith(testContext(t), to)
		require.NoError(t, err)
		errs := map[string]error{}
		for _, r := range resp.Resources {
			errs[r.ResourceName] = kerr.ErrorForCode(r.ErrorCode)
		}
		return errs
	}
	own := func(group string) map[string]string {
		resp, err := (&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group},
		}}).RequestWith(testContext(t), to)
		require.NoError(t, err)
		values := map[string]string{}
		for _, c := range resp.Resources[0].Configs {
			if c.Source == kmsg.ConfigSourceGroupConfig {
				values[c.Name] = *c.Value
			}
		}
		return values
	}
	const kafkas = "share.auto.offset.reset"
	on := set(laneconfig.Mode, "on")

	require.Equal(t, map[string]error{"g": nil}, alter(true, resource("g", on)))
	require.Empty(t, own("g"))
	require.Equal(t, map[string]error{
		"g": nil, "plain": nil, "": kerr.InvalidRequest, "mixed": kerr.InvalidRequest, "value": kerr.InvalidConfig, "null": kerr.InvalidConfig, "append": kerr.InvalidConfig,
	}, alter(false, resource("g", on), resource("plain", set(kafkas, "earliest")), resource("", on), resource("mixed", set(kafkas, "earliest"), on),
		resource("value", set(laneconfig.Mode, "yes")), resource("null", change{Name: laneconfig.Mode}),
		resource("append", change{Name: laneconfig.Mode, Op: kmsg.IncrementalAlterConfigOpAppend, Value: on.Value})))
	require.Empty(t, own("mixed"))
	require.Equal(t, map[string]string{kafkas: "earliest"}, own("plain"))
	alter(false, resource("g", set(kafkas, "earliest")))
	lab.Await(t, func(a *lab.Attempt) {
		require.Equal(a, map[string]string{kafkas: "earliest", laneconfig.Mode: "on"}, own("g"))
	})
	require.Len(t, getJSON[laneconfig.Groups](d, "/v1/lanes").Groups, 1)

	alter(false, resource("connect-s", on, set(laneconfig.Force, "true")))
	alter(false, resource("connect-s", set(laneconfig.DeadLetterTopics, "b,a")))
	require.Equal(t, map[string]string{laneconfig.Mode: "on", laneconfig.Force: "true", laneconfig.DeadLetterTopics: "a,b"}, own("connect-s"))
	for _, name := range laneconfig.Writable {
		alter(false, resource("connect-s", change{Name: name, Op: kmsg.IncrementalAlterConfigOpDelete}))
	}

	require.Equal(t, map[string]error{"g": nil}, alter(false, resource("g", change{Name: laneconfig.Mode, Op: kmsg.IncrementalAlterConfigOpDelete})))
	require.Empty(t, getJSON[laneconfig.Groups](d, "/v1/lanes").Groups)
}

// Brokers before Kafka 4.0 cannot check ALTER_CONFIGS on a group, so DELETE decides.
func TestLanesBesideBrokersWithoutGroupConfigs(t *testing.T) {
	t.Parallel()
	kafka := runKafka(t, freePort(t), "old", kfake.MaxVersions(kversion.V3_7_0()))
	kafka.ControlKey(int16(kmsg.IncrementalAlterConfigs), func(kmsg.Request) (kmsg.Response, error, bool) {
		t.Error("the broker got a group config")
		return nil, nil, false
	})
	kafka.ControlKey(int16(kmsg.OffsetDelete), func(req kmsg.Request) (kmsg.Response, error, bool) {
		kafka.KeepControl()
		resp := req.ResponseKind().(*kmsg.OffsetDeleteResponse)
		resp.ErrorCode = kerr.GroupAuthorizationFailed.Code
		return resp, nil, req.(*kmsg.OffsetDeleteRequest).Group == "closed"
	})
	d := start(t, serveBeside(t, kafka.ListenAddrs()[0])...)
	d.awaitOutput("lanes enable open", "^Lanes are on")
	d.awaitOutput("lanes enable closed", "needs the operation DELETE on the group")
	require.NotContains(t, d.awaitOutput("lanes list", "^open ").stdout, "closed")
}

func TestLanesThroughAnyNode(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	c.start(1, 2, 3)
	follower := c.node(others(c.leader(1, 2, 3))[0])
	follower.awaitOutput("lanes enable g --force", "^Lanes are on", "does not exist", "^options: --force")
	for _, d := range c.nodes {
		d.awaitOutput("lanes list", "^g +on ")
		var list laneconfig.Groups
		require.NoError(t, json.Unmarshal([]byte(d.awaitOutput("lanes list --output json", `"g"`).stdout), &list))
		require.Equal(t, list, getJSON[laneconfig.Groups](d, "/v1/lanes"))
	}
	follower.awaitOutput("lanes disable g", "^Lanes are off")
}
