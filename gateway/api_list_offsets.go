package gateway

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/wire"
)

// viewListOffsets answers a ListOffsets request that names a view. A virtual partition has the offsets of its real one. Kafka
// refuses a partition that is named twice, so those that share a real partition share a question, as far as they ask for the same.
func (u *upstream) viewListOffsets(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.ListOffsetsRequest)
	views := u.srv.dir.known.Views()
	named := false
	for i := range req.Topics {
		named = named || views.Named(req.Topics[i].Topic) != nil
	}
	if !named {
		return wire.Verdict{Pass: true}, nil
	}
	a := listAsks{}
	for i := range req.Topics {
		t := &req.Topics[i]
		v := views.Named(t.Topic)
		for j := range t.Partitions {
			if p := t.Partitions[j]; v == nil {
				a.add(t.Topic, p)
			} else if v.Has(p.Partition) {
				p.Partition = v.Real(p.Partition)
				a.add(v.Topic, p)
			}
		}
	}
	if err := a.ask(u, h.ClientID, req); err != nil {
		if errors.Is(err, errLostLogin) {
			return wire.Verdict{}, err
		}
		return wire.Verdict{Resp: notLeaderListOffsets(req)}, nil
	}
	resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
	for i := range req.Topics {
		resp.Topics = append(resp.Topics, a.answer(&req.Topics[i], views.Named(req.Topics[i].Topic)))
	}
	return wire.Verdict{Resp: resp}, nil
}

// listAsk is one question for an offset of a real partition.
type listAsk struct {
	topic     string
	partition int32
	at        int64
}

// listAsks collects questions in as many requests as needed for each of them to name a partition once.
type listAsks struct {
	rounds  []map[string][]kmsg.ListOffsetsRequestTopicPartition
	times   map[listAsk]int // how often the partition was asked for, without the time
	answers map[listAsk]*kmsg.ListOffsetsResponseTopicPartition
}

func (a *listAsks) add(topic string, p kmsg.ListOffsetsRequestTopicPartition) {
	if a.answers == nil {
		a.answers, a.times = map[listAsk]*kmsg.ListOffsetsResponseTopicPartition{}, map[listAsk]int{}
	}
	q := listAsk{topic, p.Partition, p.Timestamp}
	if _, asked := a.answers[q]; asked {
		return
	}
	a.answers[q] = nil
	q.at = 0
	round := a.times[q]
	a.times[q]++
	if round == len(a.rounds) {
		a.rounds = append(a.rounds, map[string][]kmsg.ListOffsetsRequestTopicPartition{})
	}
	a.rounds[round][topic] = append(a.rounds[round][topic], p)
}

func (a *listAsks) ask(u *upstream, clientID string, like *kmsg.ListOffsetsRequest) error {
	for _, round := range a.rounds {
		req := *like
		req.Topics = nil
		asked := map[listAsk]int64{}
		for name, partitions := range round {
			t := kmsg.NewListOffsetsRequestTopic()
			t.Topic, t.Partitions = name, partitions
			req.Topics = append(req.Topics, t)
			for i := range partitions {
				asked[listAsk{name, partitions[i].Partition, 0}] = partitions[i].Timestamp
			}
		}
		msg, err := u.roundTrip(clientID, &req)
		if err != nil {
			return err
		}
		resp := msg.(*kmsg.ListOffsetsResponse)
		for i := range resp.Topics {
			t := &resp.Topics[i]
			for j := range t.Partitions {
				p := &t.Partitions[j]
				if at, ok := asked[listAsk{t.Topic, p.Partition, 0}]; ok {
					a.answers[listAsk{t.Topic, p.Partition, at}] = p
				}
			}
		}
	}
	return nil
}

// answer puts the answers together for one topic of the request; v is nil for a real one.
func (a *listAsks) answer(asked *kmsg.ListOffsetsRequestTopic, v *view.View) kmsg.ListOffsetsResponseTopic {
	t := kmsg.NewListOffsetsResponseTopic()
	t.Topic = asked.Topic
	for i := range asked.Partitions {
		q := listAsk{asked.Topic, asked.Partitions[i].Partition, asked.Partitions[i].Timestamp}
		if v != nil {
			q.topic, q.partition = v.Topic, v.Real(q.partition)
		}
		p := kmsg.NewListOffsetsResponseTopicPartition()
		p.ErrorCode, p.Timestamp, p.Offset, p.LeaderEpoch = codeUnknownTopic, -1, -1, -1
		if found := a.answers[q]; found != nil && (v == nil || v.Has(asked.Partitions[i].Partition)) {
			p = *found
		}
		p.Partition = asked.Partitions[i].Partition
		t.Partitions = append(t.Partitions, p)
	}
	return t
}

func refuseListOffsets(_ *upstream, msg kmsg.Request) (wire.Verdict, error) {
	req := msg.(*kmsg.ListOffsetsRequest)
	return wire.Verdict{Resp: notLeaderListOffsets(req)}, nil
}

func notLeaderListOffsets(req *kmsg.ListOffsetsRequest) kmsg.Response {
	resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
	for i := range req.Topics {
		t := kmsg.NewListOffsetsResponseTopic()
		t.Topic = req.Topics[i].Topic
		for j := range req.Topics[i].Partitions {
			p := kmsg.NewListOffsetsResponseTopicPartition()
			p.Partition, p.ErrorCode = req.Topics[i].Partitions[j].Partition, codeNotLeader
			p.Timestamp, p.Offset, p.LeaderEpoch = -1, -1, -1
			t.Partitions = append(t.Partitions, p)
		}
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}
