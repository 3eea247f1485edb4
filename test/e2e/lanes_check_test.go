package e2e

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/lane/order"
)

func TestLanesOptions(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	d := start(t, append([]string{"dev", "--data-dir", dir, "--topics", "failed:1"}, freePorts(t, 1).args()...)...)
	enable := func(args ...string) (g laneconfig.Group) {
		r := d.run(append([]string{"lanes", "enable", "--output", "json"}, args...)...)
		require.NoError(t, json.Unmarshal([]byte(r.stdout), &g), r.stderr)
		return g
	}
	topics := []string{"failed", "missing"}
	require.Equal(t, lane.Options{Force: true, DeadLetterTopics: topics},
		enable("g", "--force", "--dead-letter-topic", "missing", "--dead-letter-topic", "failed,missing").Options)
	d.awaitOutput("lanes disable g", "^Lanes are off")
	require.Equal(t, lane.Options{Force: true, DeadLetterTopics: topics}, enable("g").Options)
	require.Zero(t, enable("g", "--force=false", "--dead-letter-topic", "").Options)

	require.Equal(t, laneconfig.Group{Group: "connect-s", InForce: order.Default, Mode: "no-merge", NoMergeByDefault: true}, enable("connect-s"))
	require.Equal(t, laneconfig.Group{Group: "connect-s", InForce: order.Default, Mode: "on", Merge: true}, enable("connect-s", "--merge"))
	require.Equal(t, laneconfig.Group{Group: "connect-s", InForce: order.Default, Mode: "no-merge"}, enable("connect-s", "--no-merge"))
	d.awaitOutput("lanes enable connect-s --no-merge=false --force --dead-letter-topic failed", "merge only with --merge")
	d.awaitOutput("lanes list", `^connect-s +no-merge .* options: --force --dead-letter-topic=failed$`)

	require.NoError(t, d.Stop())
	require.Regexp(t, `connect-s +on +--force --dead-letter-topic=failed`, runCommand(t, nil, "inspect", "--data-dir", dir).stdout)
}

func TestLanesOptionStaysUntilItIsNamed(t *testing.T) {
	t.Parallel()
	args := append([]string{"dev", "--data-dir", t.TempDir()}, freePorts(t, 1).args()...)
	d := start(t, args...)
	options := func(command, want string) {
		t.Helper()
		_, got, _ := strings.Cut(d.says(exitOK, command, "^Lanes are on").stdout, "\noptions: ")
		got, _, _ = strings.Cut(got, "\n")
		require.Equal(t, want, got, command)
	}
	d.says(exitOK, "lanes enable g --no-merge --force", "without merging")
	d.says(exitOK, "lanes enable g --park-after 1m", "without merging")
	options("lanes enable g", "--no-merge --force --park-after=1m0s")

	d.says(exitOK, "lanes disable g", "next lanes enable: --no-merge --force --park-after=1m0s")
	d.says(exitOK, "lanes disable g --force", "next lanes enable: --no-merge")
	require.NoError(t, d.Stop())
	d = start(t, args...)
	options("lanes enable g --force=false", "--no-merge --park-after=1m0s")
	options("lanes enable g --merge=false --park-after 0", "--no-merge")
	options("lanes enable g --no-merge=false", "")

	options("lanes enable g --no-balance", "--no-balance")
	d.says(exitOK, "lanes disable g", "next lanes enable: --no-balance")
	require.NoError(t, d.Stop())
	d = start(t, args...)
	options("lanes enable g --force", "--no-balance --force")
	d.says(exitOK, "lanes list", `^g +on .* options: --no-balance --force$`)
	d.says(exitOK, "lanes list --output json", `"no_balance": true`)
	options("lanes enable g --no-balance=false", "--force")

	options("lanes enable connect-s", "")
	options("lanes enable connect-s --merge", "--merge")
	options("lanes enable connect-s --force", "--force --merge")
	options("lanes enable connect-s --no-merge", "--no-merge --force")
	options("lanes enable connect-s --merge", "--force --merge")
	options("lanes enable connect-s --merge=false", "--force")
}

func TestLanesCheck(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:1")
	kafkaClient(t, d.Bootstrap, kgo.ConsumerGroup("own"), kgo.ConsumeTopics("orders"), kgo.Balancers(ownAssignor{kgo.RangeBalancer()}))
	laneMember(t, d, "member")

	r := d.awaitOutput("lanes check g", `^Lanes are off for g \(1 member\)`, "nothing that speaks against", "with different keys", "to produce", "outside Kafka", "pauses")
	require.Equal(t, exitOK, r.code)
	require.Equal(t, exitOK, d.awaitOutput("lanes check own", `^note: withheld: .*view`).code)
	var report laneconfig.Report
	require.NoError(t, json.Unmarshal([]byte(d.run("lanes", "check", "own", "--output", "json").stdout), &report))
	require.Equal(t, lane.CauseAssignor, report.Findings[0].Cause)
	require.Equal(t, report.Group, getJSON[laneconfig.Report](d, "/v1/groups/own/lanes").Group)
	require.Empty(t, getJSON[laneconfig.Groups](d, "/v1/lanes").Groups, "a check stores nothing")

	for group, says := range map[string]string{"taem": "does not exist yet", "orders": "name of a topic"} {
		require.Equal(t, exitFailed, d.awaitOutput("lanes check "+group, says).code)
		require.Equal(t, exitOK, d.awaitOutput("lanes enable "+group, "^Lanes are on", says).code)
	}
}

func TestLanesCheckOfAGroupOnKafka(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:1", "--coordinate-groups", "none")
	kafka := upstreamOf(d)
	join := func(addr, group string, options ...kgo.Opt) {
		kafkaClient(t, addr, append(options, kgo.ConsumerGroup(group), kgo.ConsumeTopics("orders"), kgo.HeartbeatInterval(100*time.Millisecond))...)
	}
	produce(t, kafka, "orders", 0, 1)
	for _, group := range []string{"passing", "stopped", "connect-s", "connect-s-coord"} {
		sideAt(t, kafka).commit(group, "orders", 0)
	}
	join(d.Bootstrap, "passing")
	join(kafka, "direct", kgo.ClientID("sarama"))
	join(kafka, "own", kgo.Balancers(ownAssignor{kgo.RangeBalancer()}))

	for group, says := range map[string][]string{
		"passing":   {"its members are on Kafka", "nothing that speaks against", `could not check:\n  - whether its members resume`, laneHabits},
		"stopped":   {"on Kafka, without members", "nothing that speaks against", "none is running"},
		"direct":    {`1 of 1 members have not been seen at a daemon, such as client id "sarama"`, "no offset of topic orders", "mistake a producer"},
		"own":       {`^note: withheld: .*own protocol "stream".*view`},
		"connect-s": {`^note: withheld: .*"connect-s-coord"`},
	} {
		require.Equal(t, exitOK, d.awaitOutput("lanes check "+group, says...).code, group)
	}
	report := getJSON[laneconfig.Report](d, "/v1/groups/own/lanes")
	require.True(t, report.OnKafka && report.CheckedOnKafka && !report.Exists)
	require.Equal(t, lane.CauseAssignor, report.Findings[0].Cause)
	require.Empty(t, getJSON[laneconfig.Groups](d, "/v1/lanes").Groups, "a check stores nothing")
	d.says(exitOK, "lanes enable direct", "^Lanes are on.*\n.*runs on Kafka")
}
