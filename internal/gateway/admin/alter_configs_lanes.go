package admin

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
	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

// LaneAdmin reads and changes the lanes and the parked keys of groups, at the leader.
type LaneAdmin interface {
	KeyAdmin
	// UpdateLanes changes the switch of a group, which need not exist. After any error but [laneconfig.ErrRefused], the outcome is
	// unknown.
	UpdateLanes(ctx context.Context, group string, update lane.Update) error
	ListLanes(ctx context.Context) (laneconfig.Groups, error)
	CheckLanes(ctx context.Context, group string) (laneconfig.Report, error)
	// Pause makes a change, unless that is nil, and returns the group's pause or nil. Its errors are like those of a [KeyAdmin].
	Pause(ctx context.Context, group, user string, c *laneconfig.PauseChange) (*laneconfig.Pause, error)
}

// laneSwitchTimeout bounds the wait for the leader. It is below the request timeouts of clients.
const laneSwitchTimeout = 8 * time.Second

// switchesLanes reports whether a resource names the lane mode of a group, an option, or a parked key.
func (cn *Conn) switchesLanes(r *kmsg.IncrementalAlterConfigsRequestResource) bool {
	return cn.cfg.LaneSwitch != nil && r.ResourceType == kmsg.ConfigResourceTypeGroupConfig &&
		slices.ContainsFunc(r.Configs, func(c kmsg.IncrementalAlterConfigsRequestResourceConfig) bool { return isLaneConfig(c.Name) })
}

func isLaneConfig(name string) bool {
	return slices.Contains(laneconfig.Writable, name) || slices.Contains(laneconfig.Modifiers, name) || name == laneconfig.ParkedKeys ||
		name == laneconfig.Paused
}

// switchLanes serves a resource for which switchesLanes holds. An error closes the client's connection.
func (cn *Conn) switchLanes(clientID string, r *kmsg.IncrementalAlterConfigsRequestResource, validateOnly bool) (*refusal, error) {
	if r.Configs[0].Name == laneconfig.ParkedKeys {
		return cn.changeKey(clientID, r, validateOnly)
	}
	if r.Configs[0].Name == laneconfig.Paused {
		return cn.changePause(clientID, r, validateOnly)
	}
	update, refused := requestedUpdate(r)
	if refused != nil {
		return refused, nil
	}
	if refused, err := cn.mayAlterGroup(clientID, r.ResourceName); refused != nil || err != nil {
		return refused, err
	}
	if refused, err := cn.maySkipTo(clientID, r.ResourceName, &update); refused != nil || err != nil {
		return refused, err
	}
	if refused, err := cn.mayAlterTopics(clientID, update.DeadLetterTopics); refused != nil || err != nil || validateOnly {
		return refused, err
	}
	ctx, cancel := cn.upstream.WithTimeout(laneSwitchTimeout)
	defer cancel()
	switch err := cn.cfg.LaneSwitch.UpdateLanes(ctx, r.ResourceName, update); {
	case errors.Is(err, laneconfig.ErrRefused):
		return refusef(kerr.InvalidConfig, "%v", err), nil
	case err != nil:
		return refusef(kerr.RequestTimedOut, "the mode may or may not be stored: %v", err), nil
	}
	fields := []zap.Field{zap.String("group", r.ResourceName), zap.String("by", cn.upstream.ClientName(clientID))}
	if update.Keep&lane.FieldMode == 0 {
		cn.cfg.Log.Info("a client has set the lane mode of a group", append(fields, zap.Stringer("mode", update.Mode))...)
	}
	for _, c := range r.Configs {
		if c.Name != laneconfig.Mode && !slices.Contains(laneconfig.Modifiers, c.Name) {
			value, _ := (&laneconfig.Group{Options: update.Options}).Config(c.Name)
			cn.cfg.Log.Info("a client has set a lane option of a group", append(fields, zap.String(c.Name, value))...)
		}
	}
	return nil, nil
}

func requestedUpdate(r *kmsg.IncrementalAlterConfigsRequestResource) (lane.Update, *refusal) {
	update := laneconfig.NoChange()
	if !validGroupResource(r.ResourceName) {
		return update, errGroupResource
	}
	for _, c := range r.Configs {
		switch {
		case !isLaneConfig(c.Name): // Kafka and the daemon could not change them atomically
			return update, refusef(kerr.InvalidRequest, "%s and its options must be the only configs of their group in a request", laneconfig.Mode)
		case c.Op == kmsg.IncrementalAlterConfigOpDelete:
			c.Value = nil
		case c.Op != kmsg.IncrementalAlterConfigOpSet || c.Value == nil:
			return update, refusef(kerr.InvalidConfig, "%s can only be set to a value, or be deleted", c.Name)
		}
		if err := laneconfig.Set(&update, c.Name, c.Value); err != nil {
			return update, refusef(kerr.InvalidConfig, "%v", err)
		}
	}
	return update, nil
}

// mayAlterTopics has Kafka authorize ALTER_CONFIGS on topics, which need not exist. A right on the group is not enough for a change
// of the partition count that clients of these topics see.
func (cn *Conn) mayAlterTopics(clientID string, topics []string) (*refusal, error) {
	if len(topics) == 0 {
		return nil, nil
	}
	req := &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: true}
	for _, topic := range topics {
		req.Resources = append(req.Resources, kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic})
	}
	msg, err := cn.roundTripNewest(clientID, req)
	if err != nil {
		return refuseOnBrokerError(err)
	}
	results := msg.(*kmsg.IncrementalAlterConfigsResponse).Resources
	if len(results) != len(topics) {
		return errNoResponse, nil
	}
	for _, r := range results {
		switch r.ErrorCode {
		case errcode.None, kerr.UnknownTopicOrPartition.Code: // Kafka authorizes before it looks for the topic
		case kerr.TopicAuthorizationFailed.Code:
			return refusef(kerr.TopicAuthorizationFailed, "not authorized: the user needs the operation ALTER_CONFIGS on the topic %s", r.ResourceName), nil
		default:
			return groupRefusal(r.ErrorCode, r.ErrorMessage, kmsg.ACLOperationAlterConfigs.String()), nil
		}
	}
	return nil, nil
}

var errGroupResource = refusef(kerr.InvalidRequest, "the name of a group must be 1 to %d bytes of UTF-8", math.MaxInt16)

// validGroupResource reports whether Kafka can authorize the name: it replaces invalid UTF-8, and cannot parse longer strings.
func validGroupResource(name string) bool {
	return name != "" && len(name) <= math.MaxInt16 && utf8.ValidString(name)
}

// mayAlterGroup has Kafka authorize ALTER_CONFIGS on a group, by validating an empty change on the client's own connection.
func (cn *Conn) mayAlterGroup(clientID, group string) (*refusal, error) {
	if cn.lacksGroupConfigs() {
		return cn.mayUseGroup(clientID, group, acl.Delete)
	}
	msg, err := cn.roundTripNewest(clientID, &kmsg.IncrementalAlterConfigsRequest{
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
func (cn *Conn) lacksGroupConfigs() bool {
	metadata := cn.cfg.Metadata
	return metadata.Versions(cn.brokerID) != nil && metadata.MaxVersion(int16(kmsg.ConsumerGroupHeartbeat), cn.brokerID) < 1
}

// mayUseGroup checks an operation as the group APIs do. It stands in for the operations on configs, which older brokers cannot check.
func (cn *Conn) mayUseGroup(clientID, group string, op acl.Operation) (*refusal, error) {
	if !cn.cfg.GroupACLs {
		return nil, nil
	}
	verdicts, err := cn.acls.Authorizer(clientID).Authorize(acl.Group, op, []string{group})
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
	case code == errcode.None:
		return nil
	case code == kerr.GroupAuthorizationFailed.Code:
		return refusef(kerr.GroupAuthorizationFailed, "not authorized: the user needs the operation %s on the group", operation)
	case message == nil || *message == "":
		message = new(kerr.ErrorForCode(code).Error())
	}
	return &refusal{code, "Kafka cannot check the permission: " + *message}
}
