package gateway

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire"
)

// viewOffsetForLeaderEpoch answers an OffsetForLeaderEpoch request that names a view, by the epochs of the real partitions.
func (u *upstream) viewOffsetForLeaderEpoch(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.OffsetForLeaderEpochRequest)
	views := u.srv.dir.known.Views()
	twin := *req
	twin.Topics = nil
	named := false
	for i := range req.Topics {
		t := req.Topics[i]
		if v := views.Named(t.Topic); v != nil {
			named = true
			partitions := make([]kmsg.OffsetForLeaderEpochRequestTopicPartition, len(t.Partitions))
			for j, p := range t.Partitions { // a partition may be named more than once here
				if p.Partition = v.Real(p.Partition); !v.Has(t.Partitions[j].Partition) {
					p.Partition = -1 // which is as unknown
				}
				partitions[j] = p
			}
			t.Topic, t.Partitions = v.Topic, partitions
		}
		twin.Topics = append(twin.Topics, t)
	}
	if !named {
		return wire.Verdict{Pass: true}, nil
	}
	switch answer, err := u.roundTrip(h.ClientID, &twin); {
	case err == nil:
		return wire.Verdict{Resp: epochsOf(req, &twin, answer.(*kmsg.OffsetForLeaderEpochResponse))}, nil
	case errors.Is(err, errLostLogin):
		return wire.Verdict{}, err
	}
	return wire.Verdict{Resp: notLeaderOffsetForLeaderEpoch(req)}, nil
}

// epochsOf answers req with what Kafka has answered to twin, the same without views.
func epochsOf(req, twin *kmsg.OffsetForLeaderEpochRequest, from *kmsg.OffsetForLeaderEpochResponse) kmsg.Response {
	type question struct {
		topic     string
		partition int32
		epoch     int32
	}
	answers := map[question]kmsg.OffsetForLeaderEpochResponseTopicPartition{}
	asked := map[question][]int32{} // epochs in the order of the questions about a partition
	for i := range twin.Topics {
		for _, p := range twin.Topics[i].Partitions {
			q := question{twin.Topics[i].Topic, p.Partition, 0}
			asked[q] = append(asked[q], p.LeaderEpoch)
		}
	}
	for i := range from.Topics {
		for _, p := range from.Topics[i].Partitions {
			q := question{from.Topics[i].Topic, p.Partition, 0}
			if epochs := asked[q]; len(epochs) > 0 {
				asked[q] = epochs[1:]
				q.epoch = epochs[0]
				answers[q] = p
			}
		}
	}
	resp := req.ResponseKind().(*kmsg.OffsetForLeaderEpochResponse)
	for i := range req.Topics {
		t := kmsg.NewOffsetForLeaderEpochResponseTopic()
		t.Topic = req.Topics[i].Topic
		for j, asked := range req.Topics[i].Partitions {
			of := twin.Topics[i].Partitions[j]
			p, ok := answers[question{twin.Topics[i].Topic, of.Partition, of.LeaderEpoch}]
			if !ok {
				p = kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
				p.ErrorCode, p.LeaderEpoch, p.EndOffset = codeUnknownTopic, -1, -1
			}
			p.Partition = asked.Partition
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
