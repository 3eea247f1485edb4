package partitions

import (
	"errors"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/fetch/serve"
	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/streams/fence"
	"github.com/coordinatord/coordinatord/wire"
)

// OffsetForLeaderEpoch handles an OffsetForLeaderEpoch request that names a view, a scaled input, a lane or a blank, with the epochs
// of the real partitions. Lanes show no leader epoch, but their batches have one, which a client may ask about.
func (cn *Conn) OffsetForLeaderEpoch(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.OffsetForLeaderEpochRequest)
	var targets, atLeaders []*epochTarget
	resolver := cn.fetch.Resolver(h.ClientID)
	for i := range req.Topics {
		for _, p := range req.Topics[i].Partitions {
			t := &epochTarget{Target: resolver.Resolve(req.Topics[i].Topic, p.Partition), requested: p}
			t.fenced = t.otherFactor(resolver.Scope)
			targets = append(targets, t)
		}
	}
	if !slices.ContainsFunc(targets, func(t *epochTarget) bool { return t.Kind != serve.Real || t.fenced }) {
		return wire.Verdict{Pass: true}, nil
	}
	switch brokerResp, err := cn.upstream.RoundTrip(h.ClientID, epochRequest(*req, targets)); {
	case err == nil:
		takeEpochs(targets, brokerResp, errcode.UnknownTopic)
	case errors.Is(err, messages.ErrLostLogin):
		return wire.Verdict{}, err
	default:
		return wire.Verdict{Resp: notLeaderOffsetForLeaderEpoch(req)}, nil
	}
	for _, t := range targets {
		if t.Kind == serve.Lane && needsLeader(t.result.ErrorCode) {
			atLeaders = append(atLeaders, t)
		}
	}
	if atLeaders != nil {
		takeEpochs(atLeaders, cn.requestAtLeaders(epochRequest(kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1}, atLeaders)), errcode.NotLeader)
	}
	resp := req.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
	for i := range req.Topics {
		t := kmsg.NewOffsetForLeaderEpochResponseTopic()
		t.Topic = req.Topics[i].Topic
		for range req.Topics[i].Partitions {
			t.Partitions, targets = append(t.Partitions, targets[0].response()), targets[1:]
		}
		resp.Topics = append(resp.Topics, t)
	}
	return wire.Verdict{Resp: resp}, nil
}

// epochTarget is one partition of an OffsetForLeaderEpoch request.
type epochTarget struct {
	serve.Target
	requested kmsg.OffsetForLeaderEpochRequestTopicPartition
	result    kmsg.OffsetForLeaderEpochResponseTopicPartition
	fenced    bool
}

// otherFactor reports whether an epoch of the request has a mark that the daemon must not confirm. Kafka would take it for a
// truncation, after which the consumer resets its offset.
func (t *epochTarget) otherFactor(scope fence.Client) bool {
	if t.Kind != serve.Scaled {
		scope.App = nil // the topic is shown as it is
	}
	return !scope.MayValidate(t.Topic, t.requested.CurrentLeaderEpoch, t.requested.LeaderEpoch)
}

func (t *epochTarget) response() kmsg.OffsetForLeaderEpochResponseTopicPartition {
	p := t.result
	onlyMark := t.Kind == serve.Scaled && t.RealEpoch(t.requested.LeaderEpoch) < 0
	unknown := p.ErrorCode == errcode.None && (onlyMark || t.Numbered() && p.EndOffset < 0)
	switch {
	case t.fenced:
		p = kmsg.OffsetForLeaderEpochResponseTopicPartition{ErrorCode: kerr.FencedLeaderEpoch.Code, LeaderEpoch: -1, EndOffset: -1}
	case unknown || t.Kind == serve.Blank && (p.ErrorCode == errcode.None || needsLeader(p.ErrorCode)):
		// No position is truncated. After an unknown end, a client would reset its offset, and might skip records.
		p = kmsg.OffsetForLeaderEpochResponseTopicPartition{LeaderEpoch: t.requested.LeaderEpoch, EndOffset: math.MaxInt64}
	case p.ErrorCode == errcode.None && p.LeaderEpoch >= 0:
		p.LeaderEpoch = t.ShownEpoch(p.LeaderEpoch)
	}
	p.Partition = t.requested.Partition
	return p
}

// epochRequest returns a request like another for the real partitions of targets. It may name a partition more than once, and has -1
// for one that does not exist, so that Kafka responds with UNKNOWN_TOPIC_OR_PARTITION.
func epochRequest(req kmsg.OffsetForLeaderEpochRequest, targets []*epochTarget) kmsg.Request {
	req.Topics = nil
	for i, t := range targets {
		if i == 0 || t.Topic != targets[i-1].Topic {
			req.Topics = append(req.Topics, kmsg.OffsetForLeaderEpochRequestTopic{Topic: t.Topic})
		}
		p, last := t.requested, &req.Topics[len(req.Topics)-1]
		p.CurrentLeaderEpoch = t.RealEpoch(p.CurrentLeaderEpoch)
		p.LeaderEpoch = t.RealEpoch(p.LeaderEpoch)
		p.Partition = t.Partition
		if t.Numbered() {
			p.CurrentLeaderEpoch = -1
		}
		last.Partitions = append(last.Partitions, p)
	}
	return &req
}

// takeEpochs gives targets their results from the response to their epochRequest, or the code missing if it has none.
func takeEpochs(targets []*epochTarget, resp kmsg.Response, missing int16) {
	type partition struct {
		topic  string
		number int32
	}
	results := map[partition][]kmsg.OffsetForLeaderEpochResponseTopicPartition{} // in the order of the request
	for _, t := range resp.(*kmsg.OffsetForLeaderEpochResponse).Topics {
		for _, p := range t.Partitions {
			results[partition{t.Topic, p.Partition}] = append(results[partition{t.Topic, p.Partition}], p)
		}
	}
	shared := map[partition]map[int32]kmsg.OffsetForLeaderEpochResponseTopicPartition{} // by epoch
	for _, t := range targets {
		of := partition{t.Topic, t.Partition}
		if left := results[of]; len(left) > 0 {
			if shared[of] == nil {
				shared[of] = map[int32]kmsg.OffsetForLeaderEpochResponseTopicPartition{}
			}
			t.result = left[0]
			results[of] = left[1:]
			shared[of][t.requested.LeaderEpoch] = left[0]
		} else if same, ok := shared[of][t.requested.LeaderEpoch]; ok { // an old broker responds once for each partition
			t.result = same
		} else {
			t.result = kmsg.OffsetForLeaderEpochResponseTopicPartition{ErrorCode: missing, LeaderEpoch: -1, EndOffset: -1}
		}
	}
}

// RefuseOffsetForLeaderEpoch responds with NOT_LEADER_OR_FOLLOWER while no broker can be reached.
func RefuseOffsetForLeaderEpoch(msg kmsg.Request) (wire.Verdict, error) {
	req := msg.(*kmsg.OffsetForLeaderEpochRequest)
	return wire.Verdict{Resp: notLeaderOffsetForLeaderEpoch(req)}, nil
}

func notLeaderOffsetForLeaderEpoch(req *kmsg.OffsetForLeaderEpochRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
	for i := range req.Topics {
		t := kmsg.NewOffsetForLeaderEpochResponseTopic()
		t.Topic = req.Topics[i].Topic
		for j := range req.Topics[i].Partitions {
			p := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			p.Partition, p.ErrorCode = req.Topics[i].Partitions[j].Partition, errcode.NotLeader
			p.LeaderEpoch, p.EndOffset = -1, -1
			t.Partitions = append(t.Partitions, p)
		}
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}
