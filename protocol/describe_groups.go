package protocol

// DescribeGroups, key 15.
//
//	v0  group ids
//	v1  throttle time in the response
//	v2  throttling after the response
//	v3  authorized operations, when asked for (KIP-430)
//	v4  group instance ids of the members (KIP-345)
//	v5  flexible
//	v6  an error message for each group; a missing group is GROUP_ID_NOT_FOUND rather than "Dead" (KIP-1043)

import (
	"math"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

const (
	describeGroupsMessage = 6
	describeGroupsOps     = 3

	// allGroupOperations has a bit for each operation on groups: READ 3, DELETE 6, DESCRIBE 8, DESCRIBE_CONFIGS 10 and
	// ALTER_CONFIGS 11. Kafka 4.x gives it when it has no authorizer.
	allGroupOperations = 1<<3 | 1<<6 | 1<<8 | 1<<10 | 1<<11
	// noOperations stands for "not asked".
	noOperations = math.MinInt32
)

type describeGroups struct {
	version    int16
	operations bool
	ev         event.Describe
}

func newDescribeGroups(msg *kmsg.DescribeGroupsRequest, client image.Client) *describeGroups {
	client.ID = strings.Clone(client.ID)
	return &describeGroups{
		version:    msg.Version,
		operations: msg.Version >= describeGroupsOps && msg.IncludeAuthorizedOperations,
		ev:         event.Describe{Version: msg.Version, Groups: cloneAll(msg.Groups), Client: client},
	}
}

func (d *describeGroups) Event(id event.ReqID) event.Event {
	d.ev.Req = id
	return d.ev
}

func (d *describeGroups) Answer(res event.Result) kmsg.Response {
	r := res.(event.DescribeResult)
	resp := kmsg.NewPtrDescribeGroupsResponse()
	resp.Version = d.version
	resp.Groups = make([]kmsg.DescribeGroupsResponseGroup, len(r.Groups))
	for i := range r.Groups {
		resp.Groups[i] = d.group(&r.Groups[i])
	}
	return resp
}

func (d *describeGroups) group(g *event.DescribedGroup) kmsg.DescribeGroupsResponseGroup {
	if g.Consumer != nil || g.Streams != nil { // this API knows classic groups only
		g = &event.DescribedGroup{Group: g.Group, State: "Dead", Message: "Group " + g.Group + " is not a classic group."}
		if d.version >= describeGroupsMessage {
			g.Code = image.GroupIDNotFound
		}
	}
	out := kmsg.DescribeGroupsResponseGroup{
		ErrorCode:            int16(g.Code),
		Group:                g.Group,
		State:                g.State,
		ProtocolType:         g.ProtocolType,
		Protocol:             g.Protocol,
		Members:              make([]kmsg.DescribeGroupsResponseGroupMember, len(g.Members)),
		AuthorizedOperations: noOperations,
	}
	if d.version >= describeGroupsMessage && g.Message != "" {
		out.ErrorMessage = &g.Message
	}
	if d.operations && g.Code == image.None {
		out.AuthorizedOperations = allGroupOperations
	}
	for i, m := range g.Members {
		out.Members[i] = kmsg.DescribeGroupsResponseGroupMember{
			MemberID:         m.MemberID,
			InstanceID:       m.InstanceID,
			ClientID:         m.Client.ID,
			ClientHost:       m.Client.Host,
			ProtocolMetadata: m.Metadata,
			MemberAssignment: m.Assignment,
		}
		if m.Shared != nil {
			// An assignment that cannot be encoded was not sent to the member either.
			out.Members[i].MemberAssignment, _ = assignmentBytes(m.Shared)
		}
	}
	return out
}

func (d *describeGroups) Fail(code image.Code) kmsg.Response {
	return d.Answer(undescribed(d.ev.Groups, code))
}

// undescribed gives each group the same error.
func undescribed(groups []string, code image.Code) event.DescribeResult {
	r := event.DescribeResult{Groups: make([]event.DescribedGroup, len(groups))}
	for i, name := range groups {
		r.Groups[i] = event.DescribedGroup{Group: name, Code: code}
	}
	return r
}
