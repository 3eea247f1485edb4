package rollout

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/member"
	"github.com/coordinatord/coordinatord/test/interop/pods"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	keys    = 16 // of each partition
	backlog = 20 // records that the feed stays ahead of the pods, in each partition
)

// keyOf names the real partition, which a lane's number hides.
func keyOf(partition int32, offset int64) string { return fmt.Sprintf("%d-%d", partition, offset%keys) }

func partitionOf(key string) int32 { return int32(key[0] - '0') }

// begin gives the group offsets, a backlog and its first pods.
func (d *deployment) begin(s side) {
	admin := d.Admin()
	if s == daemon {
		admin = d.DaemonAdmin()
	}
	var offsets kadm.Offsets
	for p := range int32(partitions) {
		offsets.AddOffset(d.Topic, p, 0, -1)
	}
	d.await("the group has offsets", func(a *lab.Attempt) { require.NoError(a, admin.CommitAllOffsets(d.T.Context(), d.group, offsets)) })
	d.startFeed()
	d.scale(s, replicas)
}

func (d *deployment) startFeed() {
	producer := d.Producer(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	ahead, tick := int64(backlog), time.Second
	if d.app.timed {
		ahead, tick = 1, 250*time.Millisecond
	}
	d.stopFeed = d.background.Feed(tick, func(context.Context, int) error {
		return producer.ProduceSync(d.T.Context(), d.nextRecords(ahead)...).FirstErr()
	})
}

// nextRecords refills the backlog. A partition that stands still gets a few more, so that a reset to its end shows.
func (h *history) nextRecords(ahead int64) (records []*kgo.Record) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for p, s := range h.progress {
		records = append(records, h.extend(int32(p), max(s.reached+ahead, min(s.end+1, s.reached+2*backlog)))...)
	}
	return records
}

// extend returns the records that bring a partition to an end offset. The caller holds mu.
func (h *history) extend(partition int32, end int64) (records []*kgo.Record) {
	for s := &h.progress[partition]; s.end < end; s.end++ {
		records = append(records, &kgo.Record{Partition: partition, Key: []byte(h.keyAt(partition, s.end)), Value: fmt.Append(nil, s.end)})
	}
	return records
}

// fill writes a partition up to an end offset, before the feed starts.
func (d *deployment) fill(partition int32, end int64) {
	d.mu.Lock()
	records := d.extend(partition, end)
	d.mu.Unlock()
	d.Produce(d.Direct, records)
	d.Step("partition %d ends at %d", partition, end)
}

// drain ends the feed, and waits for all records, or until the pods have passed the missing ones and are idle.
func (d *deployment) drain() {
	d.stopFeed()
	d.await("the backlog is gone", func(a *lab.Attempt) {
		if !d.restsAtEnd(testbed.Now() - sessionTimeout.Microseconds()) {
			left := len(d.verdict().Lost)
			require.Zero(a, left, "records are left")
		}
	})
}

func (d *deployment) outputTopic() string { return d.Topic + "-output" }

// readOutput takes each committed output record for a handler call.
func (d *deployment) readOutput() {
	output := &pods.Pod{Name: "output"}
	pods.ReadOutput(d.Bed, d.background, d.outputTopic(), func(r *kgo.Record, at int64) {
		offset, err := strconv.ParseInt(string(r.Value[1:]), 10, 64)
		if err != nil {
			d.T.Error(err)
			return
		}
		key := string(r.Key)
		d.add(output, member.Line{Time: at, Event: "record", Partition: partitionOf(key), Offset: offset, Key: &key})
	})
}
