package rollout

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	widePartitions = 300
	wideMetadata   = 3800
	// widePart is the number of offsets in one commit of the member, which fits the lower of the two limits.
	widePart = 20
)

// The offsets of the group exceed the batch limit, although each of its commits is below it.
func TestWideGroups(t *testing.T) {
	for name, limit := range map[string]string{"wide-default-limit": "1048588", "wide-low-limit": "104858"} {
		if !selected(name, false) {
			continue
		}
		t.Run(name, func(t *testing.T) {
			options := kafkaOptions(1)
			options.Properties["message.max.bytes"] = limit
			bed := testbed.Start(t, testbed.Options{Kafka: testbed.StartKafka(t, options), Topic: testbed.Topic{Partitions: widePartitions}})
			w := wideGroup{bed, bed.GroupID("wide")}
			member := w.join(bed.Daemons.Bootstrap())
			w.commit(member, widePartitions, 1)
			w.awaitOnKafka("the mirror has written all offsets", 1)

			const commits = 15
			before, began := w.recordsOfOffsets(), time.Now()
			for offset := range int64(commits) {
				w.commit(member, 1, offset+2)
				w.Await("the mirror has written the offset", func(c *assert.CollectT) { require.Equal(c, offset+2, w.onKafka(c, 0)) })
			}
			renewals := 1 + int64(time.Since(began)/(30*time.Second))
			require.LessOrEqual(t, w.recordsOfOffsets()-before, commits+renewals*widePartitions, "idle offsets are only renewed")

			w.export()

			w.commit(member, widePartitions, 30)
			w.join(bed.Kafka.Bootstrap(), member.Close) // a rollback
			w.awaitOnKafka("the return has written all offsets", 30)
		})
	}
}

type wideGroup struct {
	*testbed.Bed
	name string
}

// join starts a member that fetches nothing, runs meanwhile, and waits until the member has all partitions.
func (w wideGroup) join(bootstrap string, meanwhile ...func()) *kgo.Client {
	var assigned atomic.Int64
	member := testbed.NewClient(w.T, bootstrap, kgo.ConsumerGroup(w.name), kgo.ConsumeTopics(w.Topic), kgo.DisableAutoCommit(),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, added map[string][]int32) {
			assigned.Add(int64(len(added[w.Topic])))
		}))
	member.PauseFetchTopics(w.Topic)
	for _, f := range meanwhile {
		w.Await("the member waits at Kafka", func(c *assert.CollectT) {
			groups, err := w.Admin().DescribeGroups(w.T.Context(), w.name)
			require.NoError(c, err)
			require.True(c, len(groups[w.name].Members) > 1 || assigned.Load() > 0)
		})
		f()
	}
	w.Await("the member has all partitions", func(c *assert.CollectT) { require.GreaterOrEqual(c, assigned.Load(), int64(widePartitions)) })
	return member
}

// commit gives the first partitions an offset.
func (w wideGroup) commit(member *kgo.Client, partitions int32, offset int64) {
	for first := int32(0); first < partitions; first += widePart {
		topic := kmsg.OffsetCommitRequestTopic{Topic: w.Topic}
		for p := first; p < min(first+widePart, partitions); p++ {
			topic.Partitions = append(topic.Partitions, kmsg.OffsetCommitRequestTopicPartition{
				Partition: p, Offset: offset, LeaderEpoch: -1, Metadata: new(strings.Repeat("m", wideMetadata)),
			})
		}
		w.Await("the daemon takes the commit", func(c *assert.CollectT) {
			req := kmsg.OffsetCommitRequest{Group: w.name, Topics: []kmsg.OffsetCommitRequestTopic{topic}}
			req.MemberID, req.Generation = member.GroupMetadata()
			resp, err := req.RequestWith(w.T.Context(), member)
			require.NoError(c, err)
			require.Zero(c, resp.Topics[0].Partitions[0].ErrorCode)
		})
	}
}

// export copies another wide group, which the mirror leaves alone, since it was only imported.
func (w wideGroup) export() {
	other := wideGroup{w.Bed, w.name + "-exported"}
	for first := int32(0); first < widePartitions; first += widePart {
		var offsets kadm.Offsets
		for p := first; p < first+widePart; p++ {
			offsets.Add(kadm.Offset{Topic: w.Topic, Partition: p, At: 5, LeaderEpoch: -1, Metadata: strings.Repeat("m", wideMetadata)})
		}
		require.NoError(w.T, w.Admin().CommitAllOffsets(w.T.Context(), other.name, offsets))
	}
	w.Command(w.T, "groups", "import", "--from", w.Kafka.Bootstrap(), "--group", other.name, "--execute")
	w.Command(w.T, "groups", "export", "--to", w.Kafka.Bootstrap(), "--group", other.name, "--execute")
	other.awaitOnKafka("the export has written all offsets", 5)
}

func (w wideGroup) onKafka(c require.TestingT, partition int32) int64 {
	offsets, err := w.Admin().FetchOffsets(w.T.Context(), w.name)
	require.NoError(c, err)
	return offsets[w.Topic][partition].At
}

func (w wideGroup) awaitOnKafka(event string, offset int64) {
	w.Await(event, func(c *assert.CollectT) {
		offsets, err := w.Admin().FetchOffsets(w.T.Context(), w.name)
		require.NoError(c, err)
		offsets.KeepFunc(func(o kadm.OffsetResponse) bool { return o.At == offset })
		require.Equal(c, widePartitions, len(offsets[w.Topic])) //nolint:testifylint // Len would print all metadata
	})
}

func (w wideGroup) recordsOfOffsets() (sum int64) {
	ends, err := w.Admin().ListEndOffsets(w.T.Context(), "__consumer_offsets")
	require.NoError(w.T, err)
	ends.Each(func(end kadm.ListedOffset) { sum += end.Offset })
	return sum
}
