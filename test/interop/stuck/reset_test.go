package stuck

import (
	"fmt"
	"slices"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// In these rows one lane retries a bad record, and the operator follows Kafka's runbook: stop, set the offset behind the record, start.
func resetRows() []row {
	retrying := app(librdkafka, member.Retry, 2, 1)
	return []row{
		{story: "reset-refused", play: resetIsRefused, app: retrying},
		{story: "reset-by-tool", play: resetByTool, app: retrying},
	}
}

// lead is the number of records by which the healthy lane gets ahead.
const lead = 500

// otherHalf returns n records whose keys share no lane with the bad one.
func (d *deployment) otherHalf(n int) (records []*kgo.Record) {
	half := func(key []byte) uint32 { return keyrange.Slot(key, 0) >> 31 }
	for len(records) < n {
		records = append(records, slices.DeleteFunc(d.round(), func(r *kgo.Record) bool { return half(r.Key) == half([]byte(badKey)) })...)
	}
	return records[:n]
}

// stopBehindBad lets the healthy lane run ahead of a bad record, and stops the pods. It returns that record.
func (d *deployment) stopBehindBad() *entry {
	d.app.members = 1
	d.begin()
	d.app.members = 2
	d.scale(2)
	d.awaitMembers()
	d.awaitFlow()
	d.rest()
	bad := d.write(slices.Concat(d.otherHalf(10), []*kgo.Record{d.bad(badKey)}, d.otherHalf(lead))...)[10]
	d.awaitHandled("the healthy lane goes on", badKey)
	tool := kadm.NewClient(testbed.NewClient(d.T, d.bootstrap, kgo.ClientID("tool")))
	var shown int64
	d.await("the blocked lane has advanced", func(a *lab.Attempt) {
		offsets, err := tool.FetchOffsets(d.T.Context(), d.group)
		require.NoError(a, err)
		shown = offsets[d.Topic][0].At
		require.GreaterOrEqual(a, shown, bad.Offset-1)
	})
	d.scale(0)
	d.awaitMembers()
	d.figure("tools show the bad record's offset %+d", shown-bad.Offset)
	assert.Equal(d.T, bad.Offset, shown, "the offset that tools show")
	d.setFate(forbidden, bad)
	return bad
}

// resetIsRefused follows the command's advice, and so repeats nothing.
func resetIsRefused(d *deployment) {
	bad := d.stopBehindBad()
	d.refused(fmt.Sprintf("up to %d records would be processed again.*keys skip.*--force", lead),
		"groups", "reset-offsets", d.group, "--topic", d.Topic, "--to-offset", fmt.Sprint(bad.Offset+1), "--execute")
	d.must(d.byOffset("park", 0, bad.Offset)...)
	d.must(d.byOffset("skip", 0, bad.Offset)...)
	d.scale(d.app.members)
	d.awaitFlow()
}

// resetByTool passes the record with Kafka's own tool, which keeps its meaning: all keys go to that offset.
func resetByTool(d *deployment) {
	d.stopBehindBad()
	d.rewind(func() {
		out, err := realkafka.Tool(d.T.Context(), "kafka-consumer-groups", "--bootstrap-server", d.bootstrap, "--group", d.group,
			"--reset-offsets", "--topic", d.Topic, "--shift-by", "1", "--execute")
		require.NoError(d.T, err, out)
	})
	d.scale(d.app.members)
	d.awaitFlow()
}
