// Package scaleclient reads and changes the record of a scaled application, through a daemon's Kafka port.
package scaleclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// Codes are the error codes by which a daemon reports the errors of package scale.
var Codes = map[*kerr.Error]error{
	kerr.InvalidConfig:        scale.ErrRefused,
	kerr.InvalidUpdateVersion: scale.ErrStale,
	kerr.RebalanceInProgress:  scale.ErrWaiting,
}

// Client sends each request once. An error that wraps none of package scale may pass, as during an election.
type Client struct{ Daemon kmsg.Requestor }

// Status returns the leader's knowledge of an application. It includes every change that succeeded before the call.
func (c Client) Status(ctx context.Context, app string) (scale.Status, error) {
	return c.describe(ctx, app, scale.Config)
}

// Offsets returns the committed offsets of all tasks in an input of the application's record.
func (c Client) Offsets(ctx context.Context, app, input string) ([]scale.Offset, error) {
	status, err := c.describe(ctx, app, scale.OffsetsConfig+input)
	return status.Offsets, err
}

// Versions returns those of Kafka Streams that the daemons have seen in a classic application since they started.
func (c Client) Versions(ctx context.Context, app string) ([]scale.Sighting, error) {
	status, err := c.describe(ctx, app, scale.VersionsConfig)
	return status.Versions, err
}

func (c Client) describe(ctx context.Context, app, config string) (status scale.Status, err error) {
	req := &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: app, ConfigNames: []string{config}},
	}}
	resp, err := req.RequestWith(ctx, c.Daemon)
	if err != nil {
		return status, err
	}
	for _, r := range resp.Resources {
		if r.ErrorCode != 0 && r.ErrorCode != kerr.InvalidRequest.Code { // Kafka before 4.0 has no group configs
			return status, errorOf(r.ErrorCode, r.ErrorMessage)
		}
		var text []byte
		for i := range r.Configs {
			if part := &r.Configs[i]; part.Name == scale.Config && part.Value != nil {
				text = append(text, *part.Value...)
			}
		}
		if text != nil {
			err = json.Unmarshal(text, &status)
			return status, err
		}
	}
	return status, scale.Refusef("the server is Kafka itself, or a daemon of a release without streams scale: name a daemon in --bootstrap")
}

// Change has the leader make a change. After an error that wraps none of package scale, and after [scale.ErrStale], [Client.Status] tells
// whether it is stored.
func (c Client) Change(ctx context.Context, change *scale.Change) error {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: change.Name}
	for _, part := range Parts(change) {
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: scale.Config, Value: &part})
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	switch resp, err := req.RequestWith(ctx, c.Daemon); {
	case err != nil:
		return err
	case len(resp.Resources) != 1:
		return errors.New("the daemon's response omits the application")
	case resp.Resources[0].ErrorCode != 0:
		return errorOf(resp.Resources[0].ErrorCode, resp.Resources[0].ErrorMessage)
	}
	return nil
}

// maxPart is below the limit of a string in Kafka's protocol.
const maxPart = 32_000

// Parts returns a status or a change as JSON, in parts that each fit the value of one config.
func Parts(value any) (parts []string) {
	text, _ := json.Marshal(value) // strings and numbers always encode
	for len(text) > maxPart {
		parts = append(parts, string(text[:maxPart]))
		text = text[maxPart:]
	}
	return append(parts, string(text))
}

// responseError has the daemon's words for an error.
type responseError struct {
	text string
	kind error
}

func (e responseError) Error() string { return e.text }
func (e responseError) Unwrap() error { return e.kind }

func errorOf(code int16, message *string) error {
	cause := kerr.TypedErrorForCode(code)
	switch kind := Codes[cause]; {
	case message == nil:
		return cause
	case kind != nil:
		return responseError{*message, kind}
	case code == kerr.GroupAuthorizationFailed.Code, code == kerr.TopicAuthorizationFailed.Code:
		return scale.Refusef("%s", *message)
	}
	return fmt.Errorf("%s: %s", cause.Message, *message)
}
