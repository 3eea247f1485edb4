package gateway

import "github.com/twmb/franz-go/pkg/kmsg"

// LocalMetadata answers a Metadata request out of what is known, for the time when no broker can be reached: a consumer
// that starts then finds the daemon and joins its group. It has the brokers known last, and topics with the leaders known
// last. False when that would not do: the request asks for all topics or for one that is not known. A topic left out or in
// error would make consumers take it for deleted and rebalance, so closing the connection, as a broker that is down does,
// is the better answer then.
func (d *Directory) LocalMetadata(req *kmsg.MetadataRequest) (resp *kmsg.MetadataResponse, ok bool) {
	table := d.Table()
	all := req.Topics == nil || req.Version == 0 && len(req.Topics) == 0
	if len(table.IDs()) == 0 || all {
		return nil, false
	}
	resp = kmsg.NewPtrMetadataResponse()
	resp.Version = req.Version
	if table.ClusterID() != "" {
		id := table.ClusterID()
		resp.ClusterID = &id
	}
	for _, id := range table.IDs() {
		b := kmsg.NewMetadataResponseBroker()
		b.NodeID = id
		b.Host, b.Port, _ = table.Advertised(id)
		if rack := table.Broker(id).Rack; rack != "" {
			b.Rack = &rack
		}
		resp.Brokers = append(resp.Brokers, b)
	}
	resp.ControllerID = reachableController(table, table.Controller(), table.IDs()[0])
	for i := range req.Topics {
		known, ok := d.CachedMetadata(&req.Topics[i])
		if !ok {
			return nil, false
		}
		resp.Topics = append(resp.Topics, known)
	}
	maskLeaders(table, resp)
	return resp, true
}
