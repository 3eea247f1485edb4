package gateway

import "github.com/twmb/franz-go/pkg/kmsg"

// rewriteShareAcknowledge replaces the endpoints, which a response has only after a change of leader.
func (d *Directory) rewriteShareAcknowledge(version int16, body []byte) ([]byte, error) {
	resp := kmsg.NewPtrShareAcknowledgeResponse()
	if err := decode(resp, version, body); err != nil {
		return nil, err
	}
	if len(resp.NodeEndpoints) == 0 {
		return body, nil
	}
	table := d.known.Table()
	resp.NodeEndpoints = advertised(d, table, resp.NodeEndpoints, func(b *kmsg.ShareAcknowledgeResponseNodeEndpoint) (int32, *string, *int32) {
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
