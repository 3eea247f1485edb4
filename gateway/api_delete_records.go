package gateway

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire"
)

// inspectDeleteRecords forwards only the real partitions of a request. Deleting records of a virtual partition or of a lane would also
// delete those of the other keys of its real partition.
func (u *upstream) inspectDeleteRecords(h wire.Header, body []byte) (wire.Verdict, error) {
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
		isView := views.Named(requested.Topic) != nil
		partitions, shown, viewed := u.viewedTopic(h.ClientID, requested.Topic)
		t, kept := kmsg.NewDeleteRecordsResponseTopic(), requested
		t.Topic, kept.Partitions = requested.Topic, nil
		for _, entry := range requested.Partitions {
			if !isView && (!viewed || entry.Partition < partitions || entry.Partition >= shown) {
				kept.Partitions = append(kept.Partitions, entry)
				continue
			}
			p := kmsg.NewDeleteRecordsResponseTopicPartition()
			p.Partition, p.LowWatermark, p.ErrorCode = entry.Partition, -1, kerr.PolicyViolation.Code
			t.Partitions = append(t.Partitions, p)
		}
		if len(kept.Partitions) > 0 {
			forwarded.Topics = append(forwarded.Topics, kept)
		}
		if len(t.Partitions) > 0 {
			refused = append(refused, t)
		}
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
	for _, t := range refused {
		if i := slices.IndexFunc(resp.Topics, func(other kmsg.DeleteRecordsResponseTopic) bool { return other.Topic == t.Topic }); i >= 0 {
			resp.Topics[i].Partitions = append(resp.Topics[i].Partitions, t.Partitions...)
		} else {
			resp.Topics = append(resp.Topics, t)
		}
	}
	return wire.Verdict{Resp: resp}, nil
}
