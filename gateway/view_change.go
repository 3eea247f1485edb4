package gateway

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/view"
)

// Views changes the views of all daemons. Its errors wrap those of package view; after any other it is not known whether the change was
// made.
type Views interface {
	// Create makes a view and gives it an id.
	Create(ctx context.Context, v view.View) error
	// Update makes a view what v says. If v has the view's id, the view keeps its numbers, and grows to as many real partitions as starts
	// has log starts. If v has no id, the view gets a new one: it is renumbered or, with starts nil, bound to a topic that was created anew.
	Update(ctx context.Context, v view.View, starts []int64) error
	Delete(ctx context.Context, name string) error
}

// Operations on a topic that Kafka allows to a client, as bits.
const (
	operationRead   = 1 << 3
	operationWrite  = 1 << 4
	operationDelete = 1 << 6
)

var operationWords = map[int32]string{operationRead: "read", operationDelete: "delete"}

// refusal is an error of one topic in an answer, with a sentence for the operator.
type refusal struct {
	code int16
	text string
}

func refusef(code *kerr.Error, format string, args ...any) *refusal {
	return &refusal{code.Code, fmt.Sprintf(format, args...)}
}

// changeRefusal returns what a client is told of a change that was not made, or perhaps not; nil if it was.
func changeRefusal(err error) *refusal {
	code := kerr.RequestTimedOut // what Kafka says when the outcome is not known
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

// errKafkaSilent is told of what needs Kafka's word and does not get it.
var errKafkaSilent = refusef(kerr.RequestTimedOut, "Kafka does not answer: try again when it does")

// unanswered returns what a client is told when Kafka could not be asked. An error closes its connection: the login has gone.
func unanswered(err error) (*refusal, error) {
	if errors.Is(err, errLostLogin) {
		return nil, err
	}
	return errKafkaSilent, nil
}

// change makes a change of the views that a client waits for so long.
func (u *upstream) change(timeoutMillis int32, do func(ctx context.Context) error) *refusal {
	ctx, closed := u.untilClosed()
	defer closed()
	ctx, cancel := context.WithTimeout(ctx, time.Duration(timeoutMillis)*time.Millisecond)
	defer cancel()
	return changeRefusal(do(ctx))
}

// permitted asks Kafka for a topic and whether the client may do something with it, on the client's own connection. The topic's error
// is UNKNOWN_TOPIC_OR_PARTITION if there is none; Kafka knows the client's rights to its name all the same.
func (u *upstream) permitted(clientID, name string, operation int32) (*kmsg.MetadataResponseTopic, *refusal, error) {
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation, req.IncludeTopicAuthorizedOperations = false, true
	t := kmsg.NewMetadataRequestTopic()
	t.Topic = &name
	req.Topics = append(req.Topics, t)
	msg, err := u.question(clientID, req)
	if err != nil {
		refused, err := unanswered(err)
		return nil, refused, err
	}
	found := answered(msg.(*kmsg.MetadataResponse), &name, [16]byte{})
	switch {
	case found == nil:
		return nil, errKafkaSilent, nil
	case found.ErrorCode == kerr.TopicAuthorizationFailed.Code,
		(found.ErrorCode == 0 || found.ErrorCode == codeUnknownTopic) && found.AuthorizedOperations&operation == 0:
		return nil, refusef(kerr.TopicAuthorizationFailed, "Kafka does not let you %s the topic %s", operationWords[operation], name), nil
	}
	return found, nil, nil
}

// question is roundTrip with the newest version of a request that the broker has.
func (u *upstream) question(clientID string, req kmsg.Request) (kmsg.Response, error) {
	version, err := u.srv.dir.newest(req.Key(), u.broker)
	if err != nil {
		return nil, err
	}
	req.SetVersion(min(version, req.MaxVersion()))
	return u.roundTrip(clientID, req)
}

// askRemaining has Kafka answer a request from which the views have been removed; if nothing remains, the answer is empty. An error
// closes the connection, as for a request without views.
func (u *upstream) askRemaining(clientID string, req kmsg.Request, remains bool) (kmsg.Response, error) {
	if !remains {
		return req.ResponseKind(), nil
	}
	return u.roundTrip(clientID, req)
}
