package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

type enableFlags struct {
	force, merge, noMerge bool
	noBalance, yes        bool
	deadLetterTopics      []string
	parkAfter             time.Duration
	orderBy, keyless      string
	maxRate               int32
	retryAfter, skipTo    string
	maxSkips              int32
	given                 func(flag string) bool
}

func (a *app) lanesEnableCommand() *cobra.Command {
	var c clientFlags
	var f enableFlags
	cmd := &cobra.Command{
		Use:   "enable GROUP",
		Short: "Switch lanes on for a group, running or not",
		Long: `Switches lanes on for a group, which need not exist yet, and prints the findings
of lanes check. The user needs Kafka's ALTER_CONFIGS on the group (with brokers
before Kafka 4.0, DELETE) and on each dead-letter topic.

Order then holds per key, no longer per partition, and a record's partition is its
lane. The command first lists the habits that this breaks. On a terminal it asks
whether the application is free of them, unless the group has lanes already.

An option stays until a call names it, also after lanes disable. To end one, use
--no-merge=false, --merge=false, --no-balance=false, --force=false,
--dead-letter-topic '', --order-by '', --keyless ordered, --max-rate 0,
--retry-after '', --then-skip-to '' or --park-after 0. That last time must exceed
the consumers' commit interval plus their longest poll.`,
		Args: oneLaneGroup,
		RunE: a.body(func(cmd *cobra.Command, args []string) error {
			update, err := f.update()
			if err != nil {
				return err
			}
			kafka, err := c.client()
			if err != nil {
				return err
			}
			defer kafka.Close()
			client := &laneClient{&c, kafka}
			if err = a.askAboutHabits(cmd.Context(), client, args[0], f.yes); err == nil {
				err = a.enableLanes(cmd.Context(), client, args[0], update)
			}
			if err != nil {
				return fmt.Errorf("cannot enable lanes for %s: %w", printable(args[0]), err)
			}
			return nil
		}),
	}
	fs := cmd.Flags()
	fs.BoolVar(&f.noMerge, "no-merge", false, "keep partitions split when consumers leave")
	fs.BoolVar(&f.merge, "merge", false, "merge lanes in a group connect-*, whose sink must resume from its commits; other groups merge anyway")
	fs.BoolVar(&f.noBalance, "no-balance", false, "rebalance only when members join or leave, never for a backlog or a slow key")
	fs.BoolVar(&f.yes, "yes", false, "do not ask on a terminal")
	fs.BoolVar(&f.force, "force", false, "split in spite of the findings of lanes check, except acl (a missing permission), assignor, partitioner and producer")
	fs.StringArrayVar(&f.deadLetterTopics, "dead-letter-topic", nil,
		"a `topic` to which the application writes with a record's partition number; can be repeated; Spring's default names need no flag")
	fs.DurationVar(&f.parkAfter, "park-after", 0, "find and park the key of a record that has stalled its consumer for this long; 0: never")
	fs.StringVar(&f.orderBy, "order-by", "", "the records that stay in `order`: those with one key (key), those with one value of a header (header:NAME), or none")
	fs.StringVar(&f.keyless, "keyless", "ordered", "records that lack the key or header stay `ordered` among themselves, or are spread over all consumers (spread)")
	fs.Int32Var(&f.maxRate, "max-rate", 0, "serve the whole group at most so many `records` a second; 0: no limit")
	fs.StringVar(&f.retryAfter, "retry-after", "", "deliver a parked key again after each of these `times`, such as 10s,1m,10m")
	fs.StringVar(&f.skipTo, "then-skip-to", "", "copy a record that has failed in every retry to this `topic`, and let its key go on")
	fs.Int32Var(&f.maxSkips, "max-skips-per-hour", 0, fmt.Sprintf("beyond so many `records` in an hour, keys stay parked (default %d)", lane.DefaultMaxSkips))
	f.given = fs.Changed
	onlyOnCommandLine(cmd, "no-merge", "merge", "no-balance", "yes", "force", "dead-letter-topic", "park-after",
		"order-by", "keyless", "max-rate", "retry-after", "then-skip-to", "max-skips-per-hour")
	c.kafkaFlags(cmd)
	return cmd
}

// update returns the change that the flags ask for, or a usage error.
func (f *enableFlags) update() (lane.Update, error) {
	if f.merge && f.noMerge {
		return lane.Update{}, usagef("--merge and --no-merge are mutually exclusive")
	}
	if f.given("max-skips-per-hour") && f.maxSkips == 0 { // the config takes 0 for the default
		return lane.Update{}, usagef("--max-skips-per-hour: must be at least 1; to stop all skips, use --then-skip-to ''")
	}
	topics, err := laneconfig.ParseTopics(strings.Join(f.deadLetterTopics, ","))
	if err != nil {
		return lane.Update{}, usagef("--dead-letter-topic: %w", err)
	}
	spread, err := laneconfig.ParseKeyless(f.keyless)
	if err != nil {
		return lane.Update{}, usagef("--keyless: %w", err)
	}
	waits, err := parseDurations(f.retryAfter)
	if err != nil {
		return lane.Update{}, usagef("--retry-after: %w", err)
	}
	u := lane.Update{
		Mode: lane.EnabledMode(f.noMerge), Force: f.force, Merge: f.merge, NoBalance: f.noBalance, DeadLetterTopics: topics, ParkAfter: f.parkAfter,
		OrderBy: f.orderBy, KeylessSpread: spread, MaxRate: f.maxRate, RetryAfter: waits, SkipTo: f.skipTo, MaxSkips: f.maxSkips,
	}
	if !f.given("no-merge") && !f.merge { // each of the two ends the other
		u.Keep |= lane.FieldNoMerge
	}
	if !f.given("merge") && !f.noMerge {
		u.Keep |= lane.FieldMerge
	}
	for _, o := range optionFlags {
		if !f.given(o.flag) {
			u.Keep |= o.field
		}
		alone := lane.Update{Options: u.Options, Keep: ^o.field}
		if err := alone.Apply(lane.Switch{}).Validate(); err != nil {
			return lane.Update{}, usagef("--%s: %w", o.flag, err)
		}
	}
	return u, nil
}

// optionFlags has the flags that each set one field of a switch.
var optionFlags = []struct {
	flag  string
	field lane.Fields
}{
	{"no-balance", lane.FieldNoBalance},
	{"force", lane.FieldForce},
	{"dead-letter-topic", lane.FieldDeadLetterTopics},
	{"park-after", lane.FieldParkAfter},
	{"order-by", lane.FieldOrderBy},
	{"keyless", lane.FieldKeyless},
	{"max-rate", lane.FieldMaxRate},
	{"retry-after", lane.FieldRetryAfter},
	{"then-skip-to", lane.FieldSkipTo},
	{"max-skips-per-hour", lane.FieldMaxSkips},
}

// parseDurations parses times with commas between them. The empty text has none.
func parseDurations(text string) (all []time.Duration, err error) {
	if text == "" {
		return nil, nil
	}
	for part := range strings.SplitSeq(text, ",") {
		d, err := time.ParseDuration(strings.TrimSpace(part))
		if err != nil {
			return nil, fmt.Errorf("%.50q is no time such as 10s or 5m", part)
		}
		all = append(all, d)
	}
	return all, nil
}

// askAboutHabits prints the habits that no request shows. On a terminal it fails unless the operator vouches for the application, or the
// group has lanes already. --timeout does not run while it waits for the answer.
func (a *app) askAboutHabits(ctx context.Context, client *laneClient, group string, yes bool) error {
	limited, cancel := context.WithTimeout(ctx, client.flags.timeout)
	defer cancel()
	before, err := client.status(limited, group)
	if err != nil && !errors.Is(err, kerr.GroupAuthorizationFailed) { // a user may change a config that it may not read
		return err
	}
	fmt.Fprint(a.stderr, habitLines())
	if yes || err == nil && before.Mode != lane.Off.String() {
		return nil
	}
	return a.ask(ctx, "Does "+printable(group)+" have none of these habits, or the option for each?", func(*app) error { return nil })
}

func (a *app) enableLanes(ctx context.Context, client *laneClient, group string, update lane.Update) error {
	ctx, cancel := context.WithTimeout(ctx, client.flags.timeout)
	defer cancel()
	before, unknown := client.status(ctx, group)
	g, err := client.set(ctx, group, update)
	if err != nil {
		return err
	}
	if unknown == nil && g.KeylessSpread && !before.KeylessSpread && !update.KeylessSpread {
		a.warnf("the lanes go on spreading the records without a key, as in v0.5.0; to keep those in order, " +
			"wait until all daemons run this release, and repeat the command with --keyless ordered --order-by ''")
	}
	report, err := client.check(ctx, group)
	if err != nil {
		if !errors.Is(err, errNoCheck) {
			a.warnf("lanes are on, but the group could not be checked: %v", err)
		}
		report = laneReport{Group: g, Exists: true}
	}
	return a.printEnabled(&report, client.flags.output)
}

// printEnabled keeps the JSON to the fields of /v1/lanes, and then prints the advice to standard error.
func (a *app) printEnabled(r *laneReport, output format) error {
	if output == formatJSON {
		_, _ = fmt.Fprint(a.stderr, r.absence(), r.sampleLines(), r.uncheckedLines())
		return a.printJSON(r.Group)
	}
	effect := ": consumers beyond its partitions get work"
	if r.limited() {
		effect = ", but limited for the reasons below"
	}
	_, err := fmt.Fprintf(a.stdout, "Lanes are %s for %s%s.\n%s%s%s",
		modeWords(&r.Group), printable(r.Group.Group), effect, r.absence(), noteLines(&r.Group)+r.sampleLines(), r.uncheckedLines())
	return err
}
