package worker

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/keyrange"
	"github.com/coordinatord/coordinatord/wire/krframe"
)

// script is a coordinator that does what a test says, in front of in-process brokers: the member under test speaks to it
// over real sockets. It keeps one group of one member.
type script struct {
	t       *testing.T
	cluster *kfake.Cluster

	mu         sync.Mutex
	assign     krframe.Assignment
	rebalance  bool // the next heartbeat says so
	unknown    bool // the member is not known
	silent     bool // heartbeats are not answered
	canFilter  bool // ApiVersions lists filtered fetch
	generation int32
	joins      []*krframe.Subscription
	commits    []seenCommit
	left       int
	refuseJoin *kerr.Error
	refuse     func(keyrange.CommitRange) int16
	changed    chan struct{}
}

type seenCommit struct {
	topic     string
	partition int32
	offset    int64
	frame     *krframe.Commit
}

func newScript(t *testing.T, partitions int32, topics ...string) *script {
	t.Helper()
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(partitions, topics...))
	require.NoError(t, err)
	t.Cleanup(cluster.Close)
	s := &script{t: t, cluster: cluster, changed: make(chan struct{}, 1)}

	cl, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...))
	require.NoError(t, err)
	defer cl.Close()
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(context.Background(), cl)
	require.NoError(t, err)
	versions.SupportedFeatures = append(versions.SupportedFeatures, kmsg.ApiVersionsResponseSupportedFeature{
		Name: krframe.Feature, MinVersion: 1, MaxVersion: 1,
	})
	handle := func(key kmsg.Key, f func(kmsg.Request) (kmsg.Response, bool)) {
		cluster.ControlKey(int16(key), func(req kmsg.Request) (kmsg.Response, error, bool) {
			cluster.KeepControl()
			s.mu.Lock()
			defer s.mu.Unlock()
			resp, ok := f(req)
			select {
			case s.changed <- struct{}{}:
			default:
			}
			return resp, nil, ok
		})
	}
	handle(kmsg.ApiVersions, func(req kmsg.Request) (kmsg.Response, bool) {
		resp := *versions
		resp.Version = req.GetVersion()
		if s.canFilter {
			resp.SupportedFeatures = append(slices.Clone(resp.SupportedFeatures), kmsg.ApiVersionsResponseSupportedFeature{
				Name: krframe.FeatureFilter, MinVersion: 1, MaxVersion: 1,
			})
		}
		return &resp, true
	})
	handle(kmsg.JoinGroup, s.join)
	handle(kmsg.SyncGroup, s.sync)
	handle(kmsg.Heartbeat, s.heartbeat)
	handle(kmsg.OffsetCommit, s.commit)
	handle(kmsg.LeaveGroup, func(req kmsg.Request) (kmsg.Response, bool) {
		s.left++
		return req.ResponseKind(), true
	})
	return s
}

func (s *script) join(r kmsg.Request) (kmsg.Response, bool) {
	req := r.(*kmsg.JoinGroupRequest)
	resp := req.ResponseKind().(*kmsg.JoinGroupResponse)
	if req.MemberID == "" && req.InstanceID == nil {
		resp.ErrorCode, resp.MemberID = kerr.MemberIDRequired.Code, fmt.Sprintf("member-%d", len(s.joins))
		return resp, true
	}
	if s.refuseJoin != nil {
		resp.ErrorCode = s.refuseJoin.Code
		return resp, true
	}
	if s.unknown {
		s.unknown = false
		resp.ErrorCode = kerr.UnknownMemberID.Code
		return resp, true
	}
	var m kmsg.ConsumerMemberMetadata
	if m.ReadFrom(req.Protocols[0].Metadata) != nil || len(req.Protocols) != 1 || req.Protocols[0].Name != krframe.ProtocolName {
		resp.ErrorCode = kerr.InconsistentGroupProtocol.Code
		return resp, true
	}
	f, err := krframe.ParseSubscription(m.UserData)
	if err != nil {
		s.t.Errorf("the frame of the subscription: %v", err)
		resp.ErrorCode = kerr.InconsistentGroupProtocol.Code
		return resp, true
	}
	s.joins = append(s.joins, f)
	s.generation++
	name, kind := krframe.ProtocolName, protocolType
	resp.Generation, resp.MemberID, resp.Protocol, resp.ProtocolType, resp.LeaderID = s.generation, req.MemberID, &name, &kind, "(coordinator)"
	if resp.MemberID == "" {
		resp.MemberID = "static"
	}
	return resp, true
}

func (s *script) sync(r kmsg.Request) (kmsg.Response, bool) {
	resp := r.ResponseKind().(*kmsg.SyncGroupResponse)
	name, kind := krframe.ProtocolName, protocolType
	resp.Protocol, resp.ProtocolType = &name, &kind
	a := kmsg.NewConsumerMemberAssignment()
	for _, t := range s.assign.Topics {
		at := kmsg.NewConsumerMemberAssignmentTopic()
		at.Topic = t.Topic
		for _, p := range t.Partitions {
			at.Partitions = append(at.Partitions, p.Partition)
		}
		a.Topics = append(a.Topics, at)
	}
	a.UserData = krframe.AppendAssignment(nil, &s.assign)
	resp.MemberAssignment = a.AppendTo(nil)
	s.rebalance = false
	return resp, true
}

func (s *script) heartbeat(r kmsg.Request) (kmsg.Response, bool) {
	resp := r.ResponseKind().(*kmsg.HeartbeatResponse)
	switch {
	case s.silent:
		resp.ErrorCode = kerr.RequestTimedOut.Code // Nothing that counts as an acknowledgement.
	case s.unknown:
		resp.ErrorCode = kerr.UnknownMemberID.Code
	case s.rebalance:
		resp.ErrorCode = kerr.RebalanceInProgress.Code
	}
	return resp, true
}

func (s *script) commit(r kmsg.Request) (kmsg.Response, bool) {
	req := r.(*kmsg.OffsetCommitRequest)
	resp := req.ResponseKind().(*kmsg.OffsetCommitResponse)
	for _, t := range req.Topics {
		rt := kmsg.NewOffsetCommitResponseTopic()
		rt.Topic = t.Topic
		for _, p := range t.Partitions {
			rp := kmsg.NewOffsetCommitResponseTopicPartition()
			rp.Partition = p.Partition
			p.UnknownTags.Each(func(tag uint32, b []byte) {
				f, err := krframe.ParseCommit(b)
				if tag != krframe.Tag || err != nil {
					s.t.Errorf("tag %d of a commit: %v", tag, err)
					return
				}
				var result krframe.CommitResult
				taken := seenCommit{t.Topic, p.Partition, p.Offset, &krframe.Commit{Loads: f.Loads}}
				for i, r := range f.Ranges {
					if s.refuse != nil {
						if code := s.refuse(r); code != 0 {
							result.Refused = append(result.Refused, krframe.RefusedRange{Index: uint16(i), Code: code})
							rp.ErrorCode = code
							continue
						}
					}
					taken.frame.Ranges = append(taken.frame.Ranges, r)
				}
				s.commits = append(s.commits, taken)
				if len(result.Refused) > 0 {
					rp.UnknownTags.Set(krframe.Tag, krframe.AppendCommitResult(nil, &result))
				}
			})
			rt.Partitions = append(rt.Partitions, rp)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp, true
}

// give makes an assignment the next one, and has the member fetch it if it is there already.
func (s *script) give(a krframe.Assignment) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if a.MaxSteps == 0 {
		a.MaxSteps = 16
	}
	s.assign, s.rebalance = a, true
}

// await waits until ok is true of the script.
func (s *script) await(what string, ok func() bool) {
	s.t.Helper()
	deadline := time.After(time.Minute)
	for {
		s.mu.Lock()
		done := ok()
		s.mu.Unlock()
		if done {
			return
		}
		select {
		case <-s.changed:
		case <-deadline:
			require.FailNow(s.t, "it has not come to this", what)
		}
	}
}

// frontier returns how far each slot of the partition has been committed, and what was given back.
func (s *script) frontier(topic string, partition int32) (f keyrange.Frontier, released []keyrange.CommitRange) {
	for _, c := range s.commits {
		if c.topic != topic || c.partition != partition {
			continue
		}
		for _, r := range c.frame.Ranges {
			f.Raise(r.Range, r.Position)
			if r.Release {
				released = append(released, r)
			}
		}
	}
	return f, released
}

// gaveBack waits until a range of a partition has been given back, and returns its pieces: on a busy machine a handler may run
// for longer than a commit interval, and then its slot comes after the others.
func (s *script) gaveBack(topic string, partition int32, want keyrange.Range) (pieces []keyrange.CommitRange) {
	s.t.Helper()
	s.await(fmt.Sprintf("%v is given back", want), func() bool {
		pieces = nil
		var size uint64
		_, released := s.frontier(topic, partition)
		for _, r := range released {
			if want.Has(r.Range.Lo) && want.Has(r.Range.Hi) {
				pieces, size = append(pieces, r), size+r.Range.Size()
			}
		}
		return size == want.Size()
	})
	return pieces
}

// part returns an assignment of ranges of one partition.
func part(topic string, partition int32, epoch uint64, workers []string, ranges ...krframe.AssignedRange) krframe.Assignment {
	return krframe.Assignment{
		Epoch: epoch, Workers: workers,
		Topics: []krframe.AssignedTopic{{Topic: topic, Partitions: []krframe.AssignedPartition{{Partition: partition, Ranges: ranges}}}},
	}
}

func assigned(r keyrange.Range, worker uint16, lease keyrange.Lease, offset int64) krframe.AssignedRange {
	return krframe.AssignedRange{
		Range: r, Worker: worker, Lease: lease, Until: -1,
		Steps: []keyrange.Step{{Lo: r.Lo, Position: keyrange.Position{Offset: offset, LeaderEpoch: -1}}},
	}
}

// produce writes records with the keys, in this order, into one partition.
func (s *script) produce(topic string, partition int32, keys ...string) {
	s.t.Helper()
	cl, err := kgo.NewClient(kgo.SeedBrokers(s.cluster.ListenAddrs()...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(s.t, err)
	defer cl.Close()
	var recs []*kgo.Record
	for i, k := range keys {
		recs = append(recs, &kgo.Record{Topic: topic, Partition: partition, Key: []byte(k), Value: fmt.Appendf(nil, "%d", i)})
	}
	require.NoError(s.t, cl.ProduceSync(context.Background(), recs...).FirstErr())
}

// runs is a log of what handlers did, and judges it.
type runs struct {
	mu        sync.Mutex
	ends      map[string][]int64 // topic/partition/key → offsets in the order in which they were processed
	deaths    []death
	processed map[spot]bool
	all       []Run
	wake      chan struct{}
}

type spot struct {
	topic     string
	partition int32
	offset    int64
}

func newRuns() *runs {
	return &runs{ends: map[string][]int64{}, processed: map[spot]bool{}, wake: make(chan struct{}, 1)}
}

func (r *runs) trace(x Run) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all = append(r.all, x)
	if !x.End.IsZero() && x.Err == nil {
		k := fmt.Sprintf("%s/%d/%s", x.Topic, x.Partition, x.Record.Key)
		r.ends[k] = append(r.ends[k], x.Offset)
		r.processed[spot{x.Topic, x.Partition, x.Offset}] = true
	}
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// done returns how many different records were processed. The lock is held.
func (r *runs) done() int { return len(r.processed) }

func (r *runs) await(t *testing.T, n int) {
	t.Helper()
	deadline := time.After(2 * time.Minute)
	for {
		r.mu.Lock()
		have := r.done()
		r.mu.Unlock()
		if have >= n {
			return
		}
		select {
		case <-r.wake:
		case <-deadline:
			require.FailNowf(t, "records are missing", "%d of %d were processed", have, n)
		}
	}
}

// orderly checks that each key was processed in order, and never beside itself.
func (r *runs) orderly(t *testing.T) {
	t.Helper()
	r.mu.Lock()
	defer r.mu.Unlock()
	for k, offsets := range r.ends {
		require.True(t, slices.IsSorted(offsets), "the order of %s: %v", k, offsets)
	}
	running := map[string]int64{}
	for _, x := range r.all {
		k := fmt.Sprintf("%s/%d/%s", x.Topic, x.Partition, x.Record.Key)
		if x.End.IsZero() {
			if o, ok := running[k]; ok {
				require.Failf(t, "two handlers of one key", "%s: %d began while %d ran", k, x.Offset, o)
			}
			running[k] = x.Offset
		} else {
			delete(running, k)
		}
	}
}

func keys(n, of int) []string {
	out := make([]string, n)
	for i := range out {
		out[i] = fmt.Sprintf("key-%d", i*7919%of)
	}
	return out
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
