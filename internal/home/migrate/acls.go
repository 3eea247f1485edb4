package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// probeGroup stands for all groups. The requests that name it neither create nor change a group.
const probeGroup = "coordinatord-check"

// MissingACLs names the ACLs that the client's user lacks for adoption and, if mirror is set, for the mirror.
func (c Client) MissingACLs(ctx context.Context, mirror bool) (missing []string, err error) {
	switch err := c.Read(ctx, probeGroup)[probeGroup].Err; {
	case errors.Is(err, kerr.GroupAuthorizationFailed) && mirror:
		return []string{"READ on all groups", "DELETE on all groups"}, nil // either includes DESCRIBE
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		return []string{"DESCRIBE on all groups"}, nil
	case err != nil || !mirror:
		return nil, err
	}
	mayJoin, err := c.MayJoin(ctx, probeGroup)
	if err != nil {
		return nil, err
	}
	if !mayJoin {
		missing = append(missing, "READ on all groups")
	}
	deleted, err := (&kmsg.OffsetDeleteRequest{Group: probeGroup}).RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	if deleted.ErrorCode == kerr.GroupAuthorizationFailed.Code {
		missing = append(missing, "DELETE on all groups")
	}
	topics, err := c.ListTopicRights(ctx)
	if len(topics.Unreadable) > 0 {
		missing = append(missing, topics.MissingACL())
	}
	return missing, err
}

// MayJoin reports whether the client's user has READ on a group. It sends the heartbeat of an unknown member, which changes nothing.
// Any broker authorizes that before it looks for the group, so Kafka needs no offsets topic yet.
func (c Client) MayJoin(ctx context.Context, group string) (bool, error) {
	var failed error
	for _, broker := range append(c.DiscoveredBrokers(), c.SeedBrokers()...) {
		beat, err := (&kmsg.HeartbeatRequest{Group: group, MemberID: probeGroup}).RequestWith(ctx, broker)
		if err == nil {
			return beat.ErrorCode != kerr.GroupAuthorizationFailed.Code, nil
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
