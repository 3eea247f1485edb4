package e2e

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/streams/fence"
	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/streams/scale/scaleclient"
	"github.com/coordinatord/coordinatord/test/lab"
)

const fencedInput = "app-words-repartition"

// fencedApp is a stopped application "app" with one input of one partition, which it has read up to offset 4.
type fencedApp struct {
	*testCluster
	atKafka *kadm.Client
	input   [16]byte
}

func newFencedApp(t *testing.T, ids ...int) *fencedApp {
	c := newCluster(t, len(ids), 1, "--raft-write-behind", "1h")
	a := &fencedApp{testCluster: c, atKafka: kadm.NewClient(kafkaClient(t, c.kafka.ListenAddrs()[0]))}
	a.input = a.create(fencedInput)
	produce(t, c.kafka.ListenAddrs()[0], fencedInput, 0, 10)
	c.start(ids...)
	lab.Await(t, func(try *lab.Attempt) {
		require.NoError(try, a.admin().CommitAllOffsets(testContext(t), "app", inputAt(4)))
	})
	return a
}

func inputAt(offset int64) kadm.Offsets {
	return kadm.Offsets{fencedInput: {0: {Topic: fencedInput, At: offset, LeaderEpoch: -1}}}
}

func (a *fencedApp) admin() *kadm.Client {
	return kadm.NewClient(kafkaClient(a.t, a.node(1).Bootstrap))
}

func (a *fencedApp) create(topic string) [16]byte {
	created, err := a.atKafka.CreateTopic(testContext(a.t), 1, 1, nil, topic)
	require.NoError(a.t, err)
	return created.ID
}

func (a *fencedApp) pass(target int32, phases ...scale.Phase) {
	client := scaleclient.Client{Daemon: seed{kafkaClient(a.t, a.node(1).Bootstrap)}}
	for _, phase := range phases {
		lab.Await(a.t, func(try *lab.Attempt) {
			status, err := client.Status(testContext(a.t), "app")
			require.NoError(try, err)
			next := scale.App{Name: "app", Inputs: []scale.Input{{Topic: fencedInput, ID: a.input, Partitions: 1, Repartition: true}}}
			if status.App != nil {
				next = *status.App
			}
			if next.Phase != phase {
				next.Phase, next.Target = phase, target
				require.NoError(try, client.Change(testContext(a.t), &scale.Change{App: next}))
			}
		})
	}
}

// fetch returns the error that task 0 of an application gets from a node.
func (a *fencedApp) fetch(id int, app string, factor int32) error {
	client := kafkaClient(a.t, a.node(id).Bootstrap, kgo.ClientID(app+"-0b6cf1f2-5d3c-4c11-9f0e-7a1d2c3b4e5f-StreamThread-1-consumer"))
	p, req := kmsg.NewFetchRequestTopicPartition(), kmsg.NewPtrFetchRequest()
	p.FetchOffset, p.CurrentLeaderEpoch = 4, scale.Mark(0, factor)
	req.Topics = []kmsg.FetchRequestTopic{{Topic: fencedInput, TopicID: a.input, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	resp, err := req.RequestWith(testContext(a.t), seed{client})
	require.NoError(a.t, err)
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

func (a *fencedApp) awaitServed(id int, app string, factor int32) {
	lab.Await(a.t, func(try *lab.Attempt) { require.NoError(try, a.fetch(id, app, factor)) })
}

func TestADaemonRemembersAPauseWithoutALeader(t *testing.T) {
	t.Parallel()
	a := newFencedApp(t, 1, 2, 3)
	for id := 1; id <= 3; id++ {
		a.awaitServed(id, "app", 1)
	}
	a.pass(2, scale.Draining, scale.Cut)
	for _, d := range a.nodes {
		d.Kill()
	}
	require.NoFileExists(t, filepath.Join(a.node(3).Dir, "catching-up"))
	a.node(3).launch().serving()
	require.ErrorIs(t, a.fetch(3, "app", 1), kerr.NotLeaderForPartition)
	require.NoError(t, a.fetch(3, "never-scaled", 1))
}

func TestARestoreFromBeforeAScalingStopsTheApplication(t *testing.T) {
	t.Parallel()
	a := newFencedApp(t, 1)
	d, backups := a.node(1), map[int32]string{}
	for _, factor := range []int32{1, 2} {
		require.Zero(t, d.terminate())
		backups[factor] = t.TempDir()
		require.NoError(t, os.CopyFS(backups[factor], os.DirFS(d.Dir)))
		a.start(1)
		a.awaitServed(1, "app", factor)
		a.pass(2*factor, scale.Draining, scale.Cut, scale.Copied)
		a.create(fence.Witness("app", 2*factor))
		a.pass(2*factor, scale.Shown, scale.Open)
	}
	_, err := a.admin().DeleteRecords(testContext(t), inputAt(9))
	require.NoError(t, err)
	require.Equal(t, int64(4), a.kafka.PartitionInfo(fencedInput, 0).LogStartOffset, "all tasks have inherited this offset")

	for _, factor := range []int32{2, 1} {
		d.Kill()
		require.NoError(t, os.RemoveAll(d.Dir))
		require.NoError(t, os.CopyFS(d.Dir, os.DirFS(backups[factor])))
		a.start(1)
		a.awaitServed(1, "never-scaled", 1)
		require.ErrorIs(t, a.fetch(1, "app", factor), kerr.NotLeaderForPartition)
		join := &kmsg.JoinGroupRequest{Group: "app", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "stream"}}}
		joined, err := join.RequestWith(testContext(t), seed{kafkaClient(t, d.Bootstrap)})
		require.NoError(t, err)
		require.Equal(t, kerr.CoordinatorLoadInProgress.Code, joined.ErrorCode)
	}
	d.awaitOutput("status", "^  app: tasks.withheld: .*a scaling that the daemons lack")
	d.logged(`have lost the scaling of an application.*(app-coordinatord-x4)`)
	_, err = a.atKafka.DeleteTopics(testContext(t), fence.Witness("app", 2), fence.Witness("app", 4))
	require.NoError(t, err)
	a.awaitServed(1, "app", 1)
}
