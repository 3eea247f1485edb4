package gateway

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire"
)

// viewAddPartitions refuses to add a view to a transaction. The request's other partitions get OPERATION_NOT_ATTEMPTED, as in Kafka.
func (u *upstream) viewAddPartitions(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.AddPartitionsToTxnRequest)
	views := u.srv.dir.metadata.Views()
	named := false
	for i := range req.Topics {
		named = named || views.Named(req.Topics[i].Topic) != nil
	}
	if !named {
		return wire.Verdict{Pass: true}, nil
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

func refuseAddPartitionsToTxn(_ *upstream, msg kmsg.Request) (wire.Verdict, error) {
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
			p.Partition, p.ErrorCode = partition, codeCoordinatorLoading
			t.Partitions = append(t.Partitions, p)
		}
		resp.Topics = append(resp.Topics, t)
	}
	return wire.Verdict{Resp: resp}, nil
}
