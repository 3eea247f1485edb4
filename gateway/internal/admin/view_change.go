package admin

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/gateway/internal/errcode"
	"github.com/coordinatord/coordinatord/gateway/internal/messages"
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
	case errors.Is(err, view.ErrBehind):
		code = kerr.UnsupportedVersion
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
