package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/test/lab"
)

// says runs a command once, and checks its exit code and output.
func (d *node) says(code int, command, pattern string) result {
	d.t.Helper()
	r := d.run(strings.Fields(command)...)
	require.Regexp(d.t, "(?m)"+pattern, r.stdout+r.stderr, command)
	require.Equal(d.t, code, r.code, command)
	return r
}

// withOrders creates the topic orders with a record for each key. The key "null" stands for none.
func (s groupSide) withOrders(keys ...string) {
	s.t.Helper()
	_, err := s.CreateTopics(testContext(s.t), 1, 1, map[string]*string{"retention.ms": new("36000000")}, "orders", "dead")
	require.NoError(s.t, err)
	var records []*kgo.Record
	for i, key := range keys {
		r := &kgo.Record{Topic: "orders", Value: fmt.Append(nil, i), Headers: []kgo.RecordHeader{{Key: "trace", Value: []byte("x")}}}
		if key != "null" {
			r.Key = []byte(key)
		}
		records = append(records, r)
	}
	require.NoError(s.t, kafkaClient(s.t, s.addr).ProduceSync(testContext(s.t), records...).FirstErr())
}

// commitOrders commits for the group g without metadata, which would postpone a split.
func (s groupSide) commitOrders(offset int64) {
	s.t.Helper()
	require.NoError(s.t, s.CommitAllOffsets(testContext(s.t), "g", kadm.OffsetsList{{Topic: "orders", At: offset, LeaderEpoch: -1}}.Offsets()))
}

// commitUntil processes records until it has seen each of some offsets, and no other. It returns them by offset.
func commitUntil(t *testing.T, member *kgo.Client, offsets ...int64) map[int64]*kgo.Record {
	t.Helper()
	seen := map[int64]*kgo.Record{}
	for len(seen) < len(offsets) {
		fetches := member.PollFetches(testContext(t))
		require.NoError(t, fetches.Err())
		for _, r := range fetches.Records() {
			require.Contains(t, offsets, r.Offset)
			seen[r.Offset] = r
		}
		lab.Await(t, func(a *lab.Attempt) { require.NoError(a, member.CommitRecords(testContext(t), fetches.Records()...)) })
	}
	return seen
}

func TestKeysOfAStoppedGroup(t *testing.T) {
	t.Parallel()
	cluster, d, kafka, daemon := bothSides(t)
	kafka.withOrders("secret", "secret", "null", "\xff\x1b", "secret", "", "secret", "secret", "null")
	d.says(exitFailed, "keys list g", "there is no group g")
	daemon.commitOrders(0)
	d.says(exitFailed, "keys park g --key secret", "no lanes.*lanes enable")
	d.says(exitOK, "lanes enable g --park-after 90s", "--park-after=1m30s")
	d.says(exitOK, "lanes enable g", "--park-after=1m30s")
	require.NotContains(t, d.says(exitOK, "lanes enable g --park-after 0", "Lanes are on").stdout, "park-after")
	for command, refusal := range map[string]string{
		"park g --key absent":               "no record has the key",
		"park g --key secret --topic t":     "does not read t, but orders",
		"park g --partition 0 --offset 9":   "no record at offset 9",
		"park g --partition 100 --offset 0": "neither a partition nor a lane",
		"retry g --key secret":              "is not parked",
		"skip g --key secret --all":         "is not parked",
	} {
		d.says(exitFailed, "keys "+command, refusal)
	}
	d.says(exitOK, "keys list g", "^No key is parked")
	require.Contains(t, runCommand(t, nil, "keys", "list", "g", "--bootstrap", kafka.addr).stderr, "Kafka itself")

	cluster.ControlKey(int16(kmsg.IncrementalAlterConfigs), func(req kmsg.Request) (kmsg.Response, error, bool) { // one check of the rights fails
		resp := req.ResponseKind().(*kmsg.IncrementalAlterConfigsResponse)
		resp.Resources = []kmsg.IncrementalAlterConfigsResponseResource{{ErrorCode: kerr.RequestTimedOut.Code}}
		return resp, nil, true
	})
	d.says(exitOK, "keys park g --partition 0 --offset 1", `^Parked the key "secret" of orders/0`)
	d.says(exitOK, "keys park g --key secret", "parked already")
	d.says(exitOK, "keys park g --partition 0 --offset 2", "the key null")
	d.says(exitOK, "keys park g --key-hex ff1b", "the key hex:ff1b")
	d.says(exitOK, "keys park g --key=", `the key ""`)
	d.awaitOutput("keys list g", `^orders +0 +0 +1 +operator +parked .* 5 +0 +9h\S+ +"secret"$`, ` 2 +0 +\S+ +null$`, `hex:ff1b$`, ` ""$`)
	d.awaitOutput("groups describe g", `^lag: +0 records`, `^parked: 4 keys with 9 records`)
	_, described := d.get("/v1/groups/g")
	d.logged(`key parked.*ANONYMOUS`)
	require.NotContains(t, described+d.stderr(), "secret")

	d.says(exitFailed, "keys skip g --key secret", "1 uncommitted record before offset 1.*start the consumers")
	d.says(exitFailed, "keys skip g --key secret --all --to missing", "nothing was skipped.*must exist")
	d.says(exitOK, "keys skip g --key secret --with-earlier --to dead", "^Copied 2 records to dead")
	d.says(exitFailed, "keys skip g --key secret", "is not parked")
	d.says(exitOK, "keys park g --key secret", "Parked")
	d.says(exitFailed, "keys skip g --partition 0 --offset 1", "does not wait.*at offset 4")
	d.says(exitOK, "keys skip g --key secret", "^Skipped the record at offset 4 ")
	d.says(exitOK, "keys park g --key secret", "Parked")
	d.says(exitOK, "keys skip g --key secret --all --output json", `"skipped": 2`)
	d.says(exitOK, "keys skip g --partition 0 --offset 2", "^Skipped the record at offset 2 ")
	d.says(exitOK, "keys retry g --all", "2 keys")
	commitUntil(t, laneMember(t, d, "app"), 3, 5, 8)

	letters := kafkaClient(t, kafka.addr, kgo.ConsumeTopics("dead"))
	for offset := range 2 {
		letter := letters.PollRecords(testContext(t), 1).Records()[0]
		require.Equal(t, fmt.Sprint("secret", offset), string(letter.Key)+string(letter.Value))
		require.Contains(t, fmt.Sprintf("%s", letter.Headers), fmt.Sprintf("{trace x} {%[1]sgroup g} {%[1]stopic orders} {%[1]spartition 0} {%[1]soffset %d}", "coordinatord.origin.", offset))
	}
}

func TestASkipLeavesTheNextRecordToAnApplicationThatResumesAfterItsCommit(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t)
	kafka.withOrders("k", "k", "k") // processed, bad, good
	daemon.commitOrders(0)
	d.says(exitOK, "lanes enable g", "Lanes are on")
	d.says(exitOK, "keys park g --key k", "Parked")
	d.says(exitOK, "keys skip g --key k --resumes-after --to dead", "^Copied 1 record to dead.\nSkipped the record at offset 1 ")
	d.says(exitOK, "keys park g --key k --output json", `"committed": 1,`)
}

// The group comes from Kafka, so it has a guard member, which leaves whenever the group is empty.
func TestAParkedKeyLastsUntilTheGroupIsBackOnKafka(t *testing.T) {
	t.Parallel()
	_, d, kafka, daemon := bothSides(t, "--lag-interval", "100ms")
	kafka.withOrders("a", "bad", "b", "bad", "c")
	kafka.commitOrders(0)
	daemon.commitOrders(1)
	d.says(exitOK, "lanes enable g", "Lanes are on")
	d.says(exitOK, "keys park g --key bad", "Parked")
	member := laneMember(t, d, "app")
	number := commitUntil(t, member, 2, 4)[2].Partition
	d.awaitOutput("groups describe g --verbose", `, lag of 0 offsets$`, `^lag: +0 records$`, `^home: daemon, guarded`,
		`^rollback: only once its members here have stopped, since it has parked keys`, `^next: +coordinatord keys list --group g --daemon=\S+$`)
	d.awaitOutput("whois g --topic orders --key bad", `^state .*parked`)
	d.says(exitOK, "whois g --topic orders --partition 0 --offset 2", `^key +"b"$`)
	d.says(exitFailed, "whois g --topic orders --partition 0 --offset 99", "no record at offset 99")
	lab.Await(t, func(a *lab.Attempt) {
		lag := getJSON[httpapi.GroupLag](d, "/v1/groups/g/lag?per_consumer=1")
		require.Equal(a, []int64{0, 2}, []int64{*lag.WantedConsumers, lag.ParkedRecords})
		_, metrics := d.get("/metrics")
		for name, value := range map[string]string{"group_lag_seconds": "0\n", "parked_keys": "1\n", "parked_records": "2\n", "parked_retention_seconds": "35"} {
			require.Contains(a, metrics, "coordinatord_"+name+`{group="g",topic="orders"} `+value)
		}
	})
	d.says(exitFailed, fmt.Sprint("keys park g --offset 1 --partition ", number), "does not belong to lane")
	d.says(exitFailed, fmt.Sprint("keys retry g --offset 2 --partition ", number), `"b" of orders/0 is not parked`)
	d.says(exitFailed, "lanes disable g", "1 parked key.*repeat up to 4 records.*--force")
	d.logged(`WARN.*mirrored offsets.*parked`)

	member.Close()
	d.awaitDescribed("g", `"phase": ?"unguarded"`)
	d.says(exitOK, "keys list g", `"bad"$`)
	d.says(exitFailed, "groups export g --execute --to "+kafka.addr, "1 parked key.*--force")
	d.says(exitOK, "groups export g --force --to "+kafka.addr, "repeat up to 4 records")

	member = laneMember(t, d, "app")
	d.awaitOutput("groups describe g --verbose", `^home: daemon, guarded`, `orders:lanes=`)
	direct := kafkaClient(t, kafka.addr, kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	d.awaitDescribed("g", "waits at Kafka.*parked keys")
	d.awaitMetric("groups_contested 1")
	d.says(exitOK, "keys list g", `"bad"$`)
	member.Close()
	d.logged(`can no longer be parked.*Kafka`)
	d.says(exitFailed, "keys list g", "runs on Kafka")
	offsets, err := kadm.NewClient(direct).FetchOffsets(testContext(t), "g")
	require.NoError(t, err)
	require.EqualValues(t, 1, offsets["orders"][0].At)
}

func TestKeysThroughAFollower(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1)
	c.start(1, 2, 3)
	d := c.node(others(c.leader(1, 2, 3))[0])
	sideAt(t, c.kafka.ListenAddrs()[0]).withOrders("a", "b")
	sideAt(t, d.Bootstrap).commitOrders(0)
	d.awaitOutput("keys park g --key a", "cannot park the key: the group has no lanes")
	d.awaitOutput("lanes enable g", "^Lanes are on")
	d.awaitOutput("keys park g --key b", "(?i)parked")
	var list laneconfig.Keys
	require.NoError(t, json.Unmarshal([]byte(d.awaitOutput("keys park g --key a --output json", `"key": "a"`).stdout), &list))
	d.awaitOutput("keys retry g --slot "+list.Keys[0].SlotHex, "again")
	for _, change := range []laneconfig.KeyChange{{Op: laneconfig.Park}, {Op: laneconfig.Retry}, {Op: laneconfig.Park}, {Op: laneconfig.Skip, To: 1}} {
		change.Topic, change.Slot = "orders", list.Keys[0].Slot
		for range 2 { // as after an election
			require.NoError(t, sendKeyChange(t, d, change))
		}
	}
	require.Error(t, sendKeyChange(t, d, laneconfig.KeyChange{Op: laneconfig.Skip, Topic: "orders", Slot: list.Keys[0].Slot, To: 2}))
	d.awaitOutput("lanes disable g", "1 parked key")
	d.awaitOutput("lanes disable g --force", "^Lanes are off")
	d.awaitOutput("keys list g", "^No key is parked")
}

// sendKeyChange sends a change for the group g as the keys command does, and returns the daemon's final verdict.
func sendKeyChange(t *testing.T, d *node, change laneconfig.KeyChange) (verdict error) {
	t.Helper()
	text, err := json.Marshal(change)
	require.NoError(t, err)
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "g",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: laneconfig.ParkedKeys, Value: new(string(text))}},
	}}}
	to := seed{kafkaClient(t, d.Bootstrap)}
	lab.Await(t, func(a *lab.Attempt) {
		resp, err := req.RequestWith(testContext(t), to)
		require.NoError(a, err)
		verdict = kerr.ErrorForCode(resp.Resources[0].ErrorCode)
		require.False(a, kerr.IsRetriable(verdict), verdict)
	})
	return verdict
}
