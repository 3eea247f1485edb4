package acl

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Verdict is what is known of a right.
type Verdict uint8

// Unknown is the verdict while Kafka cannot be asked and has not said anything before.
const (
	Allowed Verdict = iota
	Denied
	Unknown
	// Hidden is only a [Probe]'s verdict, on READ of a topic that the client may not describe. [HiddenProbes] then tell.
	Hidden
)

// Authorizer says what the client of a request may do.
type Authorizer interface {
	// Authorize returns a verdict for each name.
	Authorize(kind Kind, op Operation, names []string) ([]Verdict, error)
	// TopicName returns the name of the topic with an id: Denied if there is none, Unknown if nobody can say.
	TopicName(id [16]byte) (string, Verdict)
}

// Decision is what becomes of a request. The zero value: it is served as it is.
type Decision struct {
	Resp   kmsg.Response                              // the answer; there is nothing left to be served
	Rest   kmsg.Request                               // what is left to be served; nil: everything
	Finish func(kmsg.Response) (kmsg.Response, error) // makes the client's answer of the one to the rest; nil: it is that
}

// Decide asks for the rights that a request takes, in Kafka's order. The request is not changed, but shares its parts with what is
// left of it.
func Decide(req kmsg.Request, authorizer Authorizer) (Decision, error) {
	rule, ok := Table[req.Key()]
	if !ok {
		return Decision{}, fmt.Errorf("nobody says which rights %s takes", kmsg.NameForKey(req.Key()))
	}
	d := decider{rule, authorizer}
	switch r := req.(type) {
	case *kmsg.FindCoordinatorRequest:
		return d.findCoordinator(r)
	case *kmsg.SyncGroupRequest:
		if r.Version >= 5 && (r.ProtocolType == nil || r.Protocol == nil) {
			return Decision{}, nil // refused for that, before any right is asked for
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
	return Decision{}, fmt.Errorf("nobody says how %s is refused", kmsg.NameForKey(req.Key()))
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

// topics returns the error code for each topic. away is not 0 if the right to one of them cannot be told: then nothing is served, as
// clients try a whole request again.
func (d decider) topics(names []string) (codes []int16, away int16, err error) {
	codes, err = d.codes(Topic, d.rule.Topic, names, codeTopicDenied)
	for _, code := range codes {
		if code == d.rule.Away {
			away = code
		}
	}
	return codes, away, err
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
			codes[i] = d.rule.Away
		}
	}
	return codes, nil
}

// member decides on what members of one group ask.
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
	}
	return Decision{Resp: resp}, nil
}

// findCoordinator leaves the request whole: it is answered from memory, and the refusals are written over that.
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
	if err != nil || served(codes) == len(codes) {
		return Decision{}, err
	}
	return Decision{Finish: func(answer kmsg.Response) (kmsg.Response, error) {
		resp := answer.(*kmsg.FindCoordinatorResponse)
		if req.Version < 4 {
			text := findTexts[codes[0]]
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

// findTexts are what Kafka says beside the codes of FindCoordinator; librdkafka shows it.
var findTexts = map[int16]string{
	codeGroupDenied:  "Group authorization failed.",
	codeNotAvailable: "The coordinator is not available.",
}

// served counts the codes that are none.
func served(codes []int16) (n int) {
	for _, code := range codes {
		if code == 0 {
			n++
		}
	}
	return n
}
