package admin

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/gateway/errcode"
	"github.com/coordinatord/coordinatord/internal/gateway/messages"
	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/internal/view"
)

// Views changes the views of all daemons. Its errors wrap the errors of package view; after any other error the outcome is unknown.
type Views interface {
	// Create creates a view and assigns its id.
	Create(ctx context.Context, v view.View) error
	// Update replaces a view with v. If v has the view's id, the view keeps its partition numbers, and grows to as many real partitions
	// as starts has log start offsets. If v has no id, the view gets a new one: it is renumbered or, with starts nil, bound to a
	// recreated topic.
	Update(ctx context.Context, v view.View, starts []int64) error
	Delete(ctx context.Context, name string) error
}

var operationWords = map[int32]string{messages.OperationRead: "read", messages.OperationDelete: "delete"}

// changeRefusal maps an error of [Views] to Kafka's error code; nil stays nil.
func changeRefusal(err error) *refusal {
	code := kerr.RequestTimedOut // Kafka's error for an unknown outcome
	switch {
	case err == nil:
		return nil
	case errors.Is(err, view.ErrExists):
		code = kerr.TopicAlreadyExists
	case errors.Is(err, view.ErrUnknown):
		code = kerr.UnknownTopicOrPartition
	case errors.Is(err, view.ErrInvalid):
		code = kerr.InvalidConfig
	case errors.Is(err, view.ErrFull):
		code = kerr.InvalidPartitions
	case errors.Is(err, view.ErrRead):
		code = kerr.GroupSubscribedToTopic
	}
	return refusef(code, "%v", err)
}

// change runs a change of the views within the client's timeout.
func (cn *Conn) change(timeoutMillis int32, do func(ctx context.Context) error) *refusal {
	ctx, cancel := cn.upstream.WithTimeout(time.Duration(timeoutMillis) * time.Millisecond)
	defer cancel()
	return changeRefusal(do(ctx))
}

// checkTopicAccess returns a topic's metadata if Kafka authorizes the client for the operation. A topic that does not exist has the
// error UNKNOWN_TOPIC_OR_PARTITION; Kafka applies the ACLs to its name all the same.
func (cn *Conn) checkTopicAccess(clientID, name string, operation int32) (*kmsg.MetadataResponseTopic, *refusal, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation, req.IncludeTopicAuthorizedOperations = false, true
	t := kmsg.NewMetadataRequestTopic()
	t.Topic = &name
	req.Topics = append(req.Topics, t)
	msg, err := cn.roundTripNewest(clientID, req)
	if err != nil {
		refused, err := refuseOnBrokerError(err)
		return nil, refused, err
	}
	found := messages.FindTopic(msg.(*kmsg.MetadataResponse), &name, [16]byte{})
	switch {
	case found == nil:
		return nil, errNoResponse, nil
	case found.ErrorCode == kerr.TopicAuthorizationFailed.Code,
		(found.ErrorCode == 0 || found.ErrorCode == errcode.UnknownTopic) && found.AuthorizedOperations&operation == 0:
		return nil, refusef(kerr.TopicAuthorizationFailed, "not authorized to %s the topic %s", operationWords[operation], name), nil
	}
	return found, nil, nil
}

// updatesView reports whether a topic of a CreateTopics request updates a view.
func updatesView(t *kmsg.CreateTopicsRequestTopic) bool {
	return slices.ContainsFunc(t.Configs, func(c kmsg.CreateTopicsRequestTopicConfig) bool { return c.Name == view.ConfigUpdate })
}

// viewChange is the creation or update that a topic of a CreateTopics request declares.
type viewChange struct {
	view.View            // the target state; without an id if it gets a new one
	existing  *view.View // the view that is updated; nil: one is created
	renumber  bool
	replicas  int16
}

// declaredUpdate reads the settings of an update; existing is the view that has the name.
func declaredUpdate(t *kmsg.CreateTopicsRequestTopic, existing *view.View) (*viewChange, *refusal) {
	if existing == nil {
		return nil, refusef(kerr.UnknownTopicOrPartition, "there is no view %s", t.Topic)
	}
	c := &viewChange{View: *existing, existing: existing}
	for _, setting := range t.Configs {
		var refused *refusal
		switch setting.Name {
		case view.ConfigUpdate:
		case view.ConfigRenumber:
			c.renumber, refused = boolSetting(setting)
		case view.ConfigListed:
			c.Listed, refused = boolSetting(setting)
		default:
			refused = refusef(kerr.InvalidConfig, "%s takes only %s and %s: a view keeps its topic and its factor",
				view.ConfigUpdate, view.ConfigRenumber, view.ConfigListed)
		}
		if refused != nil {
			return nil, refused
		}
	}
	return c, nil
}

// follow adapts an updated view to the current state of its topic. The view keeps its id and its partition numbers, unless the topic was
// recreated or renumbering is requested.
func (c *viewChange) follow(topicID [16]byte, partitions int32) *refusal {
	same := !kafka.Recreated(c.existing, topicID, partitions)
	if same {
		partitions = max(partitions, c.existing.RealPartitions()) // the broker may lag
	}
	if same && (!c.renumber || partitions == c.existing.Partitions) {
		grown, err := c.Grow(partitions)
		c.View = grown
		return changeRefusal(err)
	}
	c.renumber = same
	c.ID, c.TopicID, c.Partitions, c.Growths = [16]byte{}, topicID, partitions, nil
	return nil
}

// apply makes the change.
func (c *viewChange) apply(ctx context.Context, views Views, d *kafka.Directory) error {
	if c.existing == nil {
		return views.Create(ctx, c.View)
	}
	if err := d.RefreshTopics(ctx, []string{c.Topic}, nil); err != nil {
		return err
	}
	if c.ID == c.existing.ID {
		return views.Update(ctx, c.View, d.NewLogStarts(ctx, c.existing, c.RealPartitions()))
	}
	if !c.renumber {
		return views.Update(ctx, c.View, nil)
	}
	// Groups without a committed offset resume at the log start offsets.
	queries := make([]kafka.OffsetRequest, c.Partitions)
	for i := range queries {
		queries[i] = kafka.OffsetRequest{Topic: c.Topic, ID: c.TopicID, Partition: int32(i), At: kafka.AtEarliest}
	}
	starts := make([]int64, c.Partitions)
	for i, a := range d.ListOffsets(ctx, queries) {
		if a.Err != nil {
			return fmt.Errorf("cannot get the log start offset of partition %d of %s: %w", i, c.Topic, a.Err)
		}
		starts[i] = a.Offset
	}
	return views.Update(ctx, c.View, starts)
}
