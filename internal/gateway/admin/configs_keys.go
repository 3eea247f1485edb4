package admin

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/auth/acl"
	"github.com/coordinatord/coordinatord/internal/codec/topicname"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

// KeyAdmin is the part of a [LaneAdmin] for parked keys. After any error but a [laneconfig.KeyError], the outcome of a change is unknown.
type KeyAdmin interface {
	ParkedGroups(ctx context.Context) (laneconfig.ParkedGroups, error)
	ListKeys(ctx context.Context, group string) (laneconfig.Keys, error)
	// FindKey returns at least one result, or an error.
	FindKey(ctx context.Context, group string, q laneconfig.KeyQuery) ([]laneconfig.PartitionSlots, error)
	// ChangeKey logs the change with its user.
	ChangeKey(ctx context.Context, group, user string, c laneconfig.KeyChange) error
	// CheckSkipTarget refuses a dead-letter topic that the daemon could not use for a group. It returns the group's topics.
	CheckSkipTarget(ctx context.Context, group, target string) (topics []string, err error)
}

// describesKeys reports whether a resource requests just one config, of parked keys or of the pause.
func describesKeys(r *kmsg.DescribeConfigsRequestResource) bool {
	return len(r.ConfigNames) == 1 &&
		(r.ConfigNames[0] == laneconfig.ParkedKeys || r.ConfigNames[0] == laneconfig.Paused || strings.HasPrefix(r.ConfigNames[0], laneconfig.FindPrefix))
}

// describeKeys serves a resource for which describesKeys holds. An error closes the client's connection.
func (cn *Conn) describeKeys(clientID string, r *kmsg.DescribeConfigsRequestResource) ([]kmsg.DescribeConfigsResponseResource, error) {
	described := kmsg.DescribeConfigsResponseResource{ResourceType: r.ResourceType, ResourceName: r.ResourceName}
	value, refused, err := cn.keyConfig(clientID, r.ResourceName, r.ConfigNames[0])
	if refused != nil {
		described.ErrorCode, described.ErrorMessage = refused.code, &refused.text
	} else {
		described.Configs = append(described.Configs, jsonConfig(r.ConfigNames[0], value))
	}
	return []kmsg.DescribeConfigsResponseResource{described}, err
}

func (cn *Conn) keyConfig(clientID, group, name string) (value any, refused *refusal, err error) {
	if refused, err := cn.mayListKeys(clientID, group); refused != nil || err != nil {
		return nil, refused, err
	}
	if name == laneconfig.Paused {
		value, refused = cn.readPause(group)
		return value, refused, nil
	}
	var q laneconfig.KeyQuery
	text, finds := strings.CutPrefix(name, laneconfig.FindPrefix)
	if valid := !finds || json.Unmarshal([]byte(text), &q) == nil && topicname.Legal(q.Topic); !valid {
		return nil, refusef(kerr.InvalidConfig, "the query does not name a legal topic"), nil
	}
	if finds && q.Number == nil { // the daemon searches with its own login
		if refused, err := cn.mayReadTopic(q.Topic); refused != nil || err != nil {
			return nil, refused, err
		}
	}
	refused = cn.askKeyAdmin(func(ctx context.Context, admin KeyAdmin) (err error) {
		if finds {
			value, err = admin.FindKey(ctx, group, q)
		} else {
			value, err = admin.ListKeys(ctx, group)
		}
		return err
	})
	return value, refused, nil
}

// mayListKeys accepts DESCRIBE on the group, which groups export has, or DESCRIBE_CONFIGS, which lanes disable has.
func (cn *Conn) mayListKeys(clientID, group string) (*refusal, error) {
	if !validGroupResource(group) {
		return errGroupResource, nil
	}
	if refused, err := cn.mayUseGroup(clientID, group, acl.Describe); refused == nil {
		return nil, err
	}
	return cn.mayDescribeGroup(clientID, group)
}

// mayReadTopic checks READ whatever --group-authorization says, as a fetch does.
func (cn *Conn) mayReadTopic(topic string) (*refusal, error) {
	verdicts, err := cn.acls.Verdicts(acl.Topic, acl.Read, []string{topic})
	switch {
	case err != nil || verdicts[0] == acl.Allowed:
		return nil, err
	case verdicts[0] == acl.Unknown:
		return errNoResponse, nil
	}
	return refusef(kerr.TopicAuthorizationFailed, "not authorized: the user needs the operation READ on the topic %s", topic), nil
}

// changeKey serves a resource whose first config is [laneconfig.ParkedKeys]. An error closes the client's connection.
func (cn *Conn) changeKey(clientID string, r *kmsg.IncrementalAlterConfigsRequestResource, validateOnly bool) (*refusal, error) {
	change, refused := requestedKeyChange(r)
	if refused != nil {
		return refused, nil
	}
	if refused, err := cn.mayChangeKey(clientID, r.ResourceName, &change); refused != nil || err != nil || validateOnly {
		return refused, err
	}
	user := cmp.Or(cn.upstream.User(), cn.upstream.ClientName(clientID))
	return cn.askKeyAdmin(func(ctx context.Context, admin KeyAdmin) error {
		return admin.ChangeKey(ctx, r.ResourceName, user, change)
	}), nil
}

func requestedKeyChange(r *kmsg.IncrementalAlterConfigsRequestResource) (laneconfig.KeyChange, *refusal) {
	c := r.Configs[0]
	switch {
	case !validGroupResource(r.ResourceName):
		return laneconfig.KeyChange{}, errGroupResource
	case len(r.Configs) > 1 || c.Op != kmsg.IncrementalAlterConfigOpSet || c.Value == nil:
		return laneconfig.KeyChange{}, refusef(kerr.InvalidConfig, "%s can only be set to a value, as the only config of its group", c.Name)
	}
	change, err := laneconfig.ParseKeyChange(*c.Value)
	if err != nil {
		return change, refusef(kerr.InvalidConfig, "%s: %v", c.Name, err)
	}
	return change, nil
}

// mayChangeKey checks ALTER_CONFIGS on the group. A skip moves an offset, so it also needs the rights of a commit.
func (cn *Conn) mayChangeKey(clientID, group string, c *laneconfig.KeyChange) (*refusal, error) {
	if refused, err := cn.mayAlterGroup(clientID, group); refused != nil || err != nil || c.Op != laneconfig.Skip {
		return refused, err
	}
	if refused, err := cn.mayUseGroup(clientID, group, acl.Read); refused != nil || err != nil {
		return refused, err
	}
	return cn.mayReadTopic(c.Topic)
}

func (cn *Conn) askKeyAdmin(ask func(context.Context, KeyAdmin) error) *refusal {
	ctx, cancel := cn.upstream.WithTimeout(laneSwitchTimeout)
	defer cancel()
	err := ask(ctx, cn.cfg.LaneSwitch)
	if refused, ok := errors.AsType[*laneconfig.KeyError](err); ok {
		return &refusal{refused.Code, refused.Message}
	}
	if err != nil {
		return refusef(kerr.RequestTimedOut, "%v", err)
	}
	return nil
}
