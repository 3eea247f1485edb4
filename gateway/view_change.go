package gateway

import (
	"context"
	"errors"
	"fmt"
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

// refusal is the error of one topic in a response, with a message for the operator.
type refusal struct {
	code int16
	text string
}

func refusef(code *kerr.Error, format string, args ...any) *refusal {
	return &refusal{code.Code, fmt.Sprintf(format, args...)}
}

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

// errNoResponse is the error of a topic whose request needed a response from Kafka and got none.
var errNoResponse = refusef(kerr.RequestTimedOut, "Kafka does not respond: try again later")

// refuseOnBrokerError maps the error of a RoundTrip to errNoResponse. Only a lost login stays an error, which closes the client's
// connection.
func refuseOnBrokerError(err error) (*refusal, error) {
	if errors.Is(err, messages.ErrLostLogin) {
		return nil, err
	}
	return errNoResponse, nil
}

// change runs a change of the views within the client's timeout.
func (u *upstream) change(timeoutMillis int32, do func(ctx context.Context) error) *refusal {
	ctx, cancel := u.WithTimeout(time.Duration(timeoutMillis) * time.Millisecond)
	defer cancel()
	return changeRefusal(do(ctx))
}

// checkTopicAccess returns a topic's metadata if Kafka authorizes the client for the operation. A topic that does not exist has the
// error UNKNOWN_TOPIC_OR_PARTITION; Kafka applies the ACLs to its name all the same.
func (u *upstream) checkTopicAccess(clientID, name string, operation int32) (*kmsg.MetadataResponseTopic, *refusal, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation, req.IncludeTopicAuthorizedOperations = false, true
	t := kmsg.NewMetadataRequestTopic()
	t.Topic = &name
	req.Topics = append(req.Topics, t)
	msg, err := u.roundTripNewest(clientID, req)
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

// roundTripNewest is RoundTrip with the newest version of the request that the broker supports.
func (u *upstream) roundTripNewest(clientID string, req kmsg.Request) (kmsg.Response, error) {
	version, err := u.ForwardedVersion(req.Key())
	if err != nil {
		return nil, err
	}
	req.SetVersion(min(version, req.MaxVersion()))
	return u.RoundTrip(clientID, req)
}

// forwardRemaining forwards a request from which the views have been removed; if nothing remains, the response is empty. An error closes
// the connection, as for a request without views.
func (u *upstream) forwardRemaining(clientID string, req kmsg.Request, remains bool) (kmsg.Response, error) {
	if !remains {
		return req.ResponseKind(), nil
	}
	return u.RoundTrip(clientID, req)
}
