package migrate

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// probeMember is a member id that no group has.
const probeMember = "coordinatord-check"

// MayDelete reports whether the client's user has DELETE on a group. It deletes the offsets of no topic.
func (c Client) MayDelete(ctx context.Context, group string) (bool, error) {
	return c.allows(ctx, &kmsg.OffsetDeleteRequest{Group: group}, func(resp kmsg.Response) int16 { return resp.(*kmsg.OffsetDeleteResponse).ErrorCode })
}

// MayJoin reports whether the client's user has READ on a group. It sends the heartbeat of an unknown member, which changes nothing.
func (c Client) MayJoin(ctx context.Context, group string) (bool, error) {
	beat := &kmsg.HeartbeatRequest{Group: group, MemberID: probeMember}
	return c.allows(ctx, beat, func(resp kmsg.Response) int16 { return resp.(*kmsg.HeartbeatResponse).ErrorCode })
}

// allows sends a probe to any broker. Each authorizes it before it looks for the group, so Kafka needs no offsets topic yet.
func (c Client) allows(ctx context.Context, probe kmsg.Request, codeOf func(kmsg.Response) int16) (bool, error) {
	var failed error
	for _, broker := range append(c.DiscoveredBrokers(), c.SeedBrokers()...) {
		resp, err := broker.Request(ctx, probe)
		if err == nil {
			return codeOf(resp) != kerr.GroupAuthorizationFailed.Code, nil
		}
		failed = err
	}
	return false, failed
}

// TopicRights describes the topics that a user may describe, without internal ones. A topic whose operations the broker does not report
// is neither readable nor unreadable.
type TopicRights struct {
	Readable   int
	Unreadable []string // sorted
	WithoutIDs bool     // some have no topic id
}

// MissingACL names the ACL for the unreadable topics.
func (s TopicRights) MissingACL() string {
	return fmt.Sprintf("READ on %d of the topics, such as %s", len(s.Unreadable), strings.Join(s.Unreadable[:min(3, len(s.Unreadable))], ", "))
}

// ListTopicRights lists some topics, or else all, as the client's user.
func (c Client) ListTopicRights(ctx context.Context, topics ...string) (s TopicRights, err error) {
	req := kmsg.MetadataRequest{IncludeTopicAuthorizedOperations: true}
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	resp, err := req.RequestWith(ctx, c)
	if err != nil {
		return s, err
	}
	for _, t := range resp.Topics {
		if t.Topic == nil || t.IsInternal {
			continue
		}
		s.WithoutIDs = s.WithoutIDs || t.ErrorCode == 0 && t.TopicID == [16]byte{}
		switch {
		case t.ErrorCode == kerr.TopicAuthorizationFailed.Code:
			s.Unreadable = append(s.Unreadable, *t.Topic)
		case t.AuthorizedOperations < 0, t.ErrorCode == kerr.UnknownTopicOrPartition.Code:
		case t.AuthorizedOperations&(1<<kmsg.ACLOperationRead) == 0:
			s.Unreadable = append(s.Unreadable, *t.Topic)
		default:
			s.Readable++
		}
	}
	slices.Sort(s.Unreadable)
	return s, nil
}
