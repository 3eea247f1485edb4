package acl

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// consumerHeartbeat: one topic that the client may not describe refuses the whole request.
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
	codes, away, err := d.topics(names)
	if slices.Contains(codes, codeTopicDenied) {
		return codeTopicDenied, err
	}
	return away, err
}

// consumerDescribe: refused groups come first in the answer. A group is also refused for a topic in the assignments of its members.
func (d decider) consumerDescribe(req *kmsg.ConsumerGroupDescribeRequest) (Decision, error) {
	codes, err := d.groups(req.Groups)
	if err != nil {
		return Decision{}, err
	}
	refused := req.ResponseKind().(*kmsg.ConsumerGroupDescribeResponse)
	rest := *req
	rest.Groups = nil
	for i, name := range req.Groups {
		if codes[i] == 0 {
			rest.Groups = append(rest.Groups, name)
		} else {
			refused.Groups = append(refused.Groups, refusedConsumerGroup(name, codes[i]))
		}
	}
	if rest.Groups == nil {
		return Decision{Resp: refused}, nil
	}
	var may map[string]int32
	if req.IncludeAuthorizedOperations {
		if may, err = d.operations(rest.Groups); err != nil {
			return Decision{}, err
		}
	}
	return Decision{Rest: &rest, Finish: func(answer kmsg.Response) (kmsg.Response, error) {
		out := answer.(*kmsg.ConsumerGroupDescribeResponse)
		for i := range out.Groups {
			g := &out.Groups[i]
			switch code, err := d.allTopics(assignedTopics(g)); {
			case err != nil:
				return nil, err
			case code != 0:
				*g = refusedConsumerGroup(g.Group, code)
			case may != nil && g.ErrorCode == 0:
				g.AuthorizedOperations = may[g.Group]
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
