package gateway

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

// LaneSwitch sets and reads the lane modes of groups at the leader.
type LaneSwitch interface {
	// SetLanes stores the mode of a group, which need not exist. After an error that wraps none of package laneconfig, the outcome is
	// unknown.
	SetLanes(ctx context.Context, group string, mode lane.Mode) error
	ListLanes(ctx context.Context) (laneconfig.Groups, error)
}

// laneSwitchTimeout bounds the wait for the leader. It is below the request timeouts of clients.
const laneSwitchTimeout = 8 * time.Second

// switchesLanes reports whether a resource names the lane mode of a group.
func (u *upstream) switchesLanes(r *kmsg.IncrementalAlterConfigsRequestResource) bool {
	return u.srv.cfg.LaneSwitch != nil && r.ResourceType == kmsg.ConfigResourceTypeGroupConfig &&
		slices.ContainsFunc(r.Configs, func(c kmsg.IncrementalAlterConfigsRequestResourceConfig) bool { return c.Name == laneconfig.Mode })
}

// switchLanes serves a resource for which switchesLanes holds. An error closes the client's connection.
func (u *upstream) switchLanes(clientID string, r *kmsg.IncrementalAlterConfigsRequestResource, validateOnly bool) (*refusal, error) {
	mode, refused := requestedMode(r)
	if refused != nil {
		return refused, nil
	}
	if refused, err := u.mayAlterGroup(clientID, r.ResourceName); refused != nil || err != nil || validateOnly {
		return refused, err
	}
	ctx, closed := u.untilClosed()
	defer closed()
	ctx, cancel := context.WithTimeout(ctx, laneSwitchTimeout)
	defer cancel()
	switch err := u.srv.cfg.LaneSwitch.SetLanes(ctx, r.ResourceName, mode); {
	case errors.Is(err, laneconfig.ErrRefused):
		return refusef(kerr.InvalidConfig, "%v", err), nil
	case errors.Is(err, laneconfig.ErrBehind):
		return refusef(kerr.UnsupportedVersion, "%v", err), nil
	case err != nil:
		return refusef(kerr.RequestTimedOut, "the mode may or may not be stored: %v", err), nil
	}
	u.srv.log.Info("a client has set the lane mode of a group", zap.String("group", r.ResourceName), zap.Stringer("mode", mode),
		zap.String("by", u.clientName(clientID)))
	return nil, nil
}

func requestedMode(r *kmsg.IncrementalAlterConfigsRequestResource) (lane.Mode, *refusal) {
	c := &r.Configs[0]
	switch {
	case !validGroupResource(r.ResourceName):
		return 0, errGroupResource
	case len(r.Configs) > 1: // Kafka and the daemon could not change them atomically
		return 0, refusef(kerr.InvalidRequest, "%s must be the only config of its group in a request", laneconfig.Mode)
	case c.Op == kmsg.IncrementalAlterConfigOpDelete:
		return lane.Default, nil
	case c.Op == kmsg.IncrementalAlterConfigOpSet && c.Value != nil:
		if mode, ok := laneconfig.ParseMode(*c.Value); ok {
			return mode, nil
		}
	}
	return 0, refusef(kerr.InvalidConfig, "%s can be set to on, no-merge or off, or be deleted", laneconfig.Mode)
}

var errGroupResource = refusef(kerr.InvalidRequest, "the name of a group must be 1 to %d bytes of UTF-8", math.MaxInt16)

// validGroupResource reports whether Kafka can authorize the name: it replaces invalid UTF-8, and cannot parse longer strings.
func validGroupResource(name string) bool {
	return name != "" && len(name) <= math.MaxInt16 && utf8.ValidString(name)
}

// mayAlterGroup has Kafka authorize ALTER_CONFIGS on a group, by validating an empty change on the client's own connection.
func (u *upstream) mayAlterGroup(clientID, group string) (*refusal, error) {
	if u.lacksGroupConfigs() {
		return u.mayUseGroup(clientID, group, acl.Delete)
	}
	msg, err := u.roundTripNewest(clientID, &kmsg.IncrementalAlterConfigsRequest{
		ValidateOnly: true,
		Resources:    []kmsg.IncrementalAlterConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group}},
	})
	if err != nil {
		return refuseOnBrokerError(err)
	}
	results := msg.(*kmsg.IncrementalAlterConfigsResponse).Resources
	if len(results) != 1 {
		return errNoResponse, nil
	}
	return groupRefusal(results[0].ErrorCode, results[0].ErrorMessage, kmsg.ACLOperationAlterConfigs.String()), nil
}

// lacksGroupConfigs reports whether the broker is known to be older than Kafka 4.0, which brought group configs together with version 1
// of ConsumerGroupHeartbeat.
func (u *upstream) lacksGroupConfigs() bool {
	metadata := u.srv.dir.metadata
	return metadata.Versions(u.broker) != nil && metadata.MaxVersion(int16(kmsg.ConsumerGroupHeartbeat), u.broker) < 1
}

// mayUseGroup checks an operation as the group APIs do. It stands in for the operations on configs, which older brokers cannot check.
func (u *upstream) mayUseGroup(clientID, group string, op acl.Operation) (*refusal, error) {
	if u.srv.cfg.Rights.Mode == RightsOff {
		return nil, nil
	}
	verdicts, err := clientAuthorizer{u, clientID}.Authorize(acl.Group, op, []string{group})
	switch {
	case err != nil:
		return nil, err
	case verdicts[0] == acl.Allowed:
		return nil, nil
	case verdicts[0] == acl.Denied:
		return groupRefusal(kerr.GroupAuthorizationFailed.Code, nil, op.String()), nil
	}
	return errNoResponse, nil
}

// groupRefusal turns Kafka's result for a group resource into a refusal; nil if there is no error.
func groupRefusal(code int16, message *string, operation string) *refusal {
	switch {
	case code == codeNone:
		return nil
	case code == kerr.GroupAuthorizationFailed.Code:
		return refusef(kerr.GroupAuthorizationFailed, "not authorized: the user needs the operation %s on the group", operation)
	case message == nil || *message == "":
		message = new(kerr.ErrorForCode(code).Error())
	}
	return &refusal{code, "Kafka cannot check the permission: " + *message}
}
