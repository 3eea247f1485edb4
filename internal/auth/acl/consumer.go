package acl

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// consumerHeartbeat denies the whole request if the client may not describe one of its topics.
func (d decider) consumerHeartbeat(req *kmsg.ConsumerGroupHeartbeatRequest) (Decision, error) {
	code, err := d.groupAndTopics(req.Group, req.SubscribedTopicNames)
	if code == 0 || err != nil {
		return Decision{}, err
	}
	return Decision{Resp: &kmsg.ConsumerGroupHeartbeatResponse{Version: req.Version, ErrorCode: code}}, nil
}

// groupAndTopics returns one error code for a group and the topics that its member names.
func (d decider) groupAndTopics(group string, topics []string) (int16, error) {
	if code, err := d.group(group); code != 0 || err != nil {
		return code, err
	}
	return d.allTopics(topics)
}

// allTopics returns one error code for topics that are needed together.
func (d decider) allTopics(names []string) (int16, error) {
	codes, retry, err := d.topics(names)
	if slices.Contains(codes, codeTopicDenied) {
		return codeTopicDenied, err
	}
	return retry, err
}

func (d decider) consumerDescribe(req *kmsg.ConsumerGroupDescribeRequest) (Decision, error) {
	type group = kmsg.ConsumerGroupDescribeResponseGroup
	remaining := *req
	return describeWithTopics(d, &remaining, &remaining.Groups, req.IncludeAuthorizedOperations, describedGroups[group]{
		of:      func(resp kmsg.Response) *[]group { return &resp.(*kmsg.ConsumerGroupDescribeResponse).Groups },
		fields:  func(g *group) (string, int16, *int32) { return g.Group, g.ErrorCode, &g.AuthorizedOperations },
		topics:  assignedTopics,
		refused: refusedConsumerGroup,
	})
}

// describedGroups gives access to the groups, of type G, in a response of ConsumerGroupDescribe or StreamsGroupDescribe.
type describedGroups[G any] struct {
	of      func(kmsg.Response) *[]G
	fields  func(*G) (name string, code int16, operations *int32)
	topics  func(*G) []string // may repeat names
	refused func(name string, code int16) G
}

// describeWithTopics puts denied groups first in the response. A group is also denied if it uses a topic that the client may not
// describe. remaining is a copy of the request, and names points to its groups.
func describeWithTopics[G any](d decider, remaining kmsg.Request, names *[]string, withOperations bool, groups describedGroups[G]) (Decision, error) {
	requested := *names
	codes, err := d.groups(requested)
	if err != nil {
		return Decision{}, err
	}
	var refused []G
	*names = nil
	for i, name := range requested {
		if codes[i] == 0 {
			*names = append(*names, name)
		} else {
			refused = append(refused, groups.refused(name, codes[i]))
		}
	}
	if *names == nil {
		resp := remaining.ResponseKind()
		*groups.of(resp) = refused
		return Decision{Resp: resp}, nil
	}
	var allowedOps map[string]int32
	if withOperations {
		if allowedOps, err = d.operations(*names); err != nil {
			return Decision{}, err
		}
	}
	return Decision{Remaining: remaining, Finish: func(resp kmsg.Response) (kmsg.Response, error) {
		described := *groups.of(resp)
		for i := range described {
			name, groupCode, operations := groups.fields(&described[i])
			topics := groups.topics(&described[i])
			slices.Sort(topics)
			switch code, err := d.allTopics(slices.Compact(topics)); {
			case err != nil:
				return nil, err
			case code != 0:
				described[i] = groups.refused(name, code)
			case allowedOps != nil && groupCode == 0:
				*operations = allowedOps[name]
			}
		}
		*groups.of(resp) = slices.Concat(refused, described)
		return resp, nil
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
	return names
}
