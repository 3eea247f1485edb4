package gateway

import (
	"context"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/kafka/view"
	"github.com/coordinatord/coordinatord/wire"
)

// viewCreateTopics answers a CreateTopics request that declares views, or takes the name of one. Its other topics go to Kafka first, so
// that a view can be declared together with its topic.
func (u *upstream) viewCreateTopics(h wire.Header, body []byte) (wire.Verdict, error) {
	if u.srv.cfg.Views == nil {
		return wire.Verdict{Pass: true}, nil
	}
	msg, err := wire.Decode(h.Key, h.Version, body)
	if err != nil {
		return wire.Verdict{}, err
	}
	req := msg.(*kmsg.CreateTopicsRequest)
	var own []kmsg.CreateTopicsRequestTopic
	askRemaining := *req
	askRemaining.Topics = nil
	for _, t := range req.Topics {
		if declaresView(&t) || u.srv.dir.known.Views().Named(t.Topic) != nil {
			own = append(own, t)
		} else {
			askRemaining.Topics = append(askRemaining.Topics, t)
		}
	}
	if own == nil {
		return wire.Verdict{Pass: true}, nil
	}
	answer, err := u.askRemaining(h.ClientID, &askRemaining, askRemaining.Topics != nil)
	if err != nil {
		return wire.Verdict{}, err
	}
	resp := answer.(*kmsg.CreateTopicsResponse)
	for i := range own {
		t, err := u.createView(h.ClientID, req, &own[i])
		if err != nil {
			return wire.Verdict{}, err
		}
		resp.Topics = append(resp.Topics, t)
	}
	return wire.Verdict{Resp: resp}, nil
}

func isViewConfig(c kmsg.CreateTopicsRequestTopicConfig) bool {
	return c.Name == view.ConfigOf || c.Name == view.ConfigFactor || c.Name == view.ConfigUpdate
}

func declaresView(t *kmsg.CreateTopicsRequestTopic) bool {
	return slices.ContainsFunc(t.Configs, isViewConfig)
}

// Waiting for the broker to hear of a topic that the controller has made.
const (
	awaitPause    = 20 * time.Millisecond
	awaitPatience = 30 * time.Second // at most, whatever the client allows
)

// topicBehind returns the topic that a view is to show. If the controller has created the topic and the broker does not know it
// yet, the call waits up to the client's time-out.
func (u *upstream) topicBehind(clientID, name string, timeoutMillis int32) (*kmsg.MetadataResponseTopic, *refusal, error) {
	end := time.Now().Add(min(time.Duration(timeoutMillis)*time.Millisecond, awaitPatience))
	for first := true; ; first = false {
		found, refused, err := u.permitted(clientID, name, operationRead)
		if refused != nil || err != nil || found.ErrorCode != codeUnknownTopic && len(found.Partitions) > 0 {
			return found, refused, err
		}
		if first {
			asked := kmsg.NewCreateTopicsRequestTopic()
			asked.Topic, asked.NumPartitions, asked.ReplicationFactor = name, 1, 1
			free, err := u.askName(clientID, &asked)
			if err != nil {
				return nil, nil, err
			}
			if free == nil { // The name is free. A refusal, such as a missing right, would prove nothing.
				return found, nil, nil
			}
		}
		if !time.Now().Before(end) || !kafka.Sleep(u.srv.ctx, awaitPause) {
			return found, nil, nil
		}
	}
}

// createView makes one view and returns its part of the answer.
func (u *upstream) createView(clientID string, req *kmsg.CreateTopicsRequest, t *kmsg.CreateTopicsRequestTopic) (kmsg.CreateTopicsResponseTopic, error) {
	out := kmsg.NewCreateTopicsResponseTopic()
	out.Topic, out.NumPartitions, out.ReplicationFactor = t.Topic, -1, -1
	v, replicas, refused, err := u.newView(clientID, t, req.TimeoutMillis)
	if err != nil {
		return out, err
	}
	if refused == nil && !req.ValidateOnly {
		refused = u.change(req.TimeoutMillis, func(ctx context.Context) error {
			if updatesView(t) {
				return u.updateView(ctx, v)
			}
			return u.srv.cfg.Views.Create(ctx, *v)
		})
	}
	if refused != nil {
		out.ErrorCode, out.ErrorMessage = refused.code, &refused.text
		return out, nil
	}
	if made := u.srv.dir.known.Views().Named(v.Name); made != nil {
		out.TopicID = made.ID
	}
	out.NumPartitions, out.ReplicationFactor = v.Size(), replicas
	for _, c := range viewConfigs(v) {
		shown := kmsg.NewCreateTopicsResponseTopicConfig()
		shown.Name, shown.Value, shown.ReadOnly, shown.Source = c.Name, c.Value, c.ReadOnly, int8(c.Source)
		out.Configs = append(out.Configs, shown)
	}
	return out, nil
}

// newView returns the view that a topic of a CreateTopics request declares, and the replicas that its partitions have, after Kafka has
// said that the client may create a topic of this name and read the one behind it.
func (u *upstream) newView(clientID string, t *kmsg.CreateTopicsRequestTopic, timeoutMillis int32) (*view.View, int16, *refusal, error) {
	views := u.srv.dir.known.Views()
	known, update := views.Named(t.Topic), updatesView(t)
	if known != nil && !update {
		return nil, 0, refusef(kerr.TopicAlreadyExists, "a view of this name exists already: it shows %s", known.Topic), nil
	}
	v, refused := declaredView(t, known)
	if refused != nil {
		return nil, 0, refused, nil
	}
	if refused, err := u.askName(clientID, t); refused != nil || err != nil {
		return nil, 0, refused, err
	}
	if views.Named(v.Topic) != nil {
		return nil, 0, refusef(kerr.InvalidConfig, "%s: %s is a view itself", view.ConfigOf, v.Topic), nil
	}
	topic, refused, err := u.topicBehind(clientID, v.Topic, timeoutMillis)
	switch {
	case refused != nil || err != nil:
		return nil, 0, refused, err
	case topic.ErrorCode == codeUnknownTopic || len(topic.Partitions) == 0:
		return nil, 0, refusef(kerr.InvalidConfig, "%s: there is no topic %s", view.ConfigOf, v.Topic), nil
	case topic.IsInternal:
		return nil, 0, refusef(kerr.InvalidConfig, "%s: the topic %s is Kafka's own", view.ConfigOf, v.Topic), nil
	}
	v.ID, v.TopicID, v.Partitions = [16]byte{1}, topic.TopicID, int32(len(topic.Partitions)) // the registry gives the view another id
	if update {
		views = views.Without(v.Name)
	}
	if err := views.Admits(v); err != nil {
		return nil, 0, changeRefusal(err), nil
	}
	if t.NumPartitions != -1 && t.NumPartitions != v.Size() {
		return nil, 0, refusef(kerr.InvalidPartitions, "%s has %d partitions, so a view of it with factor %d has %d, not %d",
			v.Topic, v.Partitions, v.Factor, v.Size(), t.NumPartitions), nil
	}
	return v, int16(len(topic.Partitions[0].Replicas)), nil, nil
}

// declaredView reads the settings of a declaration; known is the view that has the name.
func declaredView(t *kmsg.CreateTopicsRequestTopic, known *view.View) (*view.View, *refusal) {
	v := &view.View{Name: t.Topic}
	if updatesView(t) {
		switch {
		case len(t.Configs) > 1:
			return nil, refusef(kerr.InvalidConfig, "%s stands alone: a view keeps its topic and its factor", view.ConfigUpdate)
		case known == nil:
			return nil, refusef(kerr.UnknownTopicOrPartition, "there is no view %s", t.Topic)
		}
		v.Topic, v.Factor = known.Topic, known.Factor
		return v, nil
	}
	for _, c := range t.Configs {
		value := ""
		if c.Value != nil {
			value = *c.Value
		}
		switch c.Name {
		case view.ConfigOf:
			if !kafka.LegalTopic(value) {
				return nil, refusef(kerr.InvalidConfig, "%s: %q is no name of a topic", c.Name, value)
			}
			v.Topic = value
		case view.ConfigFactor:
			n, err := strconv.ParseInt(value, 10, 32)
			if err != nil {
				return nil, refusef(kerr.InvalidConfig, "%s: %q is no number that a view could have", c.Name, value)
			}
			v.Factor = int32(n)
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

// askName asks Kafka whether the client could create a topic of the view's name, without creating it.
func (u *upstream) askName(clientID string, t *kmsg.CreateTopicsRequestTopic) (*refusal, error) {
	req := kmsg.NewPtrCreateTopicsRequest()
	req.ValidateOnly = true
	asked := *t
	asked.Configs = nil
	req.Topics = append(req.Topics, asked)
	msg, err := u.question(clientID, req)
	if err != nil {
		return unanswered(err)
	}
	resp := msg.(*kmsg.CreateTopicsResponse)
	if len(resp.Topics) != 1 {
		return errKafkaSilent, nil
	}
	if a := &resp.Topics[0]; a.ErrorCode != 0 {
		refused := &refusal{code: a.ErrorCode, text: errorText(a.ErrorCode)}
		if a.ErrorMessage != nil {
			refused.text = *a.ErrorMessage
		}
		return refused, nil
	}
	return nil, nil
}
