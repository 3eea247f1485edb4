package e2e

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/raftstore"
	"github.com/coordinatord/coordinatord/test/lab"
)

// logOnly is a state machine that leaves all entries to the next daemon.
type logOnly struct {
	loaded uint64
	steps  chan error // leadership, then the outcome of a proposal
}

func (h *logOnly) Lead(uint64)                                 { h.steps <- nil }
func (h *logOnly) Resign(uint64)                               {}
func (h *logOnly) Failed(_ []raftstore.Ref, err error, _ bool) { h.steps <- err }
func (h *logOnly) Collect() (uint64, []raftstore.Change)       { return h.loaded, nil }

func (h *logOnly) Apply(b raftstore.Batch) {
	if b.Refs != nil {
		h.steps <- nil
	}
}

func (h *logOnly) Load(index uint64, next func() (key, value []byte, ok bool, err error)) error {
	h.loaded = index
	for {
		if _, _, ok, err := next(); !ok {
			return err
		}
	}
}

// appendRecords writes to the log of a single node that is not running.
func appendRecords(t *testing.T, dir string, records ...image.Record) {
	t.Helper()
	h := &logOnly{steps: make(chan error, 4)}
	store, err := raftstore.Open(raftstore.Config{NodeID: 1, Dir: dir}, h)
	require.NoError(t, err)
	require.NoError(t, <-h.steps)
	for _, rec := range records {
		require.NoError(t, store.Propose(1, image.AppendRecord(nil, rec)))
		require.NoError(t, <-h.steps)
	}
	require.NoError(t, store.Close(testContext(t)))
}

// awaitLanesFrom writes to partition 0 of orders until each of two halves, numbered from first, has brought a member records.
func awaitLanesFrom(t *testing.T, kafka string, first int32, members ...*kgo.Client) {
	t.Helper()
	producer, read := kafkaClient(t, kafka, kgo.RecordPartitioner(kgo.ManualPartitioner())), make(map[int32]bool)
	lab.Await(t, func(a *lab.Attempt) {
		var records []*kgo.Record
		for i := range 20 {
			records = append(records, &kgo.Record{Topic: "orders", Key: fmt.Append(nil, i)})
		}
		require.NoError(a, producer.ProduceSync(testContext(t), records...).FirstErr())
		for _, member := range members {
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			polled := member.PollFetches(ctx).Records()
			cancel()
			require.NoError(a, member.CommitRecords(testContext(t), polled...))
			for _, r := range polled {
				read[r.Partition] = true
			}
		}
		require.True(a, read[first] && read[first+1], "read: %v", read)
	})
}

func TestSplittingGoesOnAboveAFullTable(t *testing.T) {
	t.Parallel()
	kafka, dir := runKafka(t, freePort(t), "full").ListenAddrs()[0], t.TempDir()
	admin := kadm.NewClient(kafkaClient(t, kafka))
	orders, err := admin.CreateTopic(testContext(t), 1, 1, nil, "orders")
	require.NoError(t, err)
	full := &lane.Table{Topic: "orders", ID: orders.ID, Sequence: 1, Partitions: 1, First: 100}
	for slot := uint32(0); full.Next() < lane.MaxSerialNumbers; slot += 1 << 16 {
		full.Lanes = append(full.Lanes, lane.Lane{Range: keyrange.Range{Lo: slot, Hi: slot + 1<<16 - 1}})
	}
	appendRecords(t, dir, &image.TopicUpsert{Name: "orders", ID: full.ID, Partitions: full.Partitions}, &image.LaneTable{Table: full})

	d := start(t, lab.WithFlags(serveBeside(t, kafka, "--lanes-groups", "g"), "--data-dir", dir)...)
	members := []*kgo.Client{laneMember(t, d, "member"), laneMember(t, d, "member")}
	awaitLanesFrom(t, kafka, lane.MaxSerialNumbers, members...)
	for _, member := range members {
		member.Close()
	}
	require.Zero(t, d.terminate())

	r := runCommand(t, nil, "cluster", "recover", "--data-dir", dir)
	require.Contains(t, r.stdout, "topic orders has 9900 lane numbers that are not fixed", r.stderr)
	r = runCommand(t, nil, "inspect", "--data-dir", dir)
	require.Regexp(t, `(?m)^orders +\w{32} +\d+ +100 +9902 `, r.stdout, r.stderr)
	appendRecords(t, dir, &image.LaneDiff{Diff: full.DiffTo(full.Successor())})
	r = runCommand(t, nil, "inspect", "--data-dir", dir, "--entries")
	require.Contains(t, r.stdout, `LaneDiff topic="orders"`, r.stderr)
}

func TestATopicOf2500PartitionsHasLanes(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "orders:1")
	members, _ := splitUnevenly(t, d, "--no-merge")
	grown, err := kadm.NewClient(kafkaClient(t, d.Bootstrap)).UpdatePartitions(testContext(t), 2500, "orders")
	require.NoError(t, err)
	require.NoError(t, grown.Error())
	d.logged("lanes renumbered")
	awaitLanesFrom(t, upstreamOf(d), lane.FirstFor(2500), members...)
}
