package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

type enableFlags struct {
	force, merge, noMerge bool
	deadLetterTopics      []string
	parkAfter             time.Duration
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

An option stays until a call names it, also after lanes disable. To end one, use
--no-merge=false, --merge=false, --force=false, --dead-letter-topic '' or
--park-after 0. That time must exceed the consumers' commit interval plus their
longest poll.

` + laneEffects,
		Args: oneLaneGroup,
		RunE: a.withLanes(&c, func(ctx context.Context, client *laneClient, args []string) error {
			update, err := f.update()
			if err != nil {
				return err
			}
			g, err := client.set(ctx, args[0], update)
			if err != nil {
				return fmt.Errorf("cannot enable lanes for %s: %w", printable(args[0]), err)
			}
			report, err := client.check(ctx, args[0])
			if err != nil {
				if !errors.Is(err, errNoCheck) {
					a.warnf("lanes are on, but the group could not be checked: %v", err)
				}
				report = laneReport{Group: g, Exists: true, Unseen: laneconfig.Unseen}
			}
			return a.printEnabled(&report, c.output)
		}),
	}
	fs := cmd.Flags()
	fs.BoolVar(&f.noMerge, "no-merge", false, "keep partitions split when consumers leave")
	fs.BoolVar(&f.merge, "merge", false, "merge lanes in a group connect-*, whose sink must resume from its commits; other groups merge anyway")
	fs.BoolVar(&f.force, "force", false, "split in spite of the findings of lanes check, except acl (a missing permission), assignor and producer")
	fs.StringArrayVar(&f.deadLetterTopics, "dead-letter-topic", nil,
		"a `topic` to which the application writes with a record's partition number; can be repeated; Spring's default names need no flag")
	fs.DurationVar(&f.parkAfter, "park-after", 0, "find and park the key of a record that has stalled its consumer for this long; 0: never")
	f.given = fs.Changed
	for _, name := range []string{"no-merge", "merge", "force", "dead-letter-topic", "park-after"} {
		_ = fs.SetAnnotation(name, commandLineOnly, []string{"yes"})
	}
	c.kafkaFlags(cmd)
	return cmd
}

// update returns the change that the flags ask for, or a usage error.
func (f *enableFlags) update() (lane.Update, error) {
	if f.merge && f.noMerge {
		return lane.Update{}, usagef("--merge and --no-merge are mutually exclusive")
	}
	topics, err := laneconfig.ParseTopics(strings.Join(f.deadLetterTopics, ","))
	if err != nil {
		return lane.Update{}, usagef("--dead-letter-topic: %w", err)
	}
	u := lane.Update{Mode: lane.EnabledMode(f.noMerge), Force: f.force, Merge: f.merge, DeadLetterTopics: topics, ParkAfter: f.parkAfter}
	for field, named := range map[lane.Fields]bool{
		lane.FieldNoMerge:          f.given("no-merge") || f.merge, // each of the two ends the other
		lane.FieldMerge:            f.given("merge") || f.noMerge,
		lane.FieldForce:            f.given("force"),
		lane.FieldDeadLetterTopics: f.given("dead-letter-topic"),
		lane.FieldParkAfter:        f.given("park-after"),
	} {
		if !named {
			u.Keep |= field
		}
	}
	if err := u.Validate(); err != nil {
		return lane.Update{}, usagef("--park-after: %w", err)
	}
	return u, nil
}

// printEnabled keeps the JSON to the fields of /v1/lanes, and then prints the advice to standard error.
func (a *app) printEnabled(r *laneReport, output format) error {
	advice := laneEffects + "\n" + unseenLines(r.Unseen)
	if output == formatJSON {
		_, _ = fmt.Fprint(a.stderr, r.absence(), advice)
		return a.printJSON(r.Group)
	}
	effect := ": consumers beyond its partitions get work"
	if r.limited() {
		effect = ", but limited for the reasons below"
	}
	_, err := fmt.Fprintf(a.stdout, "Lanes are %s for %s%s.\n%s%s%s",
		modeWords(&r.Group), printable(r.Group.Group), effect, r.absence(), noteLines(&r.Group), advice)
	return err
}
