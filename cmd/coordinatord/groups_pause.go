package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/home/migrate"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

const (
	// releaseTimeout is the default time limit of a command that waits for members. A dead one keeps its partitions for its session timeout.
	releaseTimeout = time.Minute
	releasePoll    = 50 * time.Millisecond
	// releaseReport is how often the command says what it waits for.
	releaseReport = 10 * time.Second
)

var errNoPause = errors.New("the server at --bootstrap is Kafka itself, or a daemon of a release that cannot pause groups")

func oneGroup(_ *cobra.Command, args []string) error {
	if len(args) != 1 {
		return usagef("expected exactly one GROUP")
	}
	return nil
}

func (a *app) groupsPauseCommand() *cobra.Command {
	var c clientFlags
	change := laneconfig.PauseChange{Paused: true}
	cmd := &cobra.Command{
		Use:   "pause GROUP",
		Short: "Take all partitions from a group's members, until groups resume",
		Long: `The members give up their partitions as in a rebalance, after their last commit.
They stay in the group, and neither they nor new members get a partition until
groups resume. The command returns once none has one. After --timeout it exits 1,
and the pause stays.

A partition without a commit gets the offset at which its member began. If that
is in doubt, or the group has never committed, the pause needs --force.`,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(change.Reason) > laneconfig.MaxReasonBytes {
				return usagef("--reason: must have at most %d bytes", laneconfig.MaxReasonBytes)
			}
			return oneGroup(cmd, args)
		},
		RunE: a.withLanes(&c, func(ctx context.Context, client *laneClient, args []string) error {
			group := args[0]
			if err := client.changePause(ctx, group, change); err != nil {
				return fmt.Errorf("cannot pause group %s: %w", printable(group), err)
			}
			state, err := a.awaitRelease(ctx, client, group)
			if err != nil {
				return fmt.Errorf("the pause of group %s is stored, but %w", printable(group), err)
			}
			return a.printPause(&c, state, "Group %s is paused: no member has a partition, or gets one until groups resume.\n")
		}),
	}
	cmd.Flags().StringVar(&change.Reason, "reason", "", "a note for status and groups describe")
	_ = cmd.Flags().SetAnnotation("reason", commandLineOnly, []string{"yes"})
	forceFlag(cmd, &change.Force, "pause although a partition without a commit then resumes by auto.offset.reset")
	c.kafkaFlags(cmd)
	c.timeout = releaseTimeout
	cmd.Flags().Lookup("timeout").DefValue = releaseTimeout.String()
	return cmd
}

func (a *app) groupsResumeCommand() *cobra.Command {
	var c clientFlags
	cmd := &cobra.Command{
		Use:   "resume GROUP",
		Short: "Give a paused group its partitions back",
		Args:  oneGroup,
		RunE: a.withLanes(&c, func(ctx context.Context, client *laneClient, args []string) error {
			if err := client.changePause(ctx, args[0], laneconfig.PauseChange{}); err != nil {
				return fmt.Errorf("cannot resume group %s: %w", printable(args[0]), err)
			}
			return a.printPause(&c, laneconfig.PauseState{Group: args[0]}, "Group %s is not paused: its members get partitions at their next heartbeat.\n")
		}),
	}
	c.kafkaFlags(cmd)
	return cmd
}

func (a *app) printPause(c *clientFlags, state laneconfig.PauseState, format string) error {
	if c.output == formatJSON {
		return a.printJSON(state)
	}
	_, err := fmt.Fprintf(a.stdout, format, printable(state.Group))
	return err
}

// pauseLine is the line of groups describe; "" for nil.
func pauseLine(p *laneconfig.Pause) string {
	if p == nil {
		return ""
	}
	return "paused: " + printable(p.Text()) + "\n"
}

func (c *laneClient) pauseOf(ctx context.Context, group string) (state laneconfig.PauseState, err error) {
	err = c.keyConfig(ctx, group, laneconfig.Paused, &state)
	if errors.Is(err, errNoKeys) {
		err = errNoPause
	}
	return state, err
}

// errOutcomeUnknown marks a change of a pause that may have been stored.
var errOutcomeUnknown = errors.New("the change may or may not be stored, as groups describe will show")

func (c *laneClient) changePause(ctx context.Context, group string, change laneconfig.PauseChange) error {
	// Kafka itself might store an unknown config. A missing permission is left to the change, which names the one that is needed.
	if _, err := c.pauseOf(ctx, group); err != nil && !errors.Is(err, kerr.GroupAuthorizationFailed) {
		return err
	}
	return c.sendPause(ctx, group, change)
}

func (c *laneClient) sendPause(ctx context.Context, group string, change laneconfig.PauseChange) error {
	text, _ := json.Marshal(change) // strings and numbers always encode
	msg, err := c.insist(ctx, &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: laneconfig.Paused, Value: new(string(text))}},
	}}})
	if err != nil {
		return fmt.Errorf("%w: %w", errOutcomeUnknown, err)
	}
	switch results := msg.(*kmsg.IncrementalAlterConfigsResponse).Resources; {
	case len(results) != 1:
		return fmt.Errorf("%w: the daemon's response omits the group", errOutcomeUnknown)
	case results[0].ErrorCode == kerr.RequestTimedOut.Code:
		return fmt.Errorf("%w: %w", errOutcomeUnknown, configError{results[0].ErrorCode, results[0].ErrorMessage})
	case results[0].ErrorCode != 0:
		return configError{results[0].ErrorCode, results[0].ErrorMessage}
	}
	return nil
}

// awaitRelease polls a paused group until no member has a partition, and no transaction is open.
func (a *app) awaitRelease(ctx context.Context, c *laneClient, group string) (laneconfig.PauseState, error) {
	why := "the daemon has not responded"
	for reported := time.Now(); ; {
		state, err := c.pauseOf(ctx, group)
		switch _, refused := errors.AsType[configError](err); {
		case refused && !errors.Is(err, kerr.RequestTimedOut):
			return state, fmt.Errorf("its state cannot be read: %w", err)
		case err != nil: // a daemon restarts
		case state.Pause == nil:
			return state, errors.New("it has been resumed meanwhile")
		case state.Pause.WaitsFor == "":
			return state, nil
		default:
			why = printable(state.Pause.WaitsFor)
		}
		if time.Since(reported) >= releaseReport {
			reported = time.Now()
			fmt.Fprintf(a.stderr, "Waiting, since %s.\n", why)
		}
		if await.Sleep(ctx, releasePoll) {
			continue
		}
		if errors.Is(ctx.Err(), context.Canceled) {
			return state, fmt.Errorf("the command was interrupted while %s", why)
		}
		return state, fmt.Errorf("after --timeout %s, %s", c.flags.timeout, why)
	}
}

// warnOfPause adds to the report of an export that the group's pause does not go with it.
func (c *laneClient) warnOfPause(ctx context.Context, report *migrate.Copied) {
	if state, _ := c.pauseOf(ctx, report.Group); state.Pause != nil { // the export needs no right to read it
		report.Warning = strings.TrimPrefix(report.Warning+"; the group is paused, and Kafka knows no pause: members that start there consume at once", "; ")
	}
}
