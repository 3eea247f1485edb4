package produce

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/wire"
)

// AddPartitionsToTxn refuses to add a view to a transaction. The request's other partitions get OPERATION_NOT_ATTEMPTED, as in Kafka.
func (cn *Conn) AddPartitionsToTxn(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.AddPartitionsToTxnRequest)
	views := cn.cfg.Metadata.Views()
	named := false
	for i := range req.Topics {
		named = named || views.Named(req.Topics[i].Topic) != nil
	}
	if !named {
		return cn.addRealPartitions(h, req)
	}
	resp := req.ResponseKind().(*kmsg.AddPartitionsToTxnResponse)
	for i := range req.Topics {
		t := kmsg.NewAddPartitionsToTxnResponseTopic()
		t.Topic = req.Topics[i].Topic
		code := kerr.OperationNotAttempted.Code
		if views.Named(t.Topic) != nil {
			code = codeReadOnly
		}
		for _, n := range req.Topics[i].Partitions {
			p := kmsg.NewAddPartitionsToTxnResponseTopicPartition()
			p.Partition, p.ErrorCode = n, code
			t.Partitions = append(t.Partitions, p)
		}
		resp.Topics = append(resp.Topics, t)
	}
	return wire.Verdict{Resp: resp}, nil
}

// addRealPartitions adds the real partition of each lane number to the transaction.
func (cn *Conn) addRealPartitions(h wire.Header, req *kmsg.AddPartitionsToTxnRequest) (wire.Verdict, error) {
	forwarded := *req
	forwarded.Topics = slices.Clone(req.Topics)
	numbers := map[produceEntry][]int32{}
	translated, client := false, cn.client.NewProducer(h.ClientID, 0)
	for i := range forwarded.Topics {
		t := &forwarded.Topics[i]
		table := cn.cfg.Catalog.LaneTables().ByName(t.Topic)
		partitions, shown, viewed := cn.cfg.Catalog.ShownOf(table, client.CountIn(table))
		t.Partitions = nil
		for _, number := range req.Topics[i].Partitions {
			key := produceEntry{t.Topic, number}
			if viewed && number >= partitions && number < shown {
				key.partition, translated = number%partitions, true
			}
			numbers[key] = append(numbers[key], number)
			if len(numbers[key]) == 1 {
				t.Partitions = append(t.Partitions, key.partition)
			}
		}
	}
	if !translated {
		return wire.Verdict{Pass: true}, nil
	}
	msg, err := cn.upstream.RoundTrip(h.ClientID, &forwarded)
	if err != nil {
		return wire.Verdict{}, err
	}
	resp := msg.(*kmsg.AddPartitionsToTxnResponse)
	for i := range resp.Topics {
		t := &resp.Topics[i]
		results := t.Partitions
		t.Partitions = nil
		for _, result := range results {
			for _, number := range numbers[produceEntry{t.Topic, result.Partition}] {
				result.Partition = number
				t.Partitions = append(t.Partitions, result)
			}
		}
	}
	return wire.Verdict{Resp: resp}, nil
}

// RefuseAddPartitionsToTxn responds with COORDINATOR_LOAD_IN_PROGRESS while no broker can be reached.
func RefuseAddPartitionsToTxn(msg kmsg.Request) (wire.Verdict, error) {
	resp := msg.ResponseKind().(*kmsg.AddPartitionsToTxnResponse)
	req := msg.(*kmsg.AddPartitionsToTxnRequest)
	if req.Version > 3 {
		return wire.Verdict{}, errors.New("no broker can be reached for an inter-broker AddPartitionsToTxn request")
	}
	for i := range req.Topics {
		t := kmsg.NewAddPartitionsToTxnResponseTopic()
		t.Topic = req.Topics[i].Topic
		for _, partition := range req.Topics[i].Partitions {
			p := kmsg.NewAddPartitionsToTxnResponseTopicPartition()
			p.Partition, p.ErrorCode = partition, errcode.CoordinatorLoading
			t.Partitions = append(t.Partitions, p)
		}
		resp.Topics = append(resp.Topics, t)
	}
	return wire.Verdict{Resp: resp}, nil
}
