package groups

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/codec/consumerproto"
	"github.com/coordinatord/coordinatord/internal/codec/streamsproto"
	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/streams/topology"
)

var tooManyTopics = fmt.Sprintf("The subscription names more than %d topics.", consumerproto.MaxTopics)

// refuseOversized returns the response to a member that names too many topics; nil for any other request. It comes before all other
// checks, since each name would be authorized, looked up and stored.
func (cn *Conn) refuseOversized(msg kmsg.Request) (resp kmsg.Response) {
	var group string
	switch req := msg.(type) {
	case *kmsg.JoinGroupRequest:
		if joinIsOversized(req) {
			refusal := kmsg.NewPtrJoinGroupResponse()
			refusal.Version, refusal.ErrorCode = req.Version, kerr.InconsistentGroupProtocol.Code
			group, resp = req.Group, refusal
		}
	case *kmsg.ConsumerGroupHeartbeatRequest:
		if len(req.SubscribedTopicNames) > consumerproto.MaxTopics {
			group, resp = req.Group, &kmsg.ConsumerGroupHeartbeatResponse{Version: req.Version, ErrorCode: errcode.InvalidRequest, ErrorMessage: &tooManyTopics}
		}
	case *kmsg.StreamsGroupHeartbeatRequest:
		if req.Topology != nil && topicsIn(req.Topology) > consumerproto.MaxTopics {
			group, resp = req.Group, streamsproto.Refusal(req.Version, topology.InvalidTopology, tooManyTopics)
		}
	}
	if resp != nil { // JoinGroup has no field for the reason
		cn.cfg.Log.Warn("refused a member that subscribes to too many topics", zap.String("group", group), zap.Int("limit", consumerproto.MaxTopics))
	}
	return resp
}

// joinIsOversized counts a topic once, however many protocols name it.
func joinIsOversized(req *kmsg.JoinGroupRequest) bool {
	if req.ProtocolType != consumerproto.Type {
		return false
	}
	sum := 0
	for _, p := range req.Protocols {
		n := consumerproto.CountTopics(p.Metadata)
		if n > consumerproto.MaxTopics {
			return true
		}
		sum += n
	}
	if sum <= consumerproto.MaxTopics {
		return false
	}
	topics := make(map[string]struct{})
	for _, p := range req.Protocols {
		if consumerproto.ReadTopics(p.Metadata, topics); len(topics) > consumerproto.MaxTopics {
			return true
		}
	}
	return false
}

func topicsIn(t *kmsg.StreamsGroupHeartbeatRequestTopology) (n int) {
	for i := range t.Subtopologies {
		s := &t.Subtopologies[i]
		n += len(s.SourceTopics) + len(s.StateChangelogTopics) + len(s.RepartitionSourceTopics) + len(s.RepartitionSinkTopics)
	}
	return n
}
