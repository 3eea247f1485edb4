package acl

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// consumerHeartbeat denies the whole request if the client may not describe one of its topics.
func (d decider) consumerHeartbeat(req *kmsg.ConsumerGroupHeartbeatRequest) (Decision, error) {
	code, err := d.group(req.Group)
	if code == 0 && err == nil {
		code, err = d.allTopics(req.SubscribedTopicNames)
	}
	if code == 0 || err != nil {
		return Decision{}, err
	}
	return Decision{Resp: &kmsg.ConsumerGroupHeartbeatResponse{Version: req.Version, ErrorCode: code}}, nil
}

// allTopics returns one error code for topics that are needed together.
func (d decider) allTopics(names []string) (int16, error) {
	codes, retry, err := d.topics(names)
	if slices.Contains(codes, codeTopicDenied) {
		return codeTopicDenied, err
	}
	return retry, err
}

// consumerDescribe puts denied groups first in the response. A group is also denied if its members are assigned a topic that the client
// may not describe.
func (d decider) consumerDescribe(req *kmsg.ConsumerGroupDescribeRequest) (Decision, error) {
	codes, err := d.groups(req.Groups)
	if err != nil {
		return Decision{}, err
	}
	refused := req.ResponseKind().(*kmsg.ConsumerGroupDescribeResponse)
	remaining := *req
	remaining.Groups = nil
	for i, name := range req.Groups {
		if codes[i] == 0 {
			remaining.Groups = append(remaining.Groups, name)
		} else {
			refused.Groups = append(refused.Groups, refusedConsumerGroup(name, codes[i]))
		}
	}
	if remaining.Groups == nil {
		return Decision{Resp: refused}, nil
	}
	var allowedOps map[string]int32
	if req.IncludeAuthorizedOperations {
		if allowedOps, err = d.operations(remaining.Groups); err != nil {
			return Decision{}, err
		}
	}
	return Decision{Remaining: &remaining, Finish: func(partial kmsg.Response) (kmsg.Response, error) {
		out := partial.(*kmsg.ConsumerGroupDescribeResponse)
		for i := range out.Groups {
			g := &out.Groups[i]
			switch code, err := d.allTopics(assignedTopics(g)); {
			case err != nil:
				return nil, err
			case code != 0:
				*g = refusedConsumerGroup(g.Group, code)
			case allowedOps != nil && g.ErrorCode == 0:
				g.AuthorizedOperations = allowedOps[g.Group]
			}
		}
		out.Groups = append(refused.Groups, out.Groups...)
		return out, nil
	}}, nil
}

func refusedConsumerGroup(name string, code int16) kmsg.ConsumerGroupDescribeResponseGroup {
	g := kmsg.NewConsumerGroupDescribeResponseGroup()
	g.Group, g.ErrorCode = name, code
	if code == codeTopicDenied {
		g.ErrorMessage = new("The group has described topic(s) that the client is not authorized to describe.")
	}
	return g
}

func assignedTopics(g *kmsg.ConsumerGroupDescribeResponseGroup) (names []string) {
	for i := range g.Members {
		for _, t := range slices.Concat(g.Members[i].Assignment.TopicPartitions, g.Members[i].TargetAssignment.TopicPartitions) {
			names = append(names, t.Topic)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
