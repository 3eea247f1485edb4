package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

// keysTimeout is the default time limit. A skip waits until a crashed member's session has expired, by default 45 s.
const keysTimeout = 2 * time.Minute

const keyNaming = `

Name the key by --key, or one of its records by --partition and --offset, as the
consumer's log prints them: the partition may be the number of a lane.`

func (a *app) keysCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "keys",
		Short: "Park a key that blocks its consumer, and retry or skip it",
		Long: `The records of a parked key wait in the log, in order, while all other keys go
on. The group needs lanes or workers, and a change needs ALTER_CONFIGS on it.`,
	}
	return a.parentCommand(cmd,
		a.keyCommand("", a.listKeys, &cobra.Command{
			Use:   "list [--group G]",
			Short: "List the parked keys, with their waiting records",
			Long:  "Without a group, lists the keys of all groups that you may describe.\nKeys are read with your own login. Without READ on the topic you see only their\nhashes, under SLOT.",
		}),
		a.keyCommand(laneconfig.Park, a.parkKey, &cobra.Command{
			Use:   "park --group G",
			Short: "Let the records of a key wait, so that all others go on",
			Long:  "Takes a key away from its consumer until you retry or skip it. A group that\nruns on Kafka is taken over first, even while its members keep crashing." + keyNaming,
			Example: `  coordinatord keys park --group billing --topic orders --key customer-7
  coordinatord keys park --group billing --partition 101 --offset 4711`,
		}),
		a.keyCommand(laneconfig.Retry, a.retryKey, &cobra.Command{
			Use:   "retry --group G",
			Short: "Deliver a parked key again, from its first waiting record",
			Long:  "Gives a parked key back to the consumers. No record is dropped." + keyNaming,
		}),
		a.keyCommand(laneconfig.Skip, a.skipKey, &cobra.Command{
			Use:   "skip --group G",
			Short: "Drop a record of a parked key, and deliver the rest",
			Long: `Drops one record for this group, and retries its key. Without --offset it is the
record for which the key was parked, or else its first waiting one; if Kafka has
deleted that since the park, nothing is dropped. Records of the key that wait
before it are delivered first, so the consumers must be running.
The user also needs READ on the group and the topic.` + keyNaming,
			Example: "  coordinatord keys skip --group billing --key customer-7 --to orders-dead",
		}),
	)
}

// keyCommand completes the command of an operation, "" for list. The body starts with the group's parked keys.
func (a *app) keyCommand(op laneconfig.KeyOp, body func(context.Context, *keyClient) error, cmd *cobra.Command) *cobra.Command {
	f := &keyFlags{op: op}
	f.register(cmd)
	cmd.RunE = a.body(func(cmd *cobra.Command, _ []string) error {
		if err := f.check(cmd); err != nil {
			return err
		}
		ctx, cancel := context.WithTimeout(cmd.Context(), f.timeout)
		defer cancel()
		client, err := f.client()
		if err != nil {
			return err
		}
		defer client.Close()
		c := &keyClient{laneClient: laneClient{&f.clientFlags, client}, asked: f}
		if f.group == "" {
			return a.listAllKeys(ctx, c)
		}
		err = c.refresh(ctx)
		if op == laneconfig.Park && errors.Is(err, kerr.GroupIDNotFound) {
			err = a.takeGroup(ctx, c, err)
		}
		if err != nil {
			return err
		}
		defer a.warnOfFewParks(c)
		return body(ctx, c)
	})
	return cmd
}

func (a *app) listKeys(ctx context.Context, c *keyClient) error {
	list := c.state
	if c.asked.topic != "" {
		topic, err := c.topic()
		if err != nil {
			return err
		}
		list.Keys = slices.DeleteFunc(list.Keys, func(k laneconfig.ParkedKey) bool { return k.Topic != topic })
	}
	c.readKeys(ctx, list.Keys)
	if c.flags.output == formatJSON || len(list.Keys) == 0 {
		return a.printKeys(c, &list, "No key is parked.")
	}
	return a.printParked(list.Keys, true)
}

func (a *app) parkKey(ctx context.Context, c *keyClient) error {
	t, err := c.locate(ctx)
	if err != nil {
		return err
	}
	switch k, err := c.parked(t); {
	case err != nil, c.asked.noRetry:
	case k.Delivering:
		if err := c.endDelivery(ctx, t); err != nil {
			return err
		}
		k.Delivering = false
		return a.printKeys(c, c.only(k), fmt.Sprintf("Ended the delivery that keys skip or a retry has begun: %s stays parked.", t))
	case !isJoined(k):
		return a.printKeys(c, c.only(k), fmt.Sprintf("Nothing was changed: %s is parked already.", t))
	}
	change := laneconfig.KeyChange{Op: laneconfig.Park, Topic: t.topic, Partition: t.partition, Slot: t.slot, NoRetry: c.asked.noRetry}
	if c.asked.offset >= 0 {
		change.Offset = &c.asked.offset
	}
	if err := c.change(ctx, change, false); err != nil {
		return err
	}
	if err := c.refresh(ctx); err != nil {
		return fmt.Errorf("the key is parked, but the group's state cannot be read: %w", err)
	}
	k, err := c.parked(t)
	if err != nil {
		return errors.New("the key was parked, but the park has ended already; the leader's log says why")
	}
	text := fmt.Sprintf("Parked %s. Its records wait until keys retry or keys skip.", t)
	if k.Retry != nil && k.Retry.Next != nil {
		text = fmt.Sprintf("Parked %s. The group's --retry-after delivers it again; --no-retry prevents that.", t)
	}
	if k.Revoking {
		text += "\nThat takes effect once its consumer has given it up, or has left the group. Restart a consumer that hangs."
	}
	if k.WaitingRecords != nil && *k.WaitingRecords == 0 {
		a.warnf("no record of the key waits in this partition; keys retry undoes the park")
	}
	return a.printKeys(c, c.only(k), text)
}

// isJoined reports whether a key is parked only because it is in a joined topic.
func isJoined(k *laneconfig.ParkedKey) bool { return k.Cause == image.ParkedWithJoined.String() }

func (a *app) retryKey(ctx context.Context, c *keyClient) error {
	if c.asked.all {
		return a.retryAllKeys(ctx, c)
	}
	t, err := c.locate(ctx)
	if err != nil {
		return err
	}
	k, err := c.parked(t)
	if err != nil {
		return err
	}
	if err := c.change(ctx, laneconfig.KeyChange{Op: laneconfig.Retry, Topic: k.Topic, Partition: k.Partition, Slot: k.Slot}, false); err != nil {
		return err
	}
	return a.printKeys(c, c.only(k), fmt.Sprintf("The consumers get %s again, from its first waiting record.", t))
}

func (a *app) retryAllKeys(ctx context.Context, c *keyClient) error {
	if len(c.state.Keys) == 0 {
		return a.printKeys(c, &c.state, "No key is parked.")
	}
	if err := c.change(ctx, laneconfig.KeyChange{Op: laneconfig.Retry}, false); err != nil {
		return err
	}
	return a.printKeys(c, &c.state, fmt.Sprintf("The consumers get %s again.", plural(len(c.state.Keys), "key")))
}
