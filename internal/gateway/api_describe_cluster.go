package gateway

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/messages"
)

func (d *Directory) rewriteDescribeCluster(version int16, body []byte) ([]byte, error) {
	resp := kmsg.NewPtrDescribeClusterResponse()
	if err := messages.Decode(resp, version, body); err != nil {
		return nil, err
	}
	const controllers = 2
	if resp.EndpointType == controllers {
		// A broker refuses to describe controllers; if it did not, their addresses would be of no use to a client.
		resp.Brokers = nil
		return resp.AppendTo(nil), nil
	}
	table := d.metadata.Table()
	resp.Brokers = advertised(d, table, resp.Brokers, func(b *kmsg.DescribeClusterResponseBroker) (int32, *string, *int32) {
		return b.NodeID, &b.Host, &b.Port
	})
	other := int32(-1)
	if len(resp.Brokers) > 0 {
		other = resp.Brokers[0].NodeID
	}
	resp.ControllerID = reachableController(table, resp.ControllerID, other)
	return resp.AppendTo(nil), nil
}
