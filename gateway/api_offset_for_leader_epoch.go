package gateway

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire"
)

// viewOffsetForLeaderEpoch handles an OffsetForLeaderEpoch request that names a view, with the leader epochs of the real partitions.
func (u *upstream) viewOffsetForLeaderEpoch(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.OffsetForLeaderEpochRequest)
	views := u.srv.dir.metadata.Views()
	forwarded := *req
	forwarded.Topics = nil
	named := false
	for i := range req.Topics {
		t := req.Topics[i]
		if v := views.Named(t.Topic); v != nil {
			named = true
			partitions := make([]kmsg.OffsetForLeaderEpochRequestTopicPartition, len(t.Partitions))
			for j, p := range t.Partitions { // a partition may be named more than once here
				if p.Partition = v.Real(p.Partition); !v.Has(t.Partitions[j].Partition) {
					p.Partition = -1 // so that Kafka responds with UNKNOWN_TOPIC_OR_PARTITION
				}
				partitions[j] = p
			}
			t.Topic, t.Partitions = v.Topic, partitions
		}
		forwarded.Topics = append(forwarded.Topics, t)
	}
	if !named {
		return wire.Verdict{Pass: true}, nil
	}
	switch brokerResp, err := u.roundTrip(h.ClientID, &forwarded); {
	case err == nil:
		return wire.Verdict{Resp: epochsOf(req, &forwarded, brokerResp.(*kmsg.OffsetForLeaderEpochResponse))}, nil
	case errors.Is(err, errLostLogin):
		return wire.Verdict{}, err
	}
	return wire.Verdict{Resp: notLeaderOffsetForLeaderEpoch(req)}, nil
}

// epochsOf builds the response to req from Kafka's response to forwarded, which is req with real partitions in place of virtual ones.
func epochsOf(req, forwarded *kmsg.OffsetForLeaderEpochRequest, from *kmsg.OffsetForLeaderEpochResponse) kmsg.Response {
	type query struct {
		topic     string
		partition int32
		epoch     int32
	}
	results := map[query]kmsg.OffsetForLeaderEpochResponseTopicPartition{}
	requested := map[query][]int32{} // each partition's epochs, in request order
	for i := range forwarded.Topics {
		for _, p := range forwarded.Topics[i].Partitions {
			q := query{forwarded.Topics[i].Topic, p.Partition, 0}
			requested[q] = append(requested[q], p.LeaderEpoch)
		}
	}
	for i := range from.Topics {
		for _, p := range from.Topics[i].Partitions {
			q := query{from.Topics[i].Topic, p.Partition, 0}
			if epochs := requested[q]; len(epochs) > 0 {
				requested[q] = epochs[1:]
				q.epoch = epochs[0]
				results[q] = p
			}
		}
	}
	resp := req.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
	for i := range req.Topics {
		t := kmsg.NewOffsetForLeaderEpochResponseTopic()
		t.Topic = req.Topics[i].Topic
		for j, requested := range req.Topics[i].Partitions {
			of := forwarded.Topics[i].Partitions[j]
			p, ok := results[query{forwarded.Topics[i].Topic, of.Partition, of.LeaderEpoch}]
			if !ok {
				p = kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
				p.ErrorCode, p.LeaderEpoch, p.EndOffset = codeUnknownTopic, -1, -1
			}
			p.Partition = requested.Partition
			t.Partitions = append(t.Partitions, p)
		}
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}

func refuseOffsetForLeaderEpoch(_ *upstream, msg kmsg.Request) (wire.Verdict, error) {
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
			p.Partition, p.ErrorCode = req.Topics[i].Partitions[j].Partition, codeNotLeader
			p.LeaderEpoch, p.EndOffset = -1, -1
			t.Partitions = append(t.Partitions, p)
		}
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}
