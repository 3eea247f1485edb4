package e2e

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/streamsproto"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
	"github.com/coordinatord/coordinatord/internal/streams/mover"
	"github.com/coordinatord/coordinatord/internal/streams/tasks"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
	"github.com/coordinatord/coordinatord/test/lab"
)

const noInitialDelay = "--group.streams.initial.rebalance.delay.ms=0"

// streamThread is a member of the streams group g, request by request, in a process of its own. It runs whatever it is assigned at once.
type streamThread struct {
	t       *testing.T
	client  *kgo.Client
	id      string
	source  string // of its topology, which has one store
	epoch   int32
	owned   kmsg.StreamsAssignment
	roles   tasks.Roles
	status  map[int8]string
	offsets [2][]kmsg.TaskOffset // restored, and at the end
}

func newStreamThread(t *testing.T, bootstrap, id, source string) *streamThread {
	none := []kmsg.TaskIDs{}
	return &streamThread{
		t: t, client: kafkaClient(t, bootstrap), id: id, source: source, offsets: [2][]kmsg.TaskOffset{{}, {}},
		owned: kmsg.StreamsAssignment{ActiveTasks: none, StandbyTasks: none, WarmupTasks: none},
	}
}

func (m *streamThread) beat(t require.TestingT) {
	req := kmsg.StreamsGroupHeartbeatRequest{
		Group: "g", MemberID: m.id, MemberEpoch: m.epoch, RebalanceTimeoutMillis: -1, TaskOffsets: m.offsets[0], TaskEndOffsets: m.offsets[1],
		ActiveTasks: m.owned.ActiveTasks, StandbyTasks: m.owned.StandbyTasks, WarmupTasks: m.owned.WarmupTasks,
	}
	if m.epoch == 0 {
		req.RebalanceTimeoutMillis, req.ProcessID = 600_000, new("process-"+m.id)
		req.Topology = streamsproto.Request(&topology.Topology{Subtopologies: []topology.Subtopology{{
			ID: "0", Sources: []string{m.source},
			Changelogs: []topology.InternalTopic{{Name: "g-counts-changelog", Configs: []topology.Config{{Key: "cleanup.policy", Value: "compact"}}}},
		}}})
	}
	resp, err := req.RequestWith(testContext(m.t), seed{m.client})
	require.NoError(t, err)
	if err := kerr.ErrorForCode(resp.ErrorCode); kerr.IsRetriable(err) {
		require.NoError(t, err)
	}
	require.Zero(m.t, resp.ErrorCode, "%v", resp.ErrorMessage)
	if resp.TopologyDescriptionRequired {
		update := kmsg.StreamsGroupTopologyDescriptionUpdateRequest{Group: "g", MemberID: m.id}
		update.TopologyDescription.Subtopologies = []kmsg.TopologyDescriptionSubtopology{{SubtopologyID: "0", Nodes: []kmsg.TopologyDescriptionNode{
			{Name: "KSTREAM-SOURCE-0000000000", NodeType: 1, SourceTopics: []string{m.source}, Successors: []string{"KSTREAM-AGGREGATE-0000000001"}},
			{Name: "KSTREAM-AGGREGATE-0000000001", NodeType: 2, Stores: []string{"counts"}},
		}}}
		_, err := update.RequestWith(testContext(m.t), seed{m.client})
		require.NoError(t, err)
	}
	require.Zero(m.t, resp.UnknownTags.Len(), "notes stay among the daemons")
	m.epoch, m.status = resp.MemberEpoch, map[int8]string{}
	for _, s := range resp.Status {
		m.status[s.StatusCode] = s.StatusDetail
	}
	if resp.ActiveTasks == nil {
		return
	}
	m.owned = kmsg.StreamsAssignment{ActiveTasks: resp.ActiveTasks, StandbyTasks: resp.StandbyTasks, WarmupTasks: resp.WarmupTasks}
	for role, list := range [][]kmsg.TaskIDs{resp.ActiveTasks, resp.StandbyTasks, resp.WarmupTasks} {
		var ids []tasks.ID
		for _, entry := range list {
			for _, p := range entry.Partitions {
				ids = append(ids, tasks.ID{Subtopology: entry.SubtopologyID, Partition: p})
			}
		}
		m.roles[role] = tasks.NewSet(ids...)
	}
}

// await sends heartbeats, also for the others, until the member has so many active, standby and warm-up tasks.
func (m *streamThread) await(active, standby, warmup int, others ...*streamThread) {
	m.t.Helper()
	lab.Await(m.t, func(a *lab.Attempt) {
		for _, other := range others {
			other.beat(a)
		}
		m.beat(a)
		require.Equal(a, []int{active, standby, warmup}, []int{len(m.roles[tasks.Active]), len(m.roles[tasks.Standby]), len(m.roles[tasks.Warmup])}, m.status)
	})
}

func (m *streamThread) awaitStatus(code topology.Status, detail string) {
	m.t.Helper()
	lab.Await(m.t, func(a *lab.Attempt) {
		m.beat(a)
		require.Contains(a, m.status[int8(code)], detail)
	})
}

// report sets the offsets of all tasks of the one sub-topology.
func (m *streamThread) report(n int32, restored, end int64) {
	m.offsets = [2][]kmsg.TaskOffset{}
	for p := range n {
		for i, sum := range []int64{restored, end} {
			m.offsets[i] = append(m.offsets[i], kmsg.TaskOffset{SubtopologyID: "0", Partition: p, Offset: sum})
		}
	}
}

func (m *streamThread) leave() {
	m.t.Helper()
	lab.Await(m.t, func(a *lab.Attempt) {
		m.epoch = -1
		m.beat(a)
	})
}

func TestStreamsProtocolInACluster(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, 1, noInitialDelay, "--group.streams.num.warmup.replicas=0")
	c.start(1, 2, 3)
	leader := c.leader(1, 2, 3)
	first, second := c.node(others(leader)[0]), c.node(others(leader)[1])
	a := newStreamThread(t, first.Bootstrap, "a", "t")
	a.awaitStatus(topology.MissingSourceTopics, "Source topics t are missing.")
	require.NoError(t, c.kafka.CreateTopic("t", 4, nil))
	a.await(4, 0, 0)
	admin := adminClient(t, first.Bootstrap)
	details, err := admin.ListTopics(testContext(t), "g-counts-changelog")
	require.NoError(t, err)
	require.Len(t, details["g-counts-changelog"].Partitions, 4)

	b := newStreamThread(t, second.Bootstrap, "b", "t")
	b.await(2, 0, 0, a)
	a.await(2, 0, 0, b)
	before := a.roles
	c.node(leader).Kill()
	a.await(2, 0, 0, b)
	require.Equal(t, before, a.roles)
	require.Empty(t, a.status)

	_, err = admin.DeleteTopic(testContext(t), "g-counts-changelog")
	require.NoError(t, err)
	lab.Await(t, func(at *lab.Attempt) {
		a.beat(at)
		b.beat(at)
		resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("g-counts-changelog")}}}).RequestWith(testContext(t), a.client)
		require.NoError(at, err)
		require.Len(at, resp.Topics[0].Partitions, 4, "created again")
	})
	a.await(2, 0, 0, b)
}

// A status about topics stops the application, so only Kafka's word may cause one.
func TestNoStatusWhileKafkaIsAway(t *testing.T) {
	t.Parallel()
	port := freePort(t)
	kafka := runKafka(t, port, "one")
	d := start(t, serveBeside(t, kafka.ListenAddrs()[0], noInitialDelay, "--adopt-offsets=false")...) // or a new group waits for Kafka
	kafka.Close()
	a := newStreamThread(t, d.Bootstrap, "a", "t")
	for range 3 {
		a.await(0, 0, 0)
		require.Empty(t, a.status)
	}
	runKafka(t, port, "one")
	a.awaitStatus(topology.MissingSourceTopics, "Source topics t are missing.")
}

func TestStreamsProtocolForOperators(t *testing.T) {
	t.Parallel()
	kafka := sideAt(t, runKafka(t, freePort(t), "one").ListenAddrs()[0]).fill()
	kafka.commit("g", "t", 5)
	d := start(t, serveBeside(t, kafka.addr, "--adopt-offsets", noInitialDelay, "--group.streams.acceptable.recovery.lag=3")...)
	daemon := sideAt(t, d.Bootstrap)
	run := func(code int, args ...string) string {
		t.Helper()
		r := runCommand(t, nil, append(args, "--daemon", d.Bootstrap)...)
		require.Equal(t, code, r.code, r.stderr)
		return r.stdout + r.stderr
	}
	a := newStreamThread(t, d.Bootstrap, "a", "t")
	a.await(1, 0, 0)
	require.EqualValues(t, 5, daemon.offset("g"), "adopted")
	produce(t, d.Bootstrap, "g-counts-changelog", 0, 5)

	require.Regexp(t, `g +Stable +streams +streams +tasks`, run(exitOK, "groups", "list"))
	require.Regexp(t, `(?s)Stable, 1 member.*epoch \d, assignor sticky, lag of 15 .* process-a +\d +0_0 .*0 +1 +t +g-counts-changelog.*t +0 +5 +20 .* a +15 +\S+s\n`, run(exitOK, "groups", "describe", "g", "--verbose"))
	var key httpapi.Key
	_, body := d.get("/v1/groups/g/key?topic=t&key=k")
	require.NoError(t, json.Unmarshal([]byte(body), &key))
	require.Equal(t, "a", key.Range.MemberID)
	classic, err := daemon.DescribeGroups(testContext(t), "g")
	require.NoError(t, err)
	require.Equal(t, "Group g is not a classic group.", classic["g"].ErrMessage)

	daemon.createView("t.x4", "4")
	move := []string{"views", "move", "--group", "g", "--to", "t.x4", "--streams", "--output", "json"}
	require.Contains(t, run(exitFailed, "groups", "reset-offsets", "g", "--all-topics", "--to-earliest", "--execute"), "has 1 member (Stable)")
	require.Contains(t, run(exitFailed, move...), "has 1 member (Stable)")
	require.Contains(t, run(exitFailed, "groups", "export", "--to", kafka.addr, "--group", "g"), "has members on the daemon")
	a.leave()
	require.Regexp(t, `g +t +0 `, run(exitOK, "groups", "export", "--to", kafka.addr, "--all-groups"))

	onView := newStreamThread(t, d.Bootstrap, "b", "t.x4")
	onView.awaitStatus(topology.IncorrectlyPartitioned, "views move --streams")
	require.Contains(t, run(exitOK, "groups", "describe", "g"), "INCORRECTLY_PARTITIONED_TOPICS: Existing topic g-counts-changelog has")
	require.Len(t, getJSON[httpapi.Groups](d, "/v1/groups?state=NotReady").Groups, 1)
	onView.leave()
	var report relocationReport
	require.NoError(t, json.Unmarshal([]byte(run(exitOK, append(move, "--store", "counts=key-value")...)), &report))
	require.True(t, report.ByTopology)
	require.Equal(t, []applicationTopic{{"g-counts-changelog", "g.t.x4-counts-changelog", 4, 5, mover.KeyValue, nil}}, report.Topics)
}

func TestWarmUpsAreDescribed(t *testing.T) {
	t.Parallel()
	d := startDev(t, "--topics", "t:1", noInitialDelay, "--group.streams.acceptable.recovery.lag=3")
	run := func(code int, args ...string) string {
		t.Helper()
		r := runCommand(t, nil, append(args, "--daemon", d.Bootstrap)...)
		require.Equal(t, code, r.code, r.stderr)
		return r.stdout + r.stderr
	}
	sideAt(t, d.Bootstrap).createView("t.x2", "2")
	a, b := newStreamThread(t, d.Bootstrap, "a", "t.x2"), newStreamThread(t, d.Bootstrap, "b", "t.x2")
	a.await(2, 0, 0)
	produce(t, d.Bootstrap, "g-counts-changelog", 0, 100)
	b.report(2, 10, 50)
	b.await(0, 0, 1, a)
	warm := b.roles[tasks.Warmup][0]
	g := d.group("g")
	require.Equal(t, []httpapi.TopicPartition{{Topic: "t.x2", Partitions: []int32{0, 1}}}, g.Members[0].Assignment)
	require.Equal(t, []httpapi.Task{{
		Task: warm.String(), Subtopology: "0", Partition: warm.Partition, Role: httpapi.RoleWarmup, State: httpapi.TaskAssigned,
		Offset: new(int64(10)), EndOffset: new(int64(50)), Lag: new(int64(40)),
	}}, g.Members[1].Streams.Tasks)
	require.Regexp(t, `(?s)process-a +\d +0_0-1 .*\n`+warm.String()+` +b +a +10 +50 +40 +3\n`, run(exitOK, "groups", "describe", "g"))

	b.report(2, 48, 50)
	b.await(1, 0, 0, a)

	_, err := kadm.NewClient(a.client).UpdatePartitions(testContext(t), 2, "t")
	require.NoError(t, err)
	a.awaitStatus(topology.IncorrectlyPartitioned, "has grown")
	require.Contains(t, run(exitFailed, "views", "update", "t.x2", "--renumber"), "group g")
}
