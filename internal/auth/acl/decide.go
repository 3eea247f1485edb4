package acl

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Verdict is the result of checking one permission.
type Verdict uint8

// The verdicts. Unknown means that Kafka cannot be reached, and no earlier verdict is cached.
const (
	Allowed Verdict = iota
	Denied
	Unknown
	// Hidden comes only from a [Probe] for READ on a topic whose operations Metadata does not show. [HiddenProbes] resolve it.
	Hidden
)

// Authorizer checks the permissions of a request's client.
type Authorizer interface {
	// Authorize returns a verdict for each name.
	Authorize(kind Kind, op Operation, names []string) ([]Verdict, error)
	// TopicName returns the name of the topic with an id. The verdict is Denied if there is none, and Unknown if Kafka cannot be
	// reached.
	TopicName(id [16]byte) (string, Verdict)
}

// Decision is the result of authorizing a request. The zero value serves it unchanged.
type Decision struct {
	Resp      kmsg.Response                              // the complete response; nothing is left to serve
	Remaining kmsg.Request                               // the authorized part of the request; nil: all of it
	Finish    func(kmsg.Response) (kmsg.Response, error) // completes the response to Remaining; may be nil
}

// Decide checks the permissions that a request needs, in Kafka's order. It does not modify the request, but Remaining shares memory with
// it.
func Decide(req kmsg.Request, authorizer Authorizer) (Decision, error) {
	rule, ok := Table[req.Key()]
	if !ok {
		return Decision{}, fmt.Errorf("no ACL rule for %s", kmsg.NameForKey(req.Key()))
	}
	d := decider{rule, authorizer}
	switch r := req.(type) {
	case *kmsg.FindCoordinatorRequest:
		return d.findCoordinator(r)
	case *kmsg.SyncGroupRequest:
		if r.Version >= 5 && (r.ProtocolType == nil || r.Protocol == nil) {
			return Decision{}, nil // Kafka rejects this before it checks ACLs
		}
		return d.member(r, r.Group)
	case *kmsg.JoinGroupRequest:
		return d.member(r, r.Group)
	case *kmsg.HeartbeatRequest:
		return d.member(r, r.Group)
	case *kmsg.LeaveGroupRequest:
		return d.member(r, r.Group)
	case *kmsg.ConsumerGroupHeartbeatRequest:
		return d.consumerHeartbeat(r)
	case *kmsg.ConsumerGroupDescribeRequest:
		return d.consumerDescribe(r)
	case *kmsg.StreamsGroupHeartbeatRequest:
		return d.streamsHeartbeat(r)
	case *kmsg.StreamsGroupDescribeRequest:
		return d.streamsDescribe(r)
	case *kmsg.StreamsGroupTopologyDescriptionUpdateRequest:
		return d.member(r, r.Group)
	case *kmsg.OffsetCommitRequest:
		return d.offsetCommit(r)
	case *kmsg.TxnOffsetCommitRequest:
		return d.txnOffsetCommit(r)
	case *kmsg.OffsetFetchRequest:
		if r.Version < 8 {
			return d.offsetFetch(r)
		}
		return d.offsetFetchMany(r)
	case *kmsg.OffsetDeleteRequest:
		return d.offsetDelete(r)
	case *kmsg.DescribeGroupsRequest:
		return d.describeGroups(r)
	case *kmsg.ListGroupsRequest:
		return d.listGroups(r)
	case *kmsg.DeleteGroupsRequest:
		return d.deleteGroups(r)
	}
	return Decision{}, fmt.Errorf("no ACL check is implemented for %s", kmsg.NameForKey(req.Key()))
}

type decider struct {
	rule       Rule
	authorizer Authorizer
}

// groups returns the error code for each group; 0 is none.
func (d decider) groups(names []string) ([]int16, error) {
	return d.codes(Group, d.rule.Group, names, codeGroupDenied)
}

func (d decider) group(name string) (int16, error) {
	codes, err := d.groups([]string{name})
	if err != nil {
		return 0, err
	}
	return codes[0], nil
}

// topics returns the error code for each topic. retry is not 0 if a verdict is unknown: then nothing is served, as clients retry a whole
// request.
func (d decider) topics(names []string) (codes []int16, retry int16, err error) {
	codes, err = d.codes(Topic, d.rule.Topic, names, codeTopicDenied)
	for _, code := range codes {
		if code == d.rule.Retry {
			retry = code
		}
	}
	return codes, retry, err
}

func (d decider) codes(kind Kind, op Operation, names []string, denied int16) ([]int16, error) {
	if len(names) == 0 {
		return nil, nil
	}
	verdicts, err := d.authorizer.Authorize(kind, op, names)
	if err != nil {
		return nil, err
	}
	codes := make([]int16, len(names))
	for i, v := range verdicts {
		switch v {
		case Allowed:
		case Denied:
			codes[i] = denied
		case Unknown, Hidden:
			codes[i] = d.rule.Retry
		}
	}
	return codes, nil
}

// member authorizes JoinGroup, SyncGroup, Heartbeat and LeaveGroup.
func (d decider) member(req kmsg.Request, group string) (Decision, error) {
	code, err := d.group(group)
	if code == 0 || err != nil {
		return Decision{}, err
	}
	resp := req.ResponseKind()
	switch r := resp.(type) {
	case *kmsg.JoinGroupResponse:
		r.ErrorCode, r.Generation = code, -1
	case *kmsg.SyncGroupResponse:
		r.ErrorCode, r.MemberAssignment = code, []byte{}
	case *kmsg.HeartbeatResponse:
		r.ErrorCode = code
	case *kmsg.LeaveGroupResponse:
		r.ErrorCode = code
	case *kmsg.StreamsGroupTopologyDescriptionUpdateResponse:
		r.ErrorCode = code
	}
	return Decision{Resp: resp}, nil
}

// findCoordinator leaves the request whole: it is served from memory, and denied entries are overwritten afterwards.
func (d decider) findCoordinator(req *kmsg.FindCoordinatorRequest) (Decision, error) {
	const ofGroups = 0
	if req.Version > 0 && req.CoordinatorType != ofGroups {
		return Decision{}, nil
	}
	keys := req.CoordinatorKeys
	if req.Version < 4 {
		keys = []string{req.CoordinatorKey}
	}
	codes, err := d.groups(keys)
	if err != nil || countAllowed(codes) == len(codes) {
		return Decision{}, err
	}
	return Decision{Finish: func(partial kmsg.Response) (kmsg.Response, error) {
		resp := partial.(*kmsg.FindCoordinatorResponse)
		if req.Version < 4 {
			text := findCoordinatorMessages[codes[0]]
			resp.ErrorCode, resp.ErrorMessage, resp.NodeID, resp.Host, resp.Port = codes[0], &text, -1, "", -1
			return resp, nil
		}
		for i := range resp.Coordinators {
			if codes[i] != 0 {
				none := ""
				c := &resp.Coordinators[i]
				c.ErrorCode, c.ErrorMessage, c.NodeID, c.Host, c.Port = codes[i], &none, -1, "", -1
			}
		}
		return resp, nil
	}}, nil
}

// findCoordinatorMessages are Kafka's messages for these error codes; librdkafka shows them.
var findCoordinatorMessages = map[int16]string{
	codeGroupDenied:  "Group authorization failed.",
	codeNotAvailable: "The coordinator is not available.",
}

// countAllowed counts the codes that are 0.
func countAllowed(codes []int16) (n int) {
	for _, code := range codes {
		if code == 0 {
			n++
		}
	}
	return n
}
