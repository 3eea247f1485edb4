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
	beat, err := (&kmsg.HeartbeatRequest{Group: probeGroup, MemberID: probeGroup}).RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	if beat.ErrorCode == kerr.GroupAuthorizationFailed.Code {
		missing = append(missing, "READ on all groups")
	}
	deleted, err := (&kmsg.OffsetDeleteRequest{Group: probeGroup}).RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	if deleted.ErrorCode == kerr.GroupAuthorizationFailed.Code {
		missing = append(missing, "DELETE on all groups")
	}
	topics, err := c.unreadableTopics(ctx)
	if len(topics) > 0 {
		missing = append(missing, fmt.Sprintf("READ on %d of the topics, such as %s", len(topics), strings.Join(topics[:min(3, len(topics))], ", ")))
	}
	return missing, err
}

func (c Client) unreadableTopics(ctx context.Context) (names []string, err error) {
	resp, err := (&kmsg.MetadataRequest{IncludeTopicAuthorizedOperations: true}).RequestWith(ctx, c)
	if err != nil {
		return nil, err
	}
	for _, t := range resp.Topics {
		if reported := t.AuthorizedOperations >= 0; reported && t.Topic != nil && !t.IsInternal && t.AuthorizedOperations&(1<<kmsg.ACLOperationRead) == 0 {
			names = append(names, *t.Topic)
		}
	}
	slices.Sort(names)
	return names, nil
}
