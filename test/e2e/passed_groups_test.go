package e2e

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/dev/fakekafka"
	"github.com/coordinatord/coordinatord/test/lab"
)

// offsetAt returns a group's offset of partition 0 of the topic "in"; 0: none.
func offsetAt(t *testing.T, bootstrap, group string) int64 {
	t.Helper()
	offsets, _ := kadm.NewClient(kafkaClient(t, bootstrap)).FetchOffsets(testContext(t), group) // the fake fails for an unknown group
	return offsets["in"][0].At
}

func TestGroupsThatTheDaemonDoesNotTakeNeedNoQuorum(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 3, "--coordinate-groups", "taken", "--relay-timeout", "1s", "--raft-heartbeat-timeout", "500ms")
	kafka := c.kafka.ListenAddrs()[0]
	require.NoError(t, fakekafka.WriteMarkers(c.kafka, kafkaClient(t, kafka)))
	require.NoError(t, c.kafka.CreateTopic("in", 1, nil))
	produce(t, kafka, "in", 0, 9)
	c.start(1, 2, 3)
	survivor := c.node(1)
	awaitTxnCommit(t, survivor, 4)
	var offset int64
	work := func() {
		t.Helper()
		offset += 2
		consumeGroup(t, survivor.Bootstrap, "other", "in", 2)
		require.Equal(t, offset, offsetAt(t, kafka, "other"))
		p := newTxnProducer(t, survivor.Bootstrap, "app")
		add := &kmsg.AddOffsetsToTxnRequest{TransactionalID: p.id, ProducerID: p.pid, ProducerEpoch: p.epoch, Group: "other"}
		_, err := add.RequestWith(testContext(t), p.client)
		require.NoError(t, err)
		offset++
		require.NoError(t, p.commitAt(p.client, "other", "in", offset))
		require.NoError(t, p.endAt(p.client, true))
		require.Equal(t, offset, offsetAt(t, survivor.Bootstrap, "other"))
	}
	work()
	c.node(2).Kill()
	c.node(3).Kill()
	survivor.logged("group requests are refused at once")
	work()
	survivor.Kill()
	survivor.launch().serving()
	work()
	require.NotContains(t, survivor.Log.String(), "has not replicated the outcome")
}

func TestTheDaemonKeepsAStoredGroupThatIsNoLongerSelected(t *testing.T) {
	t.Parallel()
	kafka := runKafka(t, freePort(t), "kafka")
	require.NoError(t, kafka.CreateTopic("in", 1, nil))
	direct := kafka.ListenAddrs()[0]
	produce(t, direct, "in", 0, 4)
	d := start(t, append(serveBeside(t, direct, groupFlags...), "--mirror-offsets=false")...) // a guarded group would return
	consumeGroup(t, d.Bootstrap, "g", "in", 2)
	d.terminate()
	d.set("--coordinate-groups", "taken")
	d.launch().serving()
	consumeGroup(t, d.Bootstrap, "g", "in", 2)
	require.EqualValues(t, 4, offsetAt(t, d.Bootstrap, "g"))
	require.Zero(t, offsetAt(t, direct, "g"))

	lab.Await(t, func(a *lab.Attempt) {
		_, err := kadm.NewClient(kafkaClient(t, d.Bootstrap)).DeleteGroup(testContext(t), "g")
		require.NoError(a, err)
	})
	consumeGroup(t, d.Bootstrap, "g", "in", 1)
	require.EqualValues(t, 1, offsetAt(t, direct, "g"))
}
