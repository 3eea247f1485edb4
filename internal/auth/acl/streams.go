package acl

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/codec/streamsproto"
)

// streamsHeartbeat denies the whole request if the client may not describe a topic of its topology.
func (d decider) streamsHeartbeat(req *kmsg.StreamsGroupHeartbeatRequest) (Decision, error) {
	var topics []string
	if req.Topology != nil {
		topics = streamsproto.Topology(req.Topology).Topics()
	}
	code, err := d.groupAndTopics(req.Group, topics)
	if code == 0 || err != nil {
		return Decision{}, err
	}
	return Decision{Resp: streamsproto.Refusal(req.Version, code, "")}, nil
}

func (d decider) streamsDescribe(req *kmsg.StreamsGroupDescribeRequest) (Decision, error) {
	type group = kmsg.StreamsGroupDescribeResponseGroup
	remaining := *req
	return describeWithTopics(d, &remaining, &remaining.Groups, req.IncludeAuthorizedOperations, describedGroups[group]{
		of:      func(resp kmsg.Response) *[]group { return &resp.(*kmsg.StreamsGroupDescribeResponse).Groups },
		fields:  func(g *group) (string, int16, *int32) { return g.Group, g.ErrorCode, &g.AuthorizedOperations },
		topics:  topologyTopics,
		refused: refusedStreamsGroup,
	})
}

func refusedStreamsGroup(name string, code int16) kmsg.StreamsGroupDescribeResponseGroup {
	g := kmsg.NewStreamsGroupDescribeResponseGroup()
	g.Group, g.ErrorCode = name, code
	if code == codeTopicDenied {
		g.ErrorMessage = new("The described group uses topics that the client is not authorized to describe.")
	}
	return g
}

func topologyTopics(g *kmsg.StreamsGroupDescribeResponseGroup) []string {
	if g.Topology == nil {
		return nil
	}
	return streamsproto.Described(g.Topology).Topics()
}
