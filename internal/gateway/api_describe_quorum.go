package gateway

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/messages"
)

// rewriteDescribeQuorum removes the listeners of controllers. Clients only display them, and do not dial them.
func (*Directory) rewriteDescribeQuorum(version int16, body []byte) ([]byte, error) {
	resp := kmsg.NewPtrDescribeQuorumResponse()
	if err := messages.Decode(resp, version, body); err != nil {
		return nil, err
	}
	for i := range resp.Nodes {
		resp.Nodes[i].Listeners = nil
	}
	return resp.AppendTo(nil), nil
}
