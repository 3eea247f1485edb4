package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/lane/order"
)

const keysPoll = 250 * time.Millisecond

var errNoKeys = errors.New("the server at --bootstrap is Kafka itself, or a daemon of a release without parked keys: name a daemon")

// keyClient is one run of a keys command.
type keyClient struct {
	laneClient
	asked *keyFlags
	state laneconfig.Keys // at the last refresh
}

// insist sends a request for one resource, and repeats it while the leader, a broker or the group is not ready. Each repeat takes a new
// connection, which may lead to another broker. At the end of ctx it returns the last response.
func (c *laneClient) insist(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	resp, err := c.request(ctx, req)
	for err == nil && isTransient(resp) && await.Sleep(ctx, keysPoll) {
		client, err := c.flags.client()
		if err != nil {
			return nil, err
		}
		if next, err := (&laneClient{c.flags, client}).request(ctx, req); err == nil {
			resp = next
		}
		client.Close()
	}
	return resp, err
}

func isTransient(resp kmsg.Response) bool {
	transient := func(code int16) bool {
		return code == kerr.RequestTimedOut.Code || code == kerr.RebalanceInProgress.Code
	}
	if altered, ok := resp.(*kmsg.IncrementalAlterConfigsResponse); ok {
		return len(altered.Resources) == 1 && transient(altered.Resources[0].ErrorCode)
	}
	described := resp.(*kmsg.DescribeConfigsResponse)
	return len(described.Resources) == 1 && transient(described.Resources[0].ErrorCode)
}

// keyConfig reads a config of parked keys into v.
func (c *laneClient) keyConfig(ctx context.Context, group, name string, v any) error {
	msg, err := c.insist(ctx, describeGroupConfig(group, name))
	if err != nil {
		return err
	}
	for _, r := range msg.(*kmsg.DescribeConfigsResponse).Resources {
		if r.ErrorCode != 0 && r.ErrorCode != kerr.InvalidRequest.Code {
			return configError{r.ErrorCode, r.ErrorMessage}
		}
		if len(r.Configs) == 1 && r.Configs[0].Name == name && r.Configs[0].Value != nil {
			return json.Unmarshal([]byte(*r.Configs[0].Value), v)
		}
	}
	return errNoKeys
}

func (c *keyClient) refresh(ctx context.Context) error {
	c.state = laneconfig.Keys{}
	return c.keyConfig(ctx, c.asked.group, laneconfig.ParkedKeys, &c.state)
}

func (c *keyClient) only(k *laneconfig.ParkedKey) *laneconfig.Keys {
	return &laneconfig.Keys{Group: c.state.Group, Keys: []laneconfig.ParkedKey{*k}}
}

func (c *keyClient) find(ctx context.Context, q laneconfig.KeyQuery) (laneconfig.PartitionSlots, error) {
	text, _ := json.Marshal(q) // strings and numbers always encode
	var places []laneconfig.PartitionSlots
	if err := c.keyConfig(ctx, c.asked.group, laneconfig.FindPrefix+string(text), &places); err != nil {
		return laneconfig.PartitionSlots{}, err
	}
	if len(places) == 1 {
		return places[0], nil
	}
	var partitions []int32
	for _, p := range places {
		partitions = append(partitions, p.Partition)
	}
	return laneconfig.PartitionSlots{}, fmt.Errorf("the key occurs in the partitions %s", joinInts(partitions))
}

// change stores a change or, with validateOnly, checks the user's rights for it.
func (c *keyClient) change(ctx context.Context, change laneconfig.KeyChange, validateOnly bool) error {
	if rule := c.state.Order; rule.By != order.Key && change.Topic != "" {
		change.OrderBy = rule.OrderBy()
	}
	text, _ := json.Marshal(change) // strings and numbers always encode
	req := &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: validateOnly, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: c.asked.group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: laneconfig.ParkedKeys, Value: new(string(text))}},
	}}}
	unknown := func(cause error) error {
		return fmt.Errorf("the %s may or may not be stored, as keys list will show: %w", change.Op, cause)
	}
	msg, err := c.insist(ctx, req)
	if err != nil {
		return unknown(err)
	}
	results := msg.(*kmsg.IncrementalAlterConfigsResponse).Resources
	if len(results) != 1 {
		return unknown(errors.New("the daemon's response omits the group"))
	}
	failure := configError{results[0].ErrorCode, results[0].ErrorMessage}
	switch failure.code {
	case 0:
		return nil
	case kerr.RequestTimedOut.Code:
		return unknown(failure)
	}
	return fmt.Errorf("cannot %s the key: %w", change.Op, failure)
}
