package gateway

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/wire"
)

// viewShareFetch refuses a ShareFetch that names a view. Kafka would answer UNKNOWN_TOPIC_ID, which clients retry without end.
func (u *upstream) viewShareFetch(h wire.Header, body []byte) (wire.Verdict, error) {
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.ShareFetchRequest)
	for i := range req.Topics {
		if v := u.srv.dir.known.Views().WithID(req.Topics[i].TopicID); v != nil {
			resp := req.ResponseKind().(*kmsg.ShareFetchResponse)
			resp.ErrorCode, resp.ErrorMessage = codeInvalidRequest, notForShareGroups(v)
			return wire.Verdict{Resp: resp}, nil
		}
	}
	return wire.Verdict{Pass: true}, nil
}

// rewriteShareFetch replaces the endpoints, which a response has only after a change of leader.
func (d *Directory) rewriteShareFetch(version int16, body []byte) ([]byte, error) {
	resp := kmsg.NewPtrShareFetchResponse()
	if err := decode(resp, version, body); err != nil {
		return nil, err
	}
	if len(resp.NodeEndpoints) == 0 {
		return body, nil
	}
	table := d.known.Table()
	resp.NodeEndpoints = advertised(d, table, resp.NodeEndpoints, func(b *kmsg.ShareFetchResponseNodeEndpoint) (int32, *string, *int32) {
		return b.NodeID, &b.Host, &b.Port
	})
	for i := range resp.Topics {
		for j := range resp.Topics[i].Partitions {
			l := &resp.Topics[i].Partitions[j].CurrentLeader
			l.LeaderID, l.LeaderEpoch = reachableLeader(table, l.LeaderID, l.LeaderEpoch)
		}
	}
	return resp.AppendTo(nil), nil
}
