package gateway

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/wire"
)

// viewListOffsets handles a ListOffsets request that names a view. A virtual partition has the offsets of its real partition. Kafka
// rejects duplicate partitions, so virtual partitions with the same real partition and timestamp share one query.
func (u *upstream) viewListOffsets(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.ListOffsetsRequest)
	views := u.srv.dir.metadata.Views()
	named := false
	for i := range req.Topics {
		named = named || views.Named(req.Topics[i].Topic) != nil
	}
	if !named {
		return wire.Verdict{Pass: true}, nil
	}
	a := offsetQueries{}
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
	if err := a.send(u, h.ClientID, req); err != nil {
		if errors.Is(err, errLostLogin) {
			return wire.Verdict{}, err
		}
		return wire.Verdict{Resp: notLeaderListOffsets(req)}, nil
	}
	resp := req.ResponseKind().(*kmsg.ListOffsetsResponse)
	for i := range req.Topics {
		resp.Topics = append(resp.Topics, a.responseTopic(&req.Topics[i], views.Named(req.Topics[i].Topic)))
	}
	return wire.Verdict{Resp: resp}, nil
}

// offsetQuery is a timestamp to look up in a real partition.
type offsetQuery struct {
	topic     string
	partition int32
	at        int64
}

// offsetQueries spreads queries over as many requests as it takes for none to name a partition twice.
type offsetQueries struct {
	rounds  []map[string][]kmsg.ListOffsetsRequestTopicPartition
	times   map[offsetQuery]int // the number of queries for each partition; the key's timestamp is 0
	results map[offsetQuery]*kmsg.ListOffsetsResponseTopicPartition
}

func (a *offsetQueries) add(topic string, p kmsg.ListOffsetsRequestTopicPartition) {
	if a.results == nil {
		a.results, a.times = map[offsetQuery]*kmsg.ListOffsetsResponseTopicPartition{}, map[offsetQuery]int{}
	}
	q := offsetQuery{topic, p.Partition, p.Timestamp}
	if _, requested := a.results[q]; requested {
		return
	}
	a.results[q] = nil
	q.at = 0
	round := a.times[q]
	a.times[q]++
	if round == len(a.rounds) {
		a.rounds = append(a.rounds, map[string][]kmsg.ListOffsetsRequestTopicPartition{})
	}
	a.rounds[round][topic] = append(a.rounds[round][topic], p)
}

func (a *offsetQueries) send(u *upstream, clientID string, like *kmsg.ListOffsetsRequest) error {
	for _, round := range a.rounds {
		req := *like
		req.Topics = nil
		requested := map[offsetQuery]int64{}
		for name, partitions := range round {
			t := kmsg.NewListOffsetsRequestTopic()
			t.Topic, t.Partitions = name, partitions
			req.Topics = append(req.Topics, t)
			for i := range partitions {
				requested[offsetQuery{name, partitions[i].Partition, 0}] = partitions[i].Timestamp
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
				if at, ok := requested[offsetQuery{t.Topic, p.Partition, 0}]; ok {
					a.results[offsetQuery{t.Topic, p.Partition, at}] = p
				}
			}
		}
	}
	return nil
}

// responseTopic returns the response entry for one topic of the request; v is nil for a real topic.
func (a *offsetQueries) responseTopic(requested *kmsg.ListOffsetsRequestTopic, v *view.View) kmsg.ListOffsetsResponseTopic {
	t := kmsg.NewListOffsetsResponseTopic()
	t.Topic = requested.Topic
	for i := range requested.Partitions {
		q := offsetQuery{requested.Topic, requested.Partitions[i].Partition, requested.Partitions[i].Timestamp}
		if v != nil {
			q.topic, q.partition = v.Topic, v.Real(q.partition)
		}
		p := kmsg.NewListOffsetsResponseTopicPartition()
		p.ErrorCode, p.Timestamp, p.Offset, p.LeaderEpoch = codeUnknownTopic, -1, -1, -1
		if found := a.results[q]; found != nil && (v == nil || v.Has(requested.Partitions[i].Partition)) {
			p = *found
		}
		p.Partition = requested.Partitions[i].Partition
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
