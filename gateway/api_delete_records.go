package gateway

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire"
)

// rejectDeleteRecordsOnViews forwards only the real topics of a request. Deleting records of a virtual partition would also delete
// the records of the other virtual partitions of its real partition.
func (u *upstream) rejectDeleteRecordsOnViews(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.DeleteRecordsRequest)
	views := u.srv.dir.metadata.Views()
	forwarded := *req
	forwarded.Topics = nil
	var refused []kmsg.DeleteRecordsResponseTopic
	for _, requested := range req.Topics {
		if views.Named(requested.Topic) == nil {
			forwarded.Topics = append(forwarded.Topics, requested)
			continue
		}
		t := kmsg.NewDeleteRecordsResponseTopic()
		t.Topic = requested.Topic
		for i := range requested.Partitions {
			p := kmsg.NewDeleteRecordsResponseTopicPartition()
			p.Partition, p.LowWatermark, p.ErrorCode = requested.Partitions[i].Partition, -1, kerr.PolicyViolation.Code
			t.Partitions = append(t.Partitions, p)
		}
		refused = append(refused, t)
	}
	if refused == nil {
		return wire.Verdict{Pass: true}, nil
	}
	hasRealTopics := forwarded.Topics != nil
	brokerResp, err := u.forwardRemaining(h.ClientID, &forwarded, hasRealTopics)
	if err != nil {
		return wire.Verdict{}, err
	}
	resp := brokerResp.(*kmsg.DeleteRecordsResponse)
	resp.Topics = append(resp.Topics, refused...)
	return wire.Verdict{Resp: resp}, nil
}
