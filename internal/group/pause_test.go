package group_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/cluster/version"
	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/test/grouptest"
)

// pauseWorld has the group g, and the topic t of one partition.
type pauseWorld struct {
	*grouptest.World
	replies map[event.ReqID]event.Result
}

var pauseTopic = image.TopicID{15: 1}

func newPauseWorld(t *testing.T) *pauseWorld {
	t.Helper()
	w := &pauseWorld{grouptest.NewWorld(t, group.DefaultConfig()), map[event.ReqID]event.Result{}}
	w.OnReply = func(r event.Reply) { w.replies[r.Req] = r.Result }
	w.Apply(&image.TopicUpsert{Name: "t", ID: pauseTopic, Partitions: 1})
	w.TakeEffects(w.Leader.Lead(w.Now))
	return w
}

func (w *pauseWorld) change(op event.PauseOp, token uint64) event.ChangePauseResult {
	req := w.Request("pause")
	w.Step(event.ChangePause{Req: req, Op: op, Group: "g", Token: token, For: 10 * time.Second})
	return w.replies[req].(event.ChangePauseResult)
}

func (w *pauseWorld) pause() *event.Pause { return w.change(event.ReadPause, 0).Pause }

func commitOf(member string, generation int32, offset int64) event.Commit {
	return event.Commit{Version: 9, Group: "g", MemberID: member, Generation: generation, Retention: -1, Topics: []image.OffsetTopic{
		{Name: "t", ID: pauseTopic, Partitions: []image.OffsetPartition{{Offset: offset}}},
	}}
}

func (w *pauseWorld) commit(member string, generation int32, offset int64) image.Code {
	c := commitOf(member, generation, offset)
	c.Req = w.Request("commit")
	w.Step(&c)
	return w.replies[c.Req].(*event.CommitResult).Code
}

func (w *pauseWorld) reset(offset int64) image.Code { return w.commit("", -1, offset) }

var pauseTxn = image.Txn{TransactionalID: "tx", ProducerID: 1}

func (w *pauseWorld) stage(member string, generation int32, offset int64) image.Code {
	c := event.TxnCommit{Commit: commitOf(member, generation, offset), Txn: pauseTxn}
	c.Req, c.Version = w.Request("txn"), 4
	w.Step(&c)
	return w.replies[c.Req].(*event.CommitResult).Code
}

func (w *pauseWorld) offset() int64 {
	at, _ := w.Leader.Image().Group("g").Committed("t", pauseTopic, 0)
	return at.Offset
}

// classicMember is the only member of a classic group.
type classicMember struct {
	w                      *pauseWorld
	protocolType, assignor string
	userData               string // of the assignment that it makes
	event.JoinResult
}

var wholeTopic = []consumerproto.PartitionSet{{Topic: "t", Partitions: []int32{0}}}

// rebalance joins and syncs, and returns the number of its topics.
func (m *classicMember) rebalance(owned []consumerproto.PartitionSet) int {
	w := m.w
	w.T.Helper()
	if m.join(owned); m.Code != image.None {
		w.T.Fatalf("the join gets %s", m.Code)
	}
	s := event.Sync{Req: w.Request("sync"), Group: "g", MemberID: m.MemberID, Generation: m.Generation}
	if m.Leader == m.MemberID {
		assignment := consumerproto.EncodeAssignment(wholeTopic)
		assignment = append(append(assignment[:len(assignment)-4], 0, 0, 0, byte(len(m.userData))), m.userData...)
		s.Assignments = []image.Assignment{{MemberID: m.MemberID, Bytes: assignment}}
	}
	w.Step(s)
	result := w.replies[s.Req].(event.SyncResult)
	require.Equal(w.T, image.None, result.Code)
	assigned, ok := consumerproto.ReadAssignment(result.Assignment)
	require.True(w.T, ok && len(result.Assignment) > 0, "Java fails on an assignment without bytes")
	return len(assigned)
}

func (m *classicMember) join(owned []consumerproto.PartitionSet) {
	list := consumerproto.EncodeAssignment(owned)
	j := event.Join{
		Req: m.w.Request("join"), Version: 3, Group: "g", MemberID: m.MemberID, FreshID: "m", ProtocolType: m.protocolType,
		SessionTimeout: time.Minute, RebalanceTimeout: time.Minute,
		Protocols: []image.Protocol{{Name: m.assignor, Metadata: append(grouptest.Subscription(1, "t"), list[2:len(list)-4]...)}},
	}
	m.w.Step(j)
	if m.w.replies[j.Req] == nil {
		m.w.Advance(m.w.Config.InitialRebalanceDelay)
	}
	m.JoinResult = m.w.replies[j.Req].(event.JoinResult)
}

func (m *classicMember) heartbeat() image.Code {
	req := m.w.Request("heartbeat")
	m.w.Step(event.Heartbeat{Req: req, Group: "g", MemberID: m.MemberID, Generation: m.Generation})
	return m.w.replies[req].(event.HeartbeatResult).Code
}

func (m *classicMember) leave() {
	m.w.Step(event.Leave{Req: m.w.Request("leave"), Group: "g", Members: []event.LeaveMember{{MemberID: m.MemberID}}})
	m.MemberID = ""
}

func runningClassic(t *testing.T, assignor string) (*pauseWorld, *classicMember) {
	t.Helper()
	w := newPauseWorld(t)
	m := &classicMember{w: w, protocolType: consumerproto.Type, assignor: assignor}
	require.Equal(t, 1, m.rebalance(nil))
	return w, m
}

func TestAResetWaitsForTheLastCommitOfACooperativeMember(t *testing.T) {
	w, m := runningClassic(t, "cooperative-sticky")
	w.change(event.BeginPause, 0)
	require.Equal(t, image.UnknownMemberID, w.reset(10))
	require.Equal(t, image.RebalanceInProgress, m.heartbeat())
	require.Zero(t, m.rebalance(wholeTopic))
	require.Equal(t, image.UnknownMemberID, w.reset(10), "it is still revoking")
	require.Equal(t, image.None, w.commit(m.MemberID, m.Generation, 90))
	require.Equal(t, image.None, w.stage(m.MemberID, m.Generation, 95))
	require.Zero(t, m.rebalance(nil))
	require.Contains(t, w.pause().WaitsFor, "transaction")
	require.Equal(t, image.UnknownMemberID, w.reset(10))
	w.Apply(&image.TxnEnd{Decisions: []image.Decision{{Txn: pauseTxn, Verdict: image.TxnCommitted}}})
	require.EqualValues(t, 95, w.offset())
	require.Equal(t, image.None, w.reset(10))
	require.EqualValues(t, 10, w.offset())
}

func TestNoLateCommitUndoesAReset(t *testing.T) {
	w, m := runningClassic(t, "range")
	w.change(event.BeginPause, 0)
	require.Zero(t, m.rebalance(nil))
	require.Equal(t, image.None, w.commit(m.MemberID, m.Generation, 90))
	require.EqualValues(t, 90, w.offset(), "without a reset, a late commit saves a repeat")
	require.Equal(t, image.None, w.reset(10))
	require.Equal(t, image.IllegalGeneration, w.stage("", -1, 90), "a transaction that names no member")
	for _, step := range []func(){func() {}, func() { w.change(event.EndPause, 0) }, func() { w.Failover(true) }} {
		step()
		require.Equal(t, image.None, w.commit(m.MemberID, m.Generation, 90), "an error would end the application")
		require.Equal(t, image.IllegalGeneration, w.stage(m.MemberID, m.Generation, 90))
		require.EqualValues(t, 10, w.offset())
	}
	require.Equal(t, image.RebalanceInProgress, m.heartbeat())
	require.Equal(t, 1, m.rebalance(nil))
	require.Equal(t, image.None, w.commit(m.MemberID, m.Generation, 11))
	require.EqualValues(t, 11, w.offset())
}

func TestPauseOfAConsumerGroup(t *testing.T) {
	w := newPauseWorld(t)
	m := grouptest.Consumer{World: w.World, Replies: w.replies, ID: "m"}
	hears := func(want string, fields ...grouptest.Field) {
		t.Helper()
		w.Advance(2 * time.Second)
		require.Regexp(t, `^e=\d+`+want+`$`, m.Hear(m.Send(fields...)))
	}
	hears(` t\[0\]`, grouptest.Full())
	w.change(event.BeginPause, 0)
	w.Failover(true)
	hears(" none", grouptest.Full(0))
	require.Equal(t, image.UnknownMemberID, w.reset(10))
	require.Equal(t, image.None, w.commit("m", m.Epoch, 90))
	hears(" none", grouptest.Full())
	require.Equal(t, image.None, w.reset(10))
	w.change(event.EndPause, 0)
	w.Failover(true)
	require.Equal(t, image.None, w.commit("m", m.Epoch, 90))
	require.EqualValues(t, 10, w.offset())
	paused := m.Epoch
	hears(` t\[0\]`, grouptest.Full())
	require.Equal(t, image.StaleMemberEpoch, w.commit("m", paused, 90))
	require.Equal(t, image.None, w.commit("m", m.Epoch, 11))
	require.EqualValues(t, 11, w.offset())
}

func TestAPauseOutlastsItsMembersAndTheRetention(t *testing.T) {
	w, m := runningClassic(t, "range")
	w.commit(m.MemberID, m.Generation, 90)
	w.change(event.BeginPause, 0)
	m.leave()
	w.Advance(w.Config.OffsetsRetention + time.Hour)
	stored := grouptest.Copy{}
	grouptest.Materialise(w.Leader, stored)
	require.Equal(t, w.Leader.Hash(), grouptest.Rebuilt(stored, w.Config).Hash())
	require.EqualValues(t, 90, w.offset())

	unknown := classicMember{w: w, protocolType: consumerproto.Type, assignor: "own"}
	unknown.join(nil)
	require.Equal(t, image.CoordinatorLoadInProgress, unknown.Code, "its assignor may need data")
	require.Zero(t, m.rebalance(nil))
	require.Equal(t, image.None, m.heartbeat())
}

func TestThePauseOfACommandEndsByItself(t *testing.T) {
	w, _ := runningClassic(t, "range")
	w.change(event.BeginPause, 7)
	require.Contains(t, w.change(event.BeginPause, 8).Message, "another command")
	require.NotNil(t, w.change(event.EndPause, 8).Pause)
	w.Advance(8 * time.Second)
	w.change(event.RenewPause, 7)
	w.Advance(8 * time.Second)
	require.NotNil(t, w.pause())
	w.Failover(true)
	w.Advance(3 * time.Second)
	require.Nil(t, w.pause())
	require.Contains(t, w.change(event.RenewPause, 7).Message, "has ended")

	w.change(event.BeginPause, 7)
	w.change(event.BeginPause, 0)
	for _, op := range []event.PauseOp{event.BeginPause, event.RenewPause, event.EndPause} {
		require.Empty(t, w.change(op, 7).Message)
		w.Advance(11 * time.Second)
		require.NotNil(t, w.pause(), "an operator's pause stays")
	}
}

func TestWhichGroupsCanBePaused(t *testing.T) {
	for refusal, m := range map[string]classicMember{
		"^$":                {protocolType: consumerproto.Type, assignor: "own"},
		"data of its own":   {protocolType: consumerproto.Type, assignor: "own", userData: "x"},
		"are no consumers":  {protocolType: "connect", assignor: "sessioned"},
		"remove upgrade.fr": {protocolType: consumerproto.Type, assignor: consumerproto.StreamsAssignor},
	} {
		m.w = newPauseWorld(t)
		m.rebalance(nil)
		result := m.w.change(event.BeginPause, 0)
		require.Regexp(t, refusal, result.Message)
		require.Equal(t, result.Message != "", m.rebalance(nil) == 1, refusal)
	}
	w := newPauseWorld(t)
	require.Contains(t, w.change(event.BeginPause, 0).Message, "no such group")
	w.reset(1)
	require.Contains(t, w.change(event.BeginPause, 0).Message, "assign partitions themselves")

	w, _ = runningClassic(t, "range")
	w.Leader.Configure(func(c *group.Config) { c.ClusterVersion = func() version.Version { return version.V1 } })
	require.Contains(t, w.change(event.BeginPause, 0).Message, "finish the upgrade")
}

// replayWorld has a classic member that has got the three partitions of t back, after a reset of them all.
type replayWorld struct {
	*pauseWorld
	*classicMember
	stored grouptest.Copy
}

func newReplayWorld(t *testing.T, from, to int64) replayWorld {
	t.Helper()
	w := replayWorld{stored: grouptest.Copy{}}
	w.pauseWorld, w.classicMember = runningClassic(t, "range")
	w.Apply(&image.TopicUpsert{Name: "t", ID: pauseTopic, Partitions: 3})
	w.commits(from, from, from)
	w.change(event.BeginPause, 0)
	w.rebalance(nil)
	w.commitEach("", -1, to, to, to)
	w.change(event.EndPause, 0)
	require.Equal(t, image.RebalanceInProgress, w.heartbeat())
	w.rebalance(nil)
	return w
}

// omitted stands for a partition that a commit does not name.
const omitted = -2

// commitEach commits an offset for each partition, and returns those that the group then has.
func (w replayWorld) commitEach(member string, generation int32, offsets ...int64) []int64 {
	c := commitOf(member, generation, 0)
	c.Req, c.Topics[0].Partitions = w.Request("commit"), nil
	for i, offset := range offsets {
		if offset != omitted {
			c.Topics[0].Partitions = append(c.Topics[0].Partitions, image.OffsetPartition{Partition: int32(i), Offset: offset})
		}
	}
	w.Step(&c)
	require.Equal(w.T, image.None, w.replies[c.Req].(*event.CommitResult).Code)
	grouptest.Materialise(w.World.Leader, w.stored)
	require.Equal(w.T, w.World.Leader.Hash(), grouptest.Rebuilt(w.stored, w.Config).Hash())
	return w.offsets()
}

func (w replayWorld) commits(offsets ...int64) []int64 {
	return w.commitEach(w.MemberID, w.Generation, offsets...)
}

func (w replayWorld) offsets() (all []int64) {
	for partition := range int32(3) {
		at, _ := w.World.Leader.Image().Group("g").Committed("t", pauseTopic, partition)
		all = append(all, at.Offset)
	}
	return all
}

func (w replayWorld) idle(d time.Duration) []int64 {
	for end := w.Now.Add(d); w.Now.Before(end); w.Advance(5 * time.Second) {
		require.Equal(w.T, image.None, w.heartbeat())
	}
	return w.offsets()
}

func TestABatchFromBeforeAResetSkipsNoReplay(t *testing.T) {
	w := newReplayWorld(t, 400, 0)
	require.Equal(t, []int64{0, 0, 0}, w.commits(800, 800, 800))
	w.Failover(true)
	require.Equal(t, []int64{0, 0, 0}, w.idle(30*time.Second))
	require.Equal(t, []int64{300, 0, 0}, w.commits(300))
	require.Equal(t, []int64{300, 900, 0}, w.commits(omitted, 900), "a second commit is the member's position")
	require.Equal(t, []int64{300, 900, 800}, w.idle(45*time.Second), "no batch takes so long, so the replay had ended there")
	require.Equal(t, []int64{800, 900, 800}, w.commits(800))
}

func TestABatchFromBeforeAResetBringsNoSkippedRecordsBack(t *testing.T) {
	w := newReplayWorld(t, 400, 2000)
	require.Equal(t, []int64{2000, 2000, 2000}, w.commits(800, 400))
	require.Equal(t, []int64{2000, 2001, 7}, w.commits(801, 2001, 7))
	require.Equal(t, []int64{2000, 800, 7}, w.commits(omitted, 800), "the member's own rewind")
}

func TestAMapOfOffsetsFromBeforeAResetSkipsNoReplay(t *testing.T) {
	w := newReplayWorld(t, 600, 0)
	for offset := int64(100); offset < 600; offset += 100 {
		require.Equal(t, []int64{offset, 0, 0}, w.commits(offset, 600, 600))
		require.Equal(t, []int64{offset, 0, 0}, w.idle(30*time.Second))
	}
	w.commits(600, 600, 600) // as at the end of the whole replay
	require.Equal(t, []int64{600, 100, 0}, w.commits(600, 100, 600))
	require.Equal(t, []int64{600, 600, 100}, w.commits(600, 600, 100))
	require.Equal(t, []int64{600, 600, 600}, w.commits(600, 600, 600))
}

func TestTheCommitsOfAQuickReplayCount(t *testing.T) {
	require.Equal(t, []int64{600, 600, 600}, newReplayWorld(t, 600, 0).commits(600, 600, 600))

	w := newReplayWorld(t, 600, 0)
	w.commits(100, 600)
	require.Equal(t, []int64{200, 600, 0}, w.commits(200), "a map would have named it again")
	w.idle(time.Minute)
	require.Equal(t, []int64{200, 600, 900}, w.commits(omitted, omitted, 900), "too late for a batch from before the reset")
}

func TestAHeldCommitEndsWithItsMember(t *testing.T) {
	w := newReplayWorld(t, 400, 0)
	w.commits(800)
	w.leave()
	w.Advance(2 * time.Minute)
	require.Equal(t, []int64{0, 0, 0}, w.offsets())
	w.rebalance(nil)
	require.Equal(t, []int64{100, 400, 800}, w.commits(100, 400, 800))
}
