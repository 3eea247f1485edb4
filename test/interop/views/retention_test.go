package views

import (
	"os/exec"
	"slices"
	"testing"

	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Seven of eight virtual partitions fall silent, their readers have had all records, and retention passes their positions. The daemon that
// has read the log goes away, and the silent partitions get records meanwhile.
func TestRetentionPassesSilentPartitions(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		setup
		isolation string     // of the Java consumer; one of the clients has read the log at that level
		clients   [][]string // a driver and its options
	}{
		"restart": {setup{factor: 8}, "read_uncommitted", [][]string{
			{"aiokafka"}, {"kafkajs"}, {"kafka-go"}, {"kcat", "-X", "client.software.name=my-service", "-X", "auto.offset.reset=latest"},
		}},
		"read_committed": {setup{factor: 8}, "read_committed", [][]string{{"aiokafka", "--isolation", "read_committed"}}},
		"failover":       {setup{factor: 8, daemons: 3}, "read_committed", [][]string{{"kafkajs"}}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := startRig(t, c.setup)
			admin := r.DaemonAdmin()
			var readers []*reader
			for _, client := range c.clients {
				readers = append(readers, r.joinWithDefaults(admin, client[0], client[1:]...))
			}
			early := slices.Concat(r.write(400, 10), r.write(400, 10, 0))
			r.awaitRecords(early, readers...)
			if c.daemons > 1 {
				// A killed daemon replicates nothing more. Summaries go out every two seconds, and offsets advance after five at the earliest.
				r.awaitAdvance(admin)
			}
			r.DeleteRecords(r.End)

			var late []*kgo.Record
			if c.daemons > 1 {
				node, err := r.Daemons.Advertised(t.Context(), 1)
				require.NoError(t, err)
				require.NoError(t, node.Hang())
				late = r.write(400, 10)
				node.Kill()
			} else {
				require.NoError(t, r.Daemons.Stop())
				late = r.write(400, 10)
				require.NoError(t, r.Daemons.Start(t.Context()))
			}

			checkpoint := make([]int64, r.size)
			for _, record := range early {
				checkpoint[r.partitionOf(record.Key)] = record.Offset + 1
			}
			java := r.java(checkpoint, "isolation.level="+c.isolation)
			r.awaitRecords(late, append(readers, java)...)
			assert.ElementsMatch(t, keysOf(late), java.keys())
			for _, rd := range readers {
				assert.Empty(t, without(rd.keys(), keysOf(slices.Concat(early, late))), "%s has handed a marker to its application", rd.name)
			}
			assert.Zero(t, r.passedGaps())
		})
	}
}

// awaitAdvance commits an offset in the gap at the end of the silent partition 1, and waits until the leader has advanced it.
func (r *rig) awaitAdvance(admin *kadm.Client) {
	r.T.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(r.view, 1, r.End-1, -1)
	require.NoError(r.T, admin.CommitAllOffsets(r.T.Context(), r.GroupID("idle"), offsets))
	r.Await("the offset is advanced", func(c *assert.CollectT) {
		committed, err := admin.FetchOffsets(r.T.Context(), r.GroupID("idle"))
		require.NoError(c, err)
		require.Equal(c, r.End, committed[r.view][1].At)
	})
}

// Partition 0 has a reader, so the daemon knows the records of partition 1, which has none.
func TestUnreadDeletedRecordsAreAnError(t *testing.T) {
	t.Parallel()
	r := startRig(t, setup{factor: 2})
	r.write(10, 10, 1)
	read := r.write(10, 10, 0)
	require.Equal(t, keysOf(read), r.kcat("-p", "0", "-o", "0", "-e").all())
	r.DeleteRecords(r.End)
	require.NoError(t, r.Daemons.Stop())
	late := r.write(10, 10, 1)
	require.NoError(t, r.Daemons.Start(t.Context()))

	r.strictKcat("1", "9").requireOutOfRange()
	assert.Equal(t, keysOf(late), r.strictKcat("1", "10").all(), "the reader that has had the last record")
	assert.Zero(t, r.passedGaps())
}

func TestRecordsThatNoDaemonHasRead(t *testing.T) {
	t.Parallel()
	r := startRig(t, setup{factor: 2})
	r.write(20, 10)
	r.DeleteRecords(r.End)
	r.write(10, 10, 1)
	r.strictKcat("1", "5").requireOutOfRange()
	assert.Zero(t, r.passedGaps())
}

// onOneAndThreeDaemons runs a test on a view with two virtual partitions.
func onOneAndThreeDaemons(t *testing.T, test func(*testing.T, *rig)) {
	t.Parallel()
	for name, daemons := range map[string]int{"one daemon": 1, "a cluster": 3} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, startRig(t, setup{factor: 2, daemons: daemons}))
		})
	}
}

// commit gives a group an offset for each virtual partition.
func (r *rig) commit(group string, offsets ...int64) {
	r.T.Helper()
	var all kadm.Offsets
	for p, offset := range offsets {
		all.AddOffset(r.view, int32(p), offset, -1)
	}
	admin := r.DaemonAdmin()
	r.Await("the group has offsets", func(c *assert.CollectT) { require.NoError(c, admin.CommitAllOffsets(r.T.Context(), group, all)) })
}

// member starts kcat as a member of a group.
func (r *rig) member(group, reset string) *reader {
	r.T.Helper()
	return r.start(group, exec.Command("kcat", "-u", "-b", r.Daemons.Bootstrap(), "-X", "auto.offset.reset="+reset, "-f", recordFormat, "-G", group, r.view))
}

// A namesake with the same client id has read on, and must not hide the loss.
func TestAStoppedGroupLearnsOfDeletedRecords(t *testing.T) {
	onOneAndThreeDaemons(t, func(t *testing.T, r *rig) {
		r.write(20, 10)
		stopped := r.End
		r.write(500, 10)
		r.DeleteRecords(r.End)
		r.commit(r.GroupID("stopped"), stopped, stopped)
		r.commit(r.GroupID("namesake"), r.End, r.End)
		r.awaitRecords(r.write(10, 10), r.member(r.GroupID("namesake"), "error"))

		r.member(r.GroupID("stopped"), "error").requireOutOfRange()
		assert.Zero(t, r.passedGaps())
	})
}

// The daemons know of the loss, since they have read the log for the virtual partition 0.
func TestASlowVirtualPartitionGoesOnAtTheLogStart(t *testing.T) {
	onOneAndThreeDaemons(t, func(t *testing.T, r *rig) {
		r.write(250, 10, 1)
		r.write(250, 10, 0)
		start := r.End
		kept := r.write(250, 10, 1)
		r.write(1, 10, 0)
		require.Len(t, r.kcat("-p", "0", "-o", "0", "-e").all(), 251)
		r.DeleteRecords(start)
		lab.Pause(t.Context(), cache.MaxStale)
		r.commit(r.GroupID("g"), r.End, 0)

		r.awaitRecords(kept, r.member(r.GroupID("g"), "latest"))
		assert.EqualValues(t, 1, r.Metric(`coordinatord_gaps_passed_total{records="lost"}`))
	})
}

// strictKcat reads a partition from an offset to its end, and fails at an offset out of range.
func (r *rig) strictKcat(partition, offset string) *reader {
	r.T.Helper()
	return r.kcat("-p", partition, "-o", offset, "-e", "-X", "auto.offset.reset=error")
}

func (rd *reader) requireOutOfRange() {
	rd.rig.T.Helper()
	require.Error(rd.rig.T, rd.wait())
	require.Contains(rd.rig.T, rd.process.Stderr.String(), "Offset out of range")
	require.Empty(rd.rig.T, rd.keys())
}
