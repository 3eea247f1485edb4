package stuck

import (
	"fmt"
	"slices"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// In these rows a command must leave parked records alone that it does not name.
func sparedRows() []row {
	return []row{
		{story: "spared-replay", play: replayBy(ownCommand), app: cheap},
		{story: "spared-replay-tool", play: replayBy(kafkasTool), app: cheap},
		{story: "spared-replay-at-kafka", play: replayBy(resetAtKafka), app: cheap},
		{story: "spared-replay-import", play: replayBy(importFromKafka), app: cheap},
		{story: "spared-correction", play: skipAfterCorrection(1), app: cheap},
		{story: "spared-correction-stopped", play: skipAfterCorrection(0), app: cheap},
	}
}

// replayBy stops the group, and sets it back by one round, which is far ahead of the parked key.
func replayBy(reset func(d *deployment, offset int64)) func(*deployment) {
	return func(d *deployment) {
		d.begin()
		d.parkBad()
		last := d.write(d.round()...)
		d.rest(badKey)
		d.scale(0)
		d.awaitMembers()
		d.rewind(func() { reset(d, last[0].Offset) })
		d.mu.Lock()
		for _, e := range last { // they must come again
			delete(d.handled, e.identity())
		}
		d.mu.Unlock()
		d.release(badKey)
	}
}

func ownCommand(d *deployment, offset int64) {
	out := d.must("groups", "reset-offsets", d.group, "--topic", d.Topic, "--to-offset", fmt.Sprint(offset), "--execute")
	assert.Contains(d.T, out, "1 parked key keep waiting")
}

func kafkasTool(d *deployment, offset int64) {
	out, err := realkafka.Tool(d.T.Context(), "kafka-consumer-groups", "--bootstrap-server", d.bootstrap, "--group", d.group,
		"--reset-offsets", "--topic", d.Topic, "--to-offset", fmt.Sprint(offset), "--execute")
	require.NoError(d.T, err, out)
}

func resetAtKafka(d *deployment, offset int64) {
	offsets := kadm.OffsetsList{{Topic: d.Topic, At: offset, LeaderEpoch: -1}}.Offsets()
	d.await("Kafka has the offset", func(a *lab.Attempt) { require.NoError(a, d.Admin().CommitAllOffsets(d.T.Context(), d.group, offsets)) })
}

func importFromKafka(d *deployment, offset int64) {
	resetAtKafka(d, offset)
	out := d.must("groups", "import", "--from", d.Kafka.Bootstrap(), "--group", d.group, "--execute", "--output", "json")
	assert.Contains(d.T, out, "1 parked key keep waiting")
}

// skipAfterCorrection has compaction replace the bad record by a good one, while the group has so many pods.
func skipAfterCorrection(pods int) func(*deployment) {
	return func(d *deployment) {
		d.Configure("segment.ms", "100")
		d.Configure("min.cleanable.dirty.ratio", "0")
		d.begin()
		d.parkBad()
		d.rest(badKey)
		d.scale(pods)
		d.setFate(optional, d.waiting(badKey)...)
		correction := d.write(d.good(badKey))[0]
		d.compactBadKey()
		d.Configure("cleanup.policy", "delete") // further records must not erase unread ones
		d.refused(fmt.Sprint("nothing was skipped.*deleted.*now at offset ", correction.Offset), d.byKey("skip", badKey)...)
		d.release(badKey)
	}
}

// compactBadKey has Kafka remove all but the last record of the bad key.
func (d *deployment) compactBadKey() {
	d.Configure("cleanup.policy", "compact")
	n := keyCount
	d.await("the log is compacted", func(a *lab.Attempt) {
		n++
		d.write(d.good(keyOf(n))) // rolls the segment
		require.Len(a, slices.DeleteFunc(d.read(d.Topic), func(r *kgo.Record) bool { return string(r.Key) != badKey }), 1)
	})
}
