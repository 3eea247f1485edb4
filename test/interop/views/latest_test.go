package views

import (
	"context"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// A group with latest commits only virtual partition 0, and the others get records while it is stopped.
func TestLatestBeginsWhereTheGroupBegan(t *testing.T) {
	t.Parallel()
	for name, beforeCommit := range map[string]func(*rig){
		"one leader": func(*rig) {},
		"restart": func(r *rig) {
			r.awaitAdvance(r.DaemonAdmin()) // a round of the leader has passed
			require.NoError(r.T, r.Daemons.Stop())
			require.NoError(r.T, r.Daemons.Start(r.T.Context()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := startRig(t, setup{factor: 4})
			r.write(200, 10)
			first := r.latestMember()
			var read []*kgo.Record
			r.Await("the member has begun", func(c *assert.CollectT) {
				r.write(1, 10, 0)
				read = r.poll(first)
				require.NotEmpty(c, read)
			})
			beforeCommit(r)
			last := r.write(1, 10, 0)[0]
			r.Await("the member commits", func(c *assert.CollectT) {
				read = append(read, r.poll(first)...)
				require.Equal(c, last.Offset, read[len(read)-1].Offset)
				require.NoError(c, first.CommitRecords(t.Context(), read...))
			})
			first.Close()

			late, second := r.write(100, 10), r.latestMember()
			read = nil
			r.Await("the records are read", func(c *assert.CollectT) {
				read = append(read, r.poll(second)...)
				require.Empty(c, without(keysOf(late), keysOf(read)))
			})
			require.Empty(t, without(keysOf(read), keysOf(late)), "records from before the group's start")
		})
	}
}

// librdkafka's default is latest. It commits one of eight virtual partitions, and all get records while it is stopped.
func TestAConsumerThatAssignsItselfSkipsNoRecord(t *testing.T) {
	t.Parallel()
	r := startRig(t, setup{factor: 8})
	stored := []string{"-X", "group.id=" + r.GroupID("g"), "-o", "stored", "-e"}
	first := r.write(10, 10, 0)
	require.Equal(t, keysOf(first), r.kcat(append(stored, "-p", "0", "-X", "auto.offset.reset=earliest")...).all())

	late := r.write(500, 10)
	read := r.kcat(stored...).all()
	require.Len(t, read, len(late))
	require.ElementsMatch(t, keysOf(late), read)
}

func (r *rig) latestMember() *kgo.Client {
	return testbed.NewClient(r.T, r.Daemons.Bootstrap(), kgo.ConsumerGroup(r.GroupID("latest")), kgo.ConsumeTopics(r.view),
		kgo.ConsumeResetOffset(kgo.NewOffset().AtEnd()), kgo.DisableAutoCommit())
}

// poll returns the records that arrive within a moment.
func (r *rig) poll(client *kgo.Client) []*kgo.Record {
	ctx, cancel := context.WithTimeout(r.T.Context(), testbed.Interval)
	defer cancel()
	return client.PollFetches(ctx).Records()
}
