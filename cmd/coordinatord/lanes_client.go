package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

// laneClient sets and reads the group configs of lanes.
type laneClient struct {
	flags  *clientFlags
	client *kgo.Client
}

// request sends a request to the first daemon of --bootstrap that responds. Metadata could lead to a daemon of an older release.
func (c *laneClient) request(ctx context.Context, req kmsg.Request) (resp kmsg.Response, err error) {
	for _, seed := range c.client.SeedBrokers() {
		if resp, err = seed.Request(ctx, req); err == nil {
			return resp, nil
		}
	}
	if ctx.Err() != nil {
		return nil, fmt.Errorf("--bootstrap %s did not respond within --timeout %s", strings.Join(c.flags.bootstrap, ","), c.flags.timeout)
	}
	return nil, c.flags.explain(err)
}

// set stores the mode of a group, and returns its state afterwards.
func (c *laneClient) set(ctx context.Context, group string, mode lane.Mode) (laneconfig.Group, error) {
	// Kafka itself might store an unknown config. A missing permission is left to the change, which names the one that is needed.
	if _, err := c.status(ctx, group); err != nil && !errors.Is(err, kerr.GroupAuthorizationFailed) {
		return laneconfig.Group{}, err
	}
	msg, err := c.request(ctx, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: laneconfig.Mode, Op: kmsg.IncrementalAlterConfigOpSet, Value: new(mode.String())}},
	}}})
	if err != nil {
		return laneconfig.Group{}, err
	}
	results := msg.(*kmsg.IncrementalAlterConfigsResponse).Resources
	switch {
	case len(results) != 1:
		return laneconfig.Group{}, errors.New("the daemon's response omits the group")
	case results[0].ErrorCode != 0:
		return laneconfig.Group{}, configError{results[0].ErrorCode, results[0].ErrorMessage}
	}
	g, err := c.status(ctx, group)
	if err != nil {
		return g, fmt.Errorf("the mode is stored, but the group's state cannot be read: %w", err)
	}
	return g, nil
}

func (c *laneClient) status(ctx context.Context, group string) (laneconfig.Group, error) {
	list, err := c.describe(ctx, group, laneconfig.Status)
	if err == nil && len(list.Groups) != 1 {
		err = c.errNoLanes()
	}
	return list.Find(group), err
}

func (c *laneClient) list(ctx context.Context) (laneconfig.Groups, error) {
	return c.describe(ctx, "", laneconfig.List)
}

func (c *laneClient) describe(ctx context.Context, group, config string) (laneconfig.Groups, error) {
	list := laneconfig.Groups{Groups: []laneconfig.Group{}}
	msg, err := c.request(ctx, &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group, ConfigNames: []string{config}},
	}})
	if err != nil {
		return list, err
	}
	listed := group != ""
	for _, r := range msg.(*kmsg.DescribeConfigsResponse).Resources {
		switch r.ErrorCode {
		case 0:
		case kerr.InvalidRequest.Code: // Kafka's error for the empty name, and before 4.0 for any group
			return list, c.errNoLanes()
		default:
			return list, configError{r.ErrorCode, r.ErrorMessage}
		}
		for i := range r.Configs {
			entry := &r.Configs[i]
			listed = listed || entry.Name == laneconfig.List
			if entry.Name != laneconfig.Status || entry.Value == nil {
				continue
			}
			var g laneconfig.Group
			if err := json.Unmarshal([]byte(*entry.Value), &g); err != nil {
				return list, fmt.Errorf("cannot parse %s: %w", laneconfig.Status, err)
			}
			list.Groups = append(list.Groups, g)
		}
	}
	if !listed {
		return list, c.errNoLanes()
	}
	return list, nil
}

func (c *laneClient) errNoLanes() error {
	return fmt.Errorf("the server at --bootstrap %s is Kafka itself, or a daemon of a release without lanes", strings.Join(c.flags.bootstrap, ","))
}

// configError is the error of one resource in a response.
type configError struct {
	code    int16
	message *string
}

func (e configError) Unwrap() error { return kerr.ErrorForCode(e.code) }

func (e configError) Error() string {
	if e.message == nil || *e.message == "" {
		return e.Unwrap().Error()
	}
	return printable(*e.message)
}
