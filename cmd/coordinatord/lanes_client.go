package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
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

// request sends a request to the first daemon of --bootstrap that responds. During an upgrade, Metadata could lead to another release.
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

var errNoOptions = errors.New("the daemon's release does not know the options of lanes: upgrade every daemon first")

// set updates the switch of a group, and returns its state afterwards.
func (c *laneClient) set(ctx context.Context, group string, update lane.Update) (laneconfig.Group, error) {
	// Kafka itself might store an unknown config. A missing permission is left to the change, which names the one that is needed.
	before, err := c.status(ctx, group)
	if err != nil && !errors.Is(err, kerr.GroupAuthorizationFailed) {
		return laneconfig.Group{}, err
	}
	known := &before
	if err != nil {
		known = nil
	}
	if update.Keep&lane.FieldOrderBy == 0 && !update.Order().SameValues(before.Order()) {
		before.KeylessSpread = false // the new order ends it, so it has to be sent again
	}
	keeps := update.Keep&lane.FieldNoMerge != 0
	if keeps { // for a daemon of v0.5.0, which stores the mode as it is sent
		update.Mode = lane.EnabledMode(before.Chosen().NoMerge)
	}
	err = c.alter(ctx, group, changedConfigs(known, update))
	if keeps && errors.Is(err, errNoOptions) {
		if known == nil {
			return laneconfig.Group{}, errUnknownMode
		}
		update.Keep &^= lane.FieldNoMerge
		err = c.alter(ctx, group, changedConfigs(known, update))
	}
	if err != nil {
		return laneconfig.Group{}, err
	}
	g, err := c.status(ctx, group)
	if err != nil {
		return g, fmt.Errorf("the mode is stored, but the group's state cannot be read: %w", err)
	}
	return g, nil
}

var errUnknownMode = errors.New("the daemon's release would drop --no-merge, and the user may not read whether the group has it: " +
	"add --no-merge or --no-merge=false")

func (c *laneClient) alter(ctx context.Context, group string, configs []kmsg.IncrementalAlterConfigsRequestResourceConfig) error {
	msg, err := c.request(ctx, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group, Configs: configs,
	}}})
	if err != nil {
		return err
	}
	results := msg.(*kmsg.IncrementalAlterConfigsResponse).Resources
	switch {
	case len(results) != 1:
		return errors.New("the daemon's response omits the group")
	case results[0].ErrorCode == kerr.InvalidRequest.Code && len(configs) > 1:
		return errNoOptions
	case results[0].ErrorCode != 0:
		return configError{results[0].ErrorCode, results[0].ErrorMessage}
	}
	return nil
}

// changedConfigs returns the mode and the options that an update names. If the state before it is known, it leaves out those that do
// not change, since setting a dead-letter topic needs a permission on it. The topic of --then-skip-to is sent all the same: that has
// the daemon check the topics which the group reads by now.
func changedConfigs(before *laneconfig.Group, update lane.Update) (configs []kmsg.IncrementalAlterConfigsRequestResourceConfig) {
	for name, value := range laneconfig.Configs(update) {
		if before != nil && name != laneconfig.Mode && slices.Contains(laneconfig.Writable, name) {
			if old, _ := before.Config(name); old == value && (name != laneconfig.SkipTo || value == "") {
				continue
			}
		}
		configs = append(configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: name, Op: kmsg.IncrementalAlterConfigOpSet, Value: &value})
	}
	return configs
}

var errNoCheck = errors.New("the server at --bootstrap is Kafka itself, or a daemon of a release without lanes check")

func (c *laneClient) check(ctx context.Context, group string) (report laneReport, err error) {
	msg, err := c.request(ctx, describeGroupConfig(group, laneconfig.Check))
	if err != nil {
		return report, err
	}
	for _, r := range msg.(*kmsg.DescribeConfigsResponse).Resources {
		if r.ErrorCode != 0 && r.ErrorCode != kerr.InvalidRequest.Code {
			return report, configError{r.ErrorCode, r.ErrorMessage}
		}
		if len(r.Configs) != 1 || r.Configs[0].Name != laneconfig.Check || r.Configs[0].Value == nil {
			continue
		}
		if err := json.Unmarshal([]byte(*r.Configs[0].Value), &report.Report); err != nil {
			return report, fmt.Errorf("cannot parse %s: %w", laneconfig.Check, err)
		}
		report.IsTopic = !report.found() && c.isTopic(ctx, group)
		return report, nil
	}
	return report, errNoCheck
}

// isTopic asks with the user's own rights, and creates no topic. It is false after any error.
func (c *laneClient) isTopic(ctx context.Context, name string) bool {
	msg, err := c.request(ctx, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}})
	if err != nil {
		return false
	}
	topics := msg.(*kmsg.MetadataResponse).Topics
	return len(topics) == 1 && topics[0].ErrorCode == 0
}

func describeGroupConfig(group, config string) *kmsg.DescribeConfigsRequest {
	return &kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group, ConfigNames: []string{config}},
	}}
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
	msg, err := c.request(ctx, describeGroupConfig(group, config))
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
