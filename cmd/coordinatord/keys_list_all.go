package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

var errNoParkedList = errors.New("the server at --bootstrap is Kafka itself, or it or its leader runs a release that lists keys only with --group")

// listAllKeys is keys list without a group. A group that cannot be read fails the command, after the others are printed.
func (a *app) listAllKeys(ctx context.Context, c *keyClient) error {
	names, err := c.parkedGroups(ctx)
	if err != nil {
		return err
	}
	groups := []laneconfig.Keys{}
	var failed error
	for _, name := range names {
		c.asked.group = name
		if err := c.refresh(ctx); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			failed = errors.Join(failed, fmt.Errorf("cannot list the keys of %s: %w", printable(name), err))
		}
		list := c.state
		list.Keys = slices.DeleteFunc(list.Keys, func(k laneconfig.ParkedKey) bool { return c.asked.topic != "" && k.Topic != c.asked.topic })
		if len(list.Keys) > 0 {
			c.readKeys(ctx, list.Keys)
			groups = append(groups, list)
		}
	}
	if c.flags.output == formatJSON {
		return errors.Join(failed, a.printJSON(map[string]any{"groups": groups}))
	}
	if len(groups) == 0 && failed == nil {
		fmt.Fprintln(a.stdout, "No key is parked.")
	}
	for i := range groups {
		if i > 0 {
			fmt.Fprintln(a.stdout)
		}
		fmt.Fprintf(a.stdout, "group %s\n", printable(groups[i].Group))
		failed = errors.Join(failed, a.printParked(groups[i].Keys, true))
	}
	return failed
}

// parkedGroups returns the groups with parked keys that the user may describe.
func (c *laneClient) parkedGroups(ctx context.Context) (names []string, err error) {
	msg, err := c.insist(ctx, describeGroupConfig("", laneconfig.ParkedList))
	if err != nil {
		return nil, err
	}
	listed := false
	for _, r := range msg.(*kmsg.DescribeConfigsResponse).Resources {
		switch {
		case r.ErrorCode != 0 && r.ErrorCode != kerr.InvalidRequest.Code:
			return nil, configError{r.ErrorCode, r.ErrorMessage}
		case r.ResourceName != "":
			names = append(names, r.ResourceName)
		case len(r.Configs) == 1 && r.Configs[0].Name == laneconfig.ParkedList:
			listed = true
		}
	}
	if !listed {
		return nil, errNoParkedList
	}
	return names, nil
}
