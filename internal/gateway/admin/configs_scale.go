package admin

import (
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/coordinatord/coordinatord/internal/streams/scale/scaleclient"
)

// ScaleAdmin reads and changes the records of scaled Kafka Streams applications at the leader. After an error that wraps none of package
// scale, the outcome of a change is unknown.
type ScaleAdmin interface {
	ScaleStatus(ctx context.Context, q scale.Query) (scale.Status, error)
	ChangeScale(ctx context.Context, c *scale.Change, user string) error
}

// scaleTimeout bounds the wait for the leader. It is below the request timeouts of clients.
const scaleTimeout = 9 * time.Second

// describeScale serves a request that has nothing but [scale.Config] of one group, and returns nil for any other.
func (cn *Conn) describeScale(clientID string, req *kmsg.DescribeConfigsRequest) (kmsg.Response, error) {
	if cn.cfg.ScaleAdmin == nil || len(req.Resources) != 1 {
		return nil, nil
	}
	r := &req.Resources[0]
	if r.ResourceType != kmsg.ConfigResourceTypeGroupConfig || len(r.ConfigNames) != 1 || !strings.HasPrefix(r.ConfigNames[0], scale.Config) {
		return nil, nil
	}
	refused, err := cn.mayDescribeGroup(clientID, r.ResourceName)
	if err != nil {
		return nil, err
	}
	var status scale.Status
	if refused == nil {
		_, input, _ := strings.Cut(r.ConfigNames[0], scale.OffsetsConfig)
		refused = cn.askScaleAdmin(func(ctx context.Context) (err error) {
			q := scale.Query{Name: strings.Clone(r.ResourceName), OffsetsOf: strings.Clone(input), Versions: r.ConfigNames[0] == scale.VersionsConfig}
			status, err = cn.cfg.ScaleAdmin.ScaleStatus(ctx, q)
			return err
		})
	}
	result := kmsg.DescribeConfigsResponseResource{ResourceType: r.ResourceType, ResourceName: r.ResourceName}
	if refused != nil {
		result.ErrorCode = refused.code
		result.ErrorMessage = &refused.text
	} else {
		for _, part := range scaleclient.Parts(status) {
			result.Configs = append(result.Configs, kmsg.DescribeConfigsResponseResourceConfig{Name: scale.Config, Value: &part, ReadOnly: true})
		}
	}
	return &kmsg.DescribeConfigsResponse{Version: req.Version, Resources: []kmsg.DescribeConfigsResponseResource{result}}, nil
}

// changeScale serves a request that has nothing but [scale.Config] of one group, and returns nil for any other.
func (cn *Conn) changeScale(clientID string, msg kmsg.Request) (kmsg.Response, error) {
	req, ok := msg.(*kmsg.IncrementalAlterConfigsRequest)
	if !ok || cn.cfg.ScaleAdmin == nil || len(req.Resources) != 1 {
		return nil, nil
	}
	r := &req.Resources[0]
	var text []byte
	for _, c := range r.Configs {
		if c.Name != scale.Config || c.Value == nil {
			return nil, nil
		}
		text = append(text, *c.Value...)
	}
	if r.ResourceType != kmsg.ConfigResourceTypeGroupConfig || text == nil {
		return nil, nil
	}
	refused, err := cn.makeScaleChange(clientID, r.ResourceName, text, req.ValidateOnly)
	if err != nil {
		return nil, err
	}
	result := kmsg.IncrementalAlterConfigsResponseResource{ResourceType: r.ResourceType, ResourceName: r.ResourceName}
	if refused != nil {
		result.ErrorCode = refused.code
		result.ErrorMessage = &refused.text
	}
	return &kmsg.IncrementalAlterConfigsResponse{Version: req.Version, Resources: []kmsg.IncrementalAlterConfigsResponseResource{result}}, nil
}

// maxScaleChange bounds a change in bytes, so that it fits into a message of the peer port.
const maxScaleChange = 900 << 10

func (cn *Conn) makeScaleChange(clientID, group string, text []byte, validateOnly bool) (*refusal, error) {
	var change scale.Change
	parsed := len(text) <= maxScaleChange && json.Unmarshal(text, &change) == nil
	switch {
	case !validGroupResource(group):
		return errGroupResource, nil
	case !parsed || change.Name != group:
		return refusef(kerr.InvalidConfig, "%s takes a change of coordinatord streams scale, of at most %d bytes", scale.Config, maxScaleChange), nil
	}
	change.Check = change.Check || validateOnly
	if refused, err := cn.mayAlterGroup(clientID, group); refused != nil || err != nil {
		return refused, err
	}
	if refused, err := cn.mayAlterTopics(clientID, change.InternalTopics()); refused != nil || err != nil {
		return refused, err
	}
	return cn.askScaleAdmin(func(ctx context.Context) error {
		return cn.cfg.ScaleAdmin.ChangeScale(ctx, &change, cn.upstream.ClientName(clientID))
	}), nil
}

// askScaleAdmin runs a call with a timeout, and returns its error as the command reads it.
func (cn *Conn) askScaleAdmin(call func(context.Context) error) *refusal {
	ctx, cancel := cn.upstream.WithTimeout(scaleTimeout)
	defer cancel()
	err := call(ctx)
	if err == nil {
		return nil
	}
	for code, kind := range scaleclient.Codes {
		if errors.Is(err, kind) {
			return refusef(code, "%v", err)
		}
	}
	return refusef(kerr.RequestTimedOut, "%v", err)
}
