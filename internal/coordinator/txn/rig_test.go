package txn_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/coordinatord/coordinatord/internal/coordinator"
	"github.com/coordinatord/coordinatord/internal/coordinator/txn"
	"github.com/coordinatord/coordinatord/internal/group"
	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/raftstore"
)

// rig is two coordinator loops on one log, beside a fake Kafka, in simulated time.
type rig struct {
	*testing.T
	kafka *fakeKafka
	logs  *observer.ObservedLogs
	nodes [2]*node

	mu      sync.Mutex
	cut     bool  // gates do not reach the leader
	lagging *node // applies nothing
	leader  *node
	index   uint64
	refuse  error  // of proposals
	hold    bool   // proposals wait in held
	held    func() // commits the last of them
}

// node implements coordinator.Log.
type node struct {
	rig     *rig
	loop    *coordinator.Loop
	gate    *txn.Gate
	metrics *prometheus.Registry
}

const relayTimeout = 5 * time.Second

func run(t *testing.T, test func(r *rig, k *fakeKafka)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.InfoLevel)
		r := &rig{T: t, kafka: newFakeKafka(), logs: logs}
		for i := range r.nodes {
			n := &node{rig: r, metrics: prometheus.NewRegistry()}
			n.loop = coordinator.New(coordinator.Config{
				Group: group.DefaultConfig(), Topics: oneTopic{}, Offsets: oneTopic{}, Logger: zap.New(core), Metrics: coordinator.NewMetrics(n.metrics),
				Transactions: r.kafka, TransactionVersion: func() int16 { return 2 },
			})
			n.gate = txn.NewGate(txn.GateConfig{
				Kafka: r.kafka, Clock: coordinator.SystemClock{}, Offered: func() bool { return true }, History: n.loop.TxnHistory, Settle: r.settle, Timeout: relayTimeout,
			})
			n.loop.Attach(n)
			t.Cleanup(n.loop.Close)
			r.nodes[i] = n
		}
		r.elect(0)
		test(r, r.kafka)
	})
}

func (r *rig) change(f func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

// elect makes a node the leader, and does not tell the last one.
func (r *rig) elect(i int) {
	r.change(func() { r.leader = r.nodes[i] })
	r.nodes[i].loop.Lead(uint64(i + 1))
}

func (n *node) Confirm(done func(error)) {
	var err error
	n.rig.change(func() {
		if n.rig.leader != n {
			err = raftstore.ErrNotLeader
		}
	})
	done(err)
}

// settle is the relay.
func (r *rig) settle(ctx context.Context, req kmsg.Request, broker int32) bool {
	var leader *node
	var cut bool
	if r.change(func() { leader, cut = r.leader, r.cut }); cut {
		<-ctx.Done()
		return false
	}
	to := make(reply, 1)
	leader.loop.Serve(coordinator.Call{Msg: req, Broker: broker, To: to})
	select {
	case resp := <-to:
		if end, ok := resp.(*kmsg.EndTxnResponse); ok {
			return end.ErrorCode == 0
		}
		return resp.(*kmsg.InitProducerIDResponse).ErrorCode == 0
	case <-ctx.Done():
		return false
	}
}

// endTxn ends the open transaction through the gate of the second node, and reports whether the client is told so.
func (r *rig) endTxn(e ending) bool {
	return r.nodes[1].gate.EndTxn(r.Context(), txnID, e.commit, 0, func() bool { r.kafka.finish(e); return true })
}

// repeatEndTxn is a commit that Kafka answers with success, and that changes nothing there.
func (r *rig) repeatEndTxn(at *node, broker int32) bool {
	return at.gate.EndTxn(r.Context(), txnID, true, broker, func() bool { return true })
}

func (r *rig) end(e ending) {
	r.Helper()
	require.True(r, r.endTxn(e), "EndTxn is answered")
}

func (r *rig) initProducer() bool {
	return r.nodes[1].gate.InitProducerID(r.Context(), txnID, 0, r.kafka.initProducer)
}

func (n *node) Propose(ref uint64, cmd []byte) error {
	r, commands := n.rig, [][]byte{append([]byte(nil), cmd...)}
	commit := func() {
		r.index++
		for _, to := range r.nodes {
			batch := coordinator.Batch{Index: r.index, Commands: commands}
			if to == n {
				batch.Refs = []uint64{ref}
			}
			if to != r.lagging {
				to.loop.Apply(batch)
			}
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case r.leader != n:
		return raftstore.ErrNotLeader
	case r.hold:
		r.held = commit
	case r.refuse == nil:
		commit()
	}
	return r.refuse
}

var input = coordinator.Topic{Name: "in", ID: image.TopicID{1}, Partitions: 1}

type oneTopic struct{}

func (oneTopic) ByName(name string) (coordinator.Topic, bool) { return input, name == input.Name }

func (oneTopic) ByID(id image.TopicID) (coordinator.Topic, bool) { return input, id == input.ID }

func (oneTopic) Fresh(string, time.Duration) bool { return true }

func (oneTopic) Refresh(context.Context, []string, []image.TopicID) error { return nil }

func (oneTopic) Gone(context.Context, image.TopicID) (bool, error) { return false, nil }

func (oneTopic) Patience(base time.Duration) time.Duration { return base }

func (oneTopic) KnownEnd(string, image.TopicID, int32) int64 { return image.EndUnknown }

func (oneTopic) List(context.Context, []event.Ask) []event.ListedOffset { return nil }

type reply chan kmsg.Response

func (r reply) Reply(resp kmsg.Response) { r <- resp }

func (r reply) code() int16 {
	return (<-r).(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode
}

func (n *node) send(req kmsg.Request) reply {
	to := make(reply, 1)
	n.loop.Serve(coordinator.Call{Msg: req, Broker: -1, To: to})
	return to
}

func commitOf(version, epoch int16, offset int64) *kmsg.TxnOffsetCommitRequest {
	return &kmsg.TxnOffsetCommitRequest{
		Version: version, TransactionalID: txnID, ProducerID: producerID, ProducerEpoch: epoch, Group: "g", Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{
			Topic: input.Name, TopicID: input.ID, Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}},
		}},
	}
}

func (r *rig) answers(code int16, req *kmsg.TxnOffsetCommitRequest) {
	r.Helper()
	require.Equal(r, code, r.leader.send(req).code(), "version %d", req.Version)
}

// stage opens a transaction of epoch 0 and commits an offset in it.
func (r *rig) stage(offset int64) {
	r.Helper()
	r.kafka.begin()
	r.answers(0, commitOf(4, 0, offset))
}

// stageUnder stages an offset by a record that this release would not write.
func (r *rig) stageUnder(name image.Txn, offset int64) {
	r.Helper()
	require.NoError(r, r.leader.Propose(0, image.AppendRecord(nil, &image.TxnStage{Txn: name, Commit: image.RangeCommit{
		Group: "g", Precondition: image.Precondition{Generation: -1, Simple: true}, MaxSteps: 1, Topics: []image.RangeTopic{{
			Name: input.Name, ID: input.ID,
			Partitions: []image.RangePartition{{Form: image.CommitPlain, Position: keyrange.Position{Offset: offset}, Verbatim: true}},
		}},
	}})))
}

// What an OffsetFetch with require_stable may give instead of an offset.
const (
	none     = -1
	unstable = -88
)

// shows checks the stable offset once all goroutines are idle. No time passes, so the watch plays no part.
func (r *rig) shows(want int64) {
	r.Helper()
	synctest.Wait()
	r.showsAtOnce(want)
}

func (r *rig) showsAtOnce(want int64) {
	r.Helper()
	resp := <-r.leader.send(&kmsg.OffsetFetchRequest{
		Version: 7, Group: "g", RequireStable: true, Topics: []kmsg.OffsetFetchRequestTopic{{Topic: input.Name, Partitions: []int32{0}}},
	})
	got := resp.(*kmsg.OffsetFetchResponse).Topics[0].Partitions[0]
	if got.ErrorCode != 0 {
		got.Offset = -int64(got.ErrorCode)
	}
	require.Equal(r, want, got.Offset)
}

// pass lets simulated time pass.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// metric returns the leader's series that has these label values; -1 if there is none.
func (r *rig) metric(name string, labels ...string) float64 {
	r.leader.loop.RefreshMetrics(r.Context())
	families, err := r.leader.metrics.Gather()
	require.NoError(r, err)
	for _, f := range families {
		for _, m := range f.GetMetric() {
			var values []string
			for _, l := range m.GetLabel() {
				values = append(values, l.GetValue())
			}
			if f.GetName() == "coordinatord_"+name && slices.Equal(values, labels) {
				return m.GetGauge().GetValue() + m.GetCounter().GetValue()
			}
		}
	}
	return -1
}

func (r *rig) dropped() int { return int(r.metric("transaction_verdicts_total", "unknown")) }

func (r *rig) warnings() (text string) {
	for _, line := range r.logs.FilterLevelExact(zap.WarnLevel).All() {
		text += fmt.Sprintln(line.Message, line.ContextMap())
	}
	return text
}
