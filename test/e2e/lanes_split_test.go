package e2e

import (
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/ops/attention"
	"github.com/coordinatord/coordinatord/test/lab"
)

// laneMember joins the group g on orders. It commits only when the test does.
func laneMember(t *testing.T, d *node, clientID string) *kgo.Client {
	t.Helper()
	return kafkaClient(t, d.Bootstrap, kgo.ClientID(clientID), kgo.ConsumerGroup("g"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit(),
		kgo.HeartbeatInterval(100*time.Millisecond))
}

// splitUnevenly splits orders, of one partition, between two members. All lanes begin at offset 10 of 210, and one is committed up to ahead.
func splitUnevenly(t *testing.T, d *node, flags ...string) (members []*kgo.Client, ahead int64) {
	t.Helper()
	require.Equal(t, exitOK, d.run(append([]string{"lanes", "enable", "g"}, flags...)...).code)
	fromOthers := func(from, to int) {
		var records []*kgo.Record
		for i := from; i < to; i++ {
			records = append(records, &kgo.Record{Topic: "orders", Key: fmt.Append(nil, i)})
		}
		require.NoError(t, kafkaClient(t, upstreamOf(d)).ProduceSync(testContext(t), records...).FirstErr())
	}
	fromOthers(0, 10)
	consumeGroup(t, d.Bootstrap, "g", "orders", 10)
	fromOthers(10, 210)
	// The members have the client id that the commands begin with.
	members = []*kgo.Client{laneMember(t, d, "coordinatord-cli"), laneMember(t, d, "coordinatord-cli")}
	d.awaitOutput("groups describe g", `^orders +0 +10 +210 +2 members +200 +\S+s$`)
	lab.Await(t, func(a *lab.Attempt) {
		fetches := members[0].PollFetches(testContext(t))
		require.NoError(a, fetches.Err())
		require.NoError(a, members[0].CommitRecords(testContext(t), fetches.Records()...))
		require.NotZero(a, fetches.Records()[0].Partition, "a lane")
		fetches.EachRecord(func(r *kgo.Record) { ahead = max(ahead, r.Offset+1) })
		require.Greater(a, ahead, int64(100), "a first response may hold a single record, which leaves the lanes level")
	})
	return members, ahead
}

// What operators see of a split group, and how they switch it off.
func TestLanesOfARunningGroup(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:1")
	splitUnevenly(t, d)
	brief := d.awaitOutput("groups describe g", ` orders:0 \(\d+ lanes? of orders\)$`, `^runs: +on the daemon, with 1 partition split into \d+ lanes$`,
		`^rollback: safe after lanes disable; up to [1-9]\d+ committed records would repeat now$`)
	require.NotRegexp(t, `(?i)slot|lease|frontier|key range|home|guard|00000000`, brief.stdout)
	d.awaitOutput("groups describe g --verbose", ` orders:0 orders:lanes=1\d\d`, `^lanes: on; up to \d+ consumers`,
		`^orders +0 +1\d\d +00000000-\w{8} +coordinatord-cli-\S+ +owned +\d+ +\S+s +\d+ +\S+s +-$`)
	d.awaitOutput("groups list", `^g +Stable +classic +consumer +lanes `)
	d.awaitOutput("lanes list", `^g +on +command +2 +1 +\d+ +-$`)
	owner := d.awaitOutput("whois --group g --topic orders --key 42", `^partition +orders/0 `, `^lane +1\d\d `, `^owner +coordinatord-cli-`)
	require.NotRegexp(t, `slot|lease|frontier`, owner.stdout)
	d.awaitOutput("whois --group g --topic orders --key 42 --verbose", `^slot +\w{8}$`, `^lease +\d+$`)
	number := regexp.MustCompile(`(?m)^lane +(\d+)`).FindStringSubmatch(owner.stdout)[1]
	byRecord := runCommand(t, nil, "whois", "g", "--topic", "orders", "--partition", number, "--offset", "42", "--http", d.HTTP)
	require.Regexp(t, `(?s)^partition +orders/0\n.*\nlane +`+number+` .*\nkey +"42"\n$`, byRecord.stdout, byRecord.stderr)
	lab.Await(t, func(a *lab.Attempt) {
		_, metrics := d.get("/metrics")
		require.Regexp(a, `(?m)^coordinatord_lanes [1-9]`, metrics)
		require.Contains(a, metrics, "\ncoordinatord_lane_groups_limited 0\n")
	})

	d.says(exitFailed, "lanes disable g --timeout 3s", `--force ends it and repeats up to \d+ committed records; orders-0 is not merged`)
	d.awaitOutput("lanes list", `^g +off +command +2 +1 .*the faster lanes (wait for it at offset \d+|go on until it advances)`)
	r := d.run("lanes", "disable", "g", "--force")
	require.Regexp(t, `partitions are whole.\nIts lanes were not level: up to \d+ committed records will be delivered again.\n.*not counted.*\n$`, r.stdout, r.stderr)
	d.awaitOutput("groups describe g", `^orders +0 +\d+ +210 +coordinatord-cli-\S+ +\d+ +\S+s$`)
	d.awaitOutput("groups describe g", `^rollback: safe; no committed record would repeat now$`)
}

func TestLanesDisableNeedsNoMember(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:1")
	members, _ := splitUnevenly(t, d, "--no-merge")
	for _, member := range members {
		member.Close()
	}
	d.awaitOutput("lanes list", `^g +no-merge +command +0 +1 `)
	d.says(exitOK, "lanes disable g", `cannot read lanes are refused until then\. With --force, .* repeat up to \d+ committed records`)
	r := d.run("lanes", "disable", "g", "--force")
	require.Regexp(t, `next member gets whole partitions.\n.*will be delivered again`, r.stdout, r.stderr)
	next := laneMember(t, d, "next")
	fetches := next.PollFetches(testContext(t))
	require.NoError(t, fetches.Err())
	require.Zero(t, fetches.Records()[0].Partition)
	require.NoError(t, next.CommitRecords(testContext(t), fetches.Records()...))
	d.awaitOutput("lanes list", `^g +off +command +1 +0 +0 `)
}

// A member with the client id of a producer that would see lanes gets none, and operators are told why.
func TestLanesExplainACollision(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:1", "--lanes-groups", "g", "--group.lanes.shown.to", "all")
	require.NoError(t, kafkaClient(t, d.Bootstrap).ProduceSync(testContext(t), &kgo.Record{Topic: "orders"}).FirstErr())
	consumeGroup(t, d.Bootstrap, "g", "orders", 1)
	laneMember(t, d, "kgo")
	laneMember(t, d, "kgo")
	d.awaitOutput("groups describe g", `^note: .*client\.id`, ` nothing: .*client\.id`)
	d.awaitOutput("lanes list", `^g +on .*client\.id`)
	require.Contains(t, d.followAdvice(attention.LanesWithheld), "client.id")
	d.logged(`client\.id`)
	_, metrics := d.get("/metrics")
	require.Contains(t, metrics, "\ncoordinatord_lane_groups_limited 1\n")
}

// The commands that copy or reset offsets see real partitions only, and the stored state can be recovered and inspected.
func TestOffsetsOfASplitGroup(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	d := start(t, append([]string{"dev", "--data-dir", dir, "--topics", "orders:1"}, freePorts(t, 1).args()...)...)
	members, ahead := splitUnevenly(t, d, "--no-merge")
	for _, member := range members {
		member.Close()
	}
	d.awaitEmpty("g")
	d.awaitOutput("lanes list", `^g +no-merge +command +0 +1 `)
	offsets := func(addr string) map[int32]int64 {
		fetched, err := kadm.NewClient(kafkaClient(t, addr)).FetchOffsets(testContext(t), "g")
		require.NoError(t, err)
		all := map[int32]int64{}
		fetched.Each(func(o kadm.OffsetResponse) { all[o.Partition] = o.At })
		return all
	}
	kafka := upstreamOf(d)
	const repeats = `up to \d+ records would be processed again`
	require.Equal(t, exitOK, d.run("views", "create", "orders.x2", "--of", "orders", "--factor", "2").code)
	d.says(exitFailed, "views move g --to orders.x2", repeats+".*--force")
	d.says(exitOK, "groups export g --to "+kafka, repeats)
	d.says(exitFailed, "groups export g --execute --to "+kafka, repeats+".*--force")
	d.says(exitOK, "groups export g --execute --force --to "+kafka, repeats)
	exported := offsets(kafka)
	require.Len(t, exported, 1)
	require.GreaterOrEqual(t, exported[0], int64(10))
	require.Less(t, exported[0], ahead, "the offset of the slowest lane")

	d.says(exitOK, "groups import --group g --from "+kafka, repeats)

	r := d.run("groups", "reset-offsets", "g", "--topic", "orders", "--to-offset", "5", "--execute")
	require.Regexp(t, `^TOPIC.*\norders +0 +\d+ +5 +0 +210 +repeats up to \d+ records\n$`, r.stdout, r.stderr)
	require.Equal(t, map[int32]int64{0: 5}, offsets(d.Bootstrap))
	lab.Until(t, func() bool { return offsets(kafka)[0] == 5 }) // by the mirror
	sideAt(t, kafka).commit("g", "orders", exported[0])
	require.Equal(t, exitOK, d.run("groups", "import", "--from", kafka, "--group", "g", "--execute").code)
	require.Equal(t, exported, offsets(d.Bootstrap))

	require.Zero(t, d.terminate())
	r = runCommand(t, nil, "cluster", "recover", "--data-dir", dir, "--voters", "1@127.0.0.1:1", "--accept-data-loss")
	require.Equal(t, exitOK, r.code, r.stderr)
	r = runCommand(t, nil, "inspect", "--data-dir", dir)
	require.Regexp(t, `(?m)^g +no-merge +-$`, r.stdout, r.stderr)
	require.Regexp(t, `(?m)^orders +\w{32} +\d+ +100 +[1-9]\d* +\d+$`, r.stdout)
}
