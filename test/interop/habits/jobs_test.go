package habits

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// vouchedHabits show in no request, so the operator has to choose the option for them.
var vouchedHabits = []row{
	{name: "ignores its polls during a job", app: pollsDuringJobs, play: burstInOnePartition, partitions: 3, enable: []string{"--no-balance"}},
}

// assigned returns the numbers that an instance of pollsDuringJobs holds.
func (m *instance) assigned() []int32 {
	stored, _ := m.store.Load(m)
	numbers, _ := stored.([]int32)
	return numbers
}

// pollsDuringJobs pauses its assignment for the job of each poll. It polls meanwhile to stay in the group, and expects no records from that.
func pollsDuringJobs(m *instance) error {
	return m.consume(func(client *kgo.Client, records []*kgo.Record) error {
		if len(records) == 0 {
			return nil
		}
		paused := client.PauseFetchPartitions(map[string][]int32{m.Topic: m.assigned()})
		job, cancel := context.WithTimeout(m.ctx, time.Second+time.Duration(len(records))*20*time.Millisecond)
		defer cancel()
		for job.Err() == nil {
			client.AllowRebalance()
			client.PollRecords(job, maxPoll)
		}
		defer client.ResumeFetchPartitions(paused)
		return m.processAndCommit(client, records)
	}, kgo.FetchMaxWait(50*time.Millisecond), kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, added map[string][]int32) {
		m.store.Store(m, slices.Concat(m.assigned(), added[m.Topic]))
	}), m.onRevoked(func(_ *kgo.Client, revoked []int32) {
		m.store.Store(m, slices.DeleteFunc(slices.Clone(m.assigned()), func(n int32) bool { return slices.Contains(revoked, n) }))
	}))
}

// burstInOnePartition gives one of three members a backlog. No member joins or leaves, so Kafka does not rebalance.
func burstInOnePartition(g *group) {
	g.resize(3)
	g.await("each member has a partition", func(a *lab.Attempt) {
		for _, m := range g.members {
			require.Len(a, m.assigned(), 1)
		}
	})
	g.startFeed()
	g.advance(2)
	var records []*kgo.Record
	for i := range 700 {
		records = append(records, &kgo.Record{Topic: g.Topic, Key: fmt.Append(nil, "burst", i%keys), Value: []byte("v")})
	}
	require.NoError(g.T, g.Direct.ProduceSync(g.T.Context(), records...).FirstErr())
	g.expect(records)
	g.advance(1)
	assert.False(g.T, slices.ContainsFunc(g.history(), func(c call) bool { return c.number >= g.row.partitions }), "the burst has brought lanes")
}
