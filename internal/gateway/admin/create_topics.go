package admin

import (
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/wire"
)

// viewCreateTopics handles a CreateTopics request that declares a view, or uses a view's name. Its other topics go to Kafka first, so
// that a view can be declared together with its topic.
func (cn *Conn) viewCreateTopics(h wire.Header, body []byte) (wire.Verdict, error) {
	if cn.cfg.Views == nil {
		return wire.Verdict{Pass: true}, nil
	}
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.CreateTopicsRequest)
	var own []kmsg.CreateTopicsRequestTopic
	forwarded := *req
	forwarded.Topics = nil
	for _, t := range req.Topics {
		if declaresView(&t) || cn.cfg.Metadata.Views().Named(t.Topic) != nil {
			own = append(own, t)
		} else {
			forwarded.Topics = append(forwarded.Topics, t)
		}
	}
	if own == nil {
		return wire.Verdict{Pass: true}, nil
	}
	brokerResp, err := cn.forwardRemaining(h.ClientID, &forwarded, forwarded.Topics != nil)
	if err != nil {
		return wire.Verdict{}, err
	}
	resp := brokerResp.(*kmsg.CreateTopicsResponse)
	for i := range own {
		t, err := cn.createView(h.ClientID, req, &own[i])
		if err != nil {
			return wire.Verdict{}, err
		}
		resp.Topics = append(resp.Topics, t)
	}
	return wire.Verdict{Resp: resp}, nil
}

func isViewConfig(c kmsg.CreateTopicsRequestTopicConfig) bool {
	return slices.Contains([]string{view.ConfigOf, view.ConfigFactor, view.ConfigListed, view.ConfigUpdate}, c.Name)
}

func declaresView(t *kmsg.CreateTopicsRequestTopic) bool {
	return slices.ContainsFunc(t.Configs, isViewConfig)
}

// The wait for a new topic's metadata to reach the broker.
const (
	topicPollInterval = 20 * time.Millisecond
	maxTopicWait      = 30 * time.Second // also if the client's timeout is longer
)

// sourceTopic returns the metadata of a view's source topic. If the controller has created the topic and the broker does not know it
// yet, the call waits up to the client's timeout.
func (cn *Conn) sourceTopic(clientID, name string, timeoutMillis int32) (*kmsg.MetadataResponseTopic, *refusal, error) {
	end := time.Now().Add(min(time.Duration(timeoutMillis)*time.Millisecond, maxTopicWait))
	for first := true; ; first = false {
		found, refused, err := cn.checkTopicAccess(clientID, name, messages.OperationRead)
		if refused != nil || err != nil || found.ErrorCode != errcode.UnknownTopic && len(found.Partitions) > 0 {
			return found, refused, err
		}
		if first {
			requested := kmsg.NewCreateTopicsRequestTopic()
			requested.Topic = name
			requested.NumPartitions = 1
			requested.ReplicationFactor = 1
			free, err := cn.validateName(clientID, &requested)
			if err != nil {
				return nil, nil, err
			}
			if free == nil { // The name is free. An error, such as a missing ACL, would prove nothing.
				return found, nil, nil
			}
		}
		if !time.Now().Before(end) || !await.Sleep(cn.cfg.Context, topicPollInterval) {
			return found, nil, nil
		}
	}
}

// createView creates or updates one view, and returns its entry of the response.
func (cn *Conn) createView(clientID string, req *kmsg.CreateTopicsRequest, t *kmsg.CreateTopicsRequestTopic) (kmsg.CreateTopicsResponseTopic, error) {
	out := kmsg.NewCreateTopicsResponseTopic()
	out.Topic = t.Topic
	out.NumPartitions = -1
	out.ReplicationFactor = -1
	change, refused, err := cn.planView(clientID, t, req.TimeoutMillis)
	if err != nil {
		return out, err
	}
	if refused == nil && !req.ValidateOnly {
		refused = cn.change(req.TimeoutMillis, func(ctx context.Context) error { return change.apply(ctx, cn.cfg.Views, cn.cfg.Metadata) })
	}
	if refused != nil {
		out.ErrorCode, out.ErrorMessage = refused.code, &refused.text
		return out, nil
	}
	v := &change.View
	if createdView := cn.cfg.Metadata.Views().Named(v.Name); createdView != nil {
		out.TopicID = createdView.ID
	}
	out.NumPartitions, out.ReplicationFactor = v.Size(), change.replicas
	for _, c := range viewConfigs(v) {
		shown := kmsg.NewCreateTopicsResponseTopicConfig()
		shown.Name = c.Name
		shown.Value = c.Value
		shown.ReadOnly = c.ReadOnly
		shown.Source = int8(c.Source)
		out.Configs = append(out.Configs, shown)
	}
	return out, nil
}

// planView returns the change that a topic of a CreateTopics request declares, after checking with Kafka that the client may create a
// topic of this name and read the source topic.
func (cn *Conn) planView(clientID string, t *kmsg.CreateTopicsRequestTopic, timeoutMillis int32) (*viewChange, *refusal, error) {
	views := cn.cfg.Metadata.Views()
	c, refused := declaredView(t, views.Named(t.Topic))
	if refused != nil {
		return nil, refused, nil
	}
	// Kafka checks ACLs before it checks that the name is free, so a real topic with the view's name does not prevent an update.
	if refused, err := cn.validateName(clientID, t); err != nil || refused != nil && (c.existing == nil || refused.code != kerr.TopicAlreadyExists.Code) {
		return nil, refused, err
	}
	if views.Named(c.Topic) != nil {
		return nil, refusef(kerr.InvalidConfig, "%s: %s is a view itself", view.ConfigOf, c.Topic), nil
	}
	topic, refused, err := cn.sourceTopic(clientID, c.Topic, timeoutMillis)
	switch {
	case refused != nil || err != nil:
		return nil, refused, err
	case topic.ErrorCode == errcode.UnknownTopic || len(topic.Partitions) == 0:
		return nil, refusef(kerr.InvalidConfig, "%s: there is no topic %s", view.ConfigOf, c.Topic), nil
	case topic.IsInternal:
		return nil, refusef(kerr.InvalidConfig, "%s: %s is an internal topic of Kafka", view.ConfigOf, c.Topic), nil
	}
	c.replicas = int16(len(topic.Partitions[0].Replicas))
	if c.existing == nil {
		c.TopicID, c.Partitions = topic.TopicID, int32(len(topic.Partitions))
	} else if refused := c.follow(topic.TopicID, int32(len(topic.Partitions))); refused != nil {
		return nil, refused, nil
	} else {
		views = views.Without(c.Name)
	}
	checked := c.View
	checked.ID = [16]byte{1} // the registry gives the real one
	if err := views.Admits(&checked); err != nil {
		return nil, changeRefusal(err), nil
	}
	if t.NumPartitions != -1 && t.NumPartitions != c.Size() {
		return nil, refusef(kerr.InvalidPartitions, "%s has %d partitions, so a view of it with factor %d has %d, not %d",
			c.Topic, c.RealPartitions(), c.Factor, c.Size(), t.NumPartitions), nil
	}
	return c, nil, nil
}

// declaredView reads the settings of a declaration; existing is the view that has the name.
func declaredView(t *kmsg.CreateTopicsRequestTopic, existing *view.View) (*viewChange, *refusal) {
	if updatesView(t) {
		return declaredUpdate(t, existing)
	}
	if existing != nil {
		return nil, refusef(kerr.TopicAlreadyExists, "a view of this name exists already: it shows %s", existing.Topic)
	}
	v := &viewChange{Name: t.Topic}
	for _, c := range t.Configs {
		value := ""
		if c.Value != nil {
			value = *c.Value
		}
		switch c.Name {
		case view.ConfigOf:
			if !kafka.LegalTopic(value) {
				return nil, refusef(kerr.InvalidConfig, "%s: %q is not a valid topic name", c.Name, value)
			}
			v.Topic = value
		case view.ConfigFactor:
			n, err := strconv.ParseInt(value, 10, 32)
			if err != nil {
				return nil, refusef(kerr.InvalidConfig, "%s: %q is not a 32-bit integer", c.Name, value)
			}
			v.Factor = int32(n)
		case view.ConfigListed:
			var refused *refusal
			v.Listed, refused = boolSetting(c)
			if refused != nil {
				return nil, refused
			}
		default:
			return nil, refusef(kerr.InvalidConfig, "a view has no setting %s: it shows the records of its topic", c.Name)
		}
	}
	if v.Topic == "" || !slices.ContainsFunc(t.Configs, func(c kmsg.CreateTopicsRequestTopicConfig) bool { return c.Name == view.ConfigFactor }) {
		return nil, refusef(kerr.InvalidConfig, "a view needs both settings, %s and %s", view.ConfigOf, view.ConfigFactor)
	}
	if len(t.ReplicaAssignment) > 0 {
		return nil, refusef(kerr.InvalidReplicaAssignment, "a view has no replicas of its own")
	}
	return v, nil
}

// boolSetting reads a setting as Kafka reads one of the type boolean.
func boolSetting(c kmsg.CreateTopicsRequestTopicConfig) (bool, *refusal) {
	if c.Value == nil || !strings.EqualFold(*c.Value, "true") && !strings.EqualFold(*c.Value, "false") {
		return false, refusef(kerr.InvalidConfig, "%s must be true or false", c.Name)
	}
	return strings.EqualFold(*c.Value, "true"), nil
}

// validateName checks, with a validate-only CreateTopics, whether the client could create a topic of the view's name.
func (cn *Conn) validateName(clientID string, t *kmsg.CreateTopicsRequestTopic) (*refusal, error) {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.ValidateOnly = true
	requested := *t
	requested.Configs = nil
	req.Topics = append(req.Topics, requested)
	msg, err := cn.roundTripNewest(clientID, req)
	if err != nil {
		return refuseOnBrokerError(err)
	}
	resp := msg.(*kmsg.CreateTopicsResponse)
	if len(resp.Topics) != 1 {
		return errNoResponse, nil
	}
	if a := &resp.Topics[0]; a.ErrorCode != 0 {
		refused := &refusal{code: a.ErrorCode, text: errcode.Text(a.ErrorCode)}
		if a.ErrorMessage != nil {
			refused.text = *a.ErrorMessage
		}
		return refused, nil
	}
	return nil, nil
}
