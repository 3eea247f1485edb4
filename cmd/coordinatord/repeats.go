package main

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/internal/home/migrate"
	"github.com/coordinatord/coordinatord/internal/kafka/groupinfo"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/view"
)

// A command that repeats records as a side effect says how many, and needs --force.

func forceFlag(cmd *cobra.Command, force *bool, usage string) {
	cmd.Flags().BoolVar(force, "force", false, usage)
	onlyOnCommandLine(cmd, "force")
}

func repeatsText(records int64) string {
	return "some keys are ahead of others, so up to " + plural(int(records), "record") + " would be processed again"
}

// allowRepeats returns the warning about so many repeated records, "" for none, or else the refusal.
func allowRepeats(records int64, allowed bool) (warning string, err error) {
	if records == 0 {
		return "", nil
	}
	warning = repeatsText(records)
	if !allowed {
		return "", fmt.Errorf("%s; let the consumers catch up first, or add --force", warning)
	}
	return warning, nil
}

// allowParked is allowRepeats for a group that has parked keys, and is to read whole partitions.
func allowParked(list *laneconfig.Keys, allowed bool) (warning string, err error) {
	if len(list.Keys) == 0 {
		return "", nil
	}
	warning = fmt.Sprintf("it has %s: whole partitions deliver the parked records, and repeat up to %s of other keys",
		plural(len(list.Keys), "parked key"), plural(int(max(list.Repeats(), list.Spread)), "record"))
	if !allowed {
		return "", fmt.Errorf("%s; use keys retry or keys skip first, or add --force", warning)
	}
	return warning, nil
}

// offsetsIn returns the offsets of a topic or view in the form of [view.Begins].
func offsetsIn(committed kadm.OffsetResponses, name string) func(partition int32) int64 {
	return func(partition int32) int64 {
		if o, ok := committed.Lookup(name, partition); ok {
			return o.At
		}
		return -1
	}
}

// allowMove refuses a move that repeats records, or warns of it. The move of a Kafka Streams application has checks of its own.
func (a *app) allowMove(ctx context.Context, f *moveFlags, client *kgo.Client, inputs []input) error {
	if f.streams {
		return nil
	}
	var records int64
	for _, in := range inputs {
		records += in.repeats
	}
	if slices.ContainsFunc(inputs, func(in input) bool { return in.From == in.from.Topic }) { // it may have had lanes or workers
		keys, err := (&laneClient{&f.clientFlags, client}).parkedKeys(ctx, f.group)
		if err != nil {
			return err
		}
		records += keys.Spread
	}
	return a.checkRepeats("group "+printable(f.group), records, f.force || f.dryRun)
}

// allowRenumber is allowMove for views update --renumber.
func (a *app) allowRenumber(ctx context.Context, c *clientFlags, name string, force bool) error {
	records, err := renumberRepeats(ctx, c, name)
	if err != nil && !force {
		return fmt.Errorf("cannot count the records that renumbering %s repeats, so it needs --force: %w", printable(name), c.explain(err))
	}
	return a.checkRepeats("the groups of "+printable(name), records, force)
}

// checkRepeats prints the warning of allowRepeats, or returns its refusal.
func (a *app) checkRepeats(subject string, records int64, allowed bool) error {
	warning, err := allowRepeats(records, allowed)
	if err != nil {
		return fmt.Errorf("%s: %w", subject, err)
	}
	if warning != "" {
		a.warnf("%s: %s", subject, warning)
	}
	return nil
}

// renumberRepeats returns the records that renumbering a view repeats, in all groups that the user may describe.
func renumberRepeats(ctx context.Context, c *clientFlags, name string) (sum int64, err error) {
	client, err := c.client()
	if err != nil {
		return 0, err
	}
	defer client.Close()
	from, starts, err := migrate.Client{Client: client}.View(ctx, name)
	if errors.Is(err, migrate.ErrUnknownName) || errors.Is(err, migrate.ErrRecreated) {
		return 0, nil // the update refuses the one, and keeps no offsets of the other
	}
	if err != nil || int(from.Partitions) == len(starts) {
		return 0, err
	}
	groups, err := groupinfo.Consuming(ctx, client)
	if err != nil {
		return 0, err
	}
	to := &view.View{Partitions: int32(len(starts)), Factor: from.Factor}
	for _, g := range kadm.NewClient(client).FetchManyOffsets(ctx, groups...) {
		if g.Err != nil && !errors.Is(g.Err, kerr.GroupAuthorizationFailed) && !errors.Is(g.Err, kerr.GroupIDNotFound) {
			return 0, g.Err
		}
		sum += view.Repeats(from, to, starts, offsetsIn(g.Fetched, name))
	}
	return sum, nil
}
