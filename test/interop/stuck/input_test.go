package stuck

import (
	"encoding/hex"
	"slices"
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// cheap fails without waiting for a session timeout.
var cheap = app(franz, member.Leave, 1, 1)

func inputRows() []row {
	return []row{
		{story: "input-absent", play: absentKey, app: app(franz, "", 1, 3), quick: true},
		{story: "input-null", play: nullKey, app: cheap},
		{story: "input-binary", play: binaryKey, app: cheap},
		{story: "input-ten-keys", play: tenBadKeys, app: cheap},
		{story: "input-limit", play: beyondTheLimit, app: app(librdkafka, "", 1, 1)},
		{story: "input-no-lanes", play: withoutLanes, app: cheap},
		{story: "input-no-commit", play: withoutCommit, app: cheap},
		{story: "input-acls", play: permissions, app: cheap, prepare: secured},
	}
}

func absentKey(d *deployment) {
	d.begin()
	d.refused("no record|not found|does not occur", d.byKey("park", "nobody")...)
	d.refused("offset", d.byOffset("park", 0, 1_000_000)...)
	d.refused("partition", d.byOffset("park", 7, 0)...)
	d.refused("not parked", d.byKey("retry", badKey)...)
	d.refused("not parked", d.byKey("skip", badKey, "--all")...)
	d.requireParked()
	d.write(d.good("nobody"))
}

func nullKey(d *deployment) {
	keyless := func(r *kgo.Record) *kgo.Record {
		r.Key = nil
		return r
	}
	d.begin()
	bad, failure := d.poison(keyless(d.bad("")), goodBefore)
	d.setFate(forbidden, bad)
	d.must(d.byOffset("park", failure.Partition, failure.Offset)...)
	d.write(keyless(d.good("")), keyless(d.good("")))
	d.awaitFlow()
	require.Equal(d.T, 1, d.list(d.T)[0].Waiting)
	d.mend()
	d.must(d.byOffset("skip", failure.Partition, failure.Offset, "--all")...)
	d.awaitWhole()
	d.awaitFlow()
}

func binaryKey(d *deployment) {
	const key = "\x00\xff\x1b[2J\n<b>"
	inHex := hex.EncodeToString([]byte(key))
	d.begin()
	_, failure := d.poison(d.bad(key), goodBefore)
	out := d.must(d.byOffset("park", failure.Partition, failure.Offset)...)
	d.write(d.good(key))
	d.awaitFlow(key)
	require.Equal(d.T, inHex, d.list(d.T)[0].KeyHex)
	require.NotRegexp(d.T, "[\x00\x1b]", out+d.must(d.keys("list")...))
	d.mend()
	d.must(d.keys("retry", "--topic", d.Topic, "--key-hex", inHex)...)
}

// tenBadKeys lets the probe find the first keys, and parks the others by hand.
func tenBadKeys(d *deployment) {
	d.begin(probing)
	records := d.round()
	var keys []string
	for n := 1; n < keyCount; n += 4 {
		keys = append(keys, keyOf(n))
		records[n] = d.bad(keyOf(n))
	}
	begun := d.write(records...)[0].sent
	d.awaitWithin(3**patience, "the probe parks two keys", func(a *lab.Attempt) { require.GreaterOrEqual(a, len(d.parkedSlots(a)), 2) })
	d.figure("two parked after %.0f s", secondsSince(begun))
	for _, key := range keys {
		d.must(d.byKey("park", key)...)
	}
	d.awaitFlow(keys...)
	d.release(keys...)
}

// moreKeys writes a record for each of n keys that the feed lacks.
func (d *deployment) moreKeys(n int) (keys []string) {
	var records []*kgo.Record
	for i := range n {
		keys = append(keys, keyOf(keyCount+i))
		records = append(records, d.good(keys[i]))
	}
	d.write(records...)
	return keys
}

func beyondTheLimit(d *deployment) {
	const many = 300
	d.begin()
	d.scale(0) // so that no command waits for a rebalance
	keys := d.moreKeys(many)
	limit := slices.IndexFunc(keys, func(key string) bool {
		_, err := d.run(d.byKey("park", key)...)
		return err != nil
	})
	require.GreaterOrEqual(d.T, limit, 50)
	d.refused("limit|at most", d.byKey("park", keys[limit])...)
	d.figure("%d keys parked", limit)
	d.scale(2)
	d.moreKeys(many)
	d.awaitFlow(keys[:limit]...)
	d.requireParked(keys[:limit]...)
	d.must(d.keys("retry", "--all")...)
	d.awaitFlow()
	d.await("neighbours merge", func(a *lab.Attempt) { require.LessOrEqual(a, d.lanes(a), 16) })
}

// withoutLanes enables them only during the incident.
func withoutLanes(d *deployment) {
	d.start()
	d.poison(d.bad(badKey), goodBefore)
	d.refused("lanes enable", d.byKey("park", badKey)...)
	d.must("lanes", "enable", d.group)
	d.must(d.byKey("park", badKey)...)
	d.awaitFlow(badKey)
	d.release(badKey)
}

// withoutCommit fails in the group's first batch.
func withoutCommit(d *deployment) {
	d.eventually("lanes", "enable", d.group)
	d.write(d.bad(badKey))
	d.scale(d.app.members)
	d.poison(d.bad(badKey), goodBefore)
	d.must(d.byKey("park", badKey)...)
	d.awaitFlow(badKey)
	d.release(badKey)
}

func (d *deployment) resetToEarliest() {
	d.T.Helper()
	d.scale(0)
	d.awaitMembers()
	d.must("groups", "reset-offsets", d.group, "--topic", d.Topic, "--to-earliest", "--execute")
}

const (
	reader   = "reader"   // READ on the group and the topics: the pods and the daemons
	blind    = "blind"    // all rights on the group, and only DESCRIBE on the topics
	operator = "operator" // a reader with ALTER_CONFIGS on the group
)

func secured(t *testing.T, d *deployment, o *testbed.Options) {
	o.Kafka, o.Authority = testbed.StartSecured(t, kafkaOptions(), reader, blind, operator)
	o.User = testbed.SuperUser
	o.DaemonUser = reader
	for _, acls := range []*kadm.ACLBuilder{
		kadm.NewACLs().Allow("User:"+reader, "User:"+operator).Groups("input").Topics("t").Operations(kadm.OpRead),
		kadm.NewACLs().Allow("User:" + operator).Groups("input").Operations(kadm.OpAlterConfigs),
		kadm.NewACLs().Allow("User:" + blind).Groups("input").Operations(kadm.OpAll),
		kadm.NewACLs().Allow("User:" + blind).Topics("t").Operations(kadm.OpDescribe),
	} {
		testbed.CreateACLs(t, o.Kafka, acls)
	}
	d.app.env = []string{member.CAVariable + "=" + o.Authority.File, member.UserVariable + "=" + reader, member.PasswordVariable + "=" + reader}
}

func permissions(d *deployment) {
	d.begin()
	bad := d.parkBad()
	d.mend()
	for verb, key := range map[string]string{"park": keyOf(1), "retry": badKey, "skip": badKey} {
		d.refusedOn(d.As(reader), "ALTER_CONFIGS", d.byKey(verb, key)...)
	}
	out, err := d.runOn(d.As(blind), d.keys("list", "--output", "json")...)
	require.NoError(d.T, err)
	require.Contains(d.T, out, "slot")
	require.NotContains(d.T, out, badKey)
	require.NotContains(d.T, out, hex.EncodeToString([]byte(badKey)))
	d.refusedOn(d.As(blind), "READ", d.byKey("skip", badKey)...)
	d.refusedOn(d.As(blind), "READ", d.byOffset("skip", bad.Partition, bad.Offset)...)
	d.refusedOn(d.As(operator), "WRITE", d.byKey("skip", badKey, "--to", d.deadLetters())...)
	require.Equal(d.T, bad.Offset, d.list(d.T)[0].Offset)

	d.setFate(forbidden, bad)
	_, err = d.runOn(d.As(operator), d.byKey("skip", badKey)...)
	require.NoError(d.T, err)
	d.awaitLog("skipped.*by user .*" + operator)
}
