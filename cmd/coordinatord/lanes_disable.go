package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

const (
	// mergeTimeout is the default time limit of lanes disable. A dead member keeps its lane for its session timeout, by default 45 s.
	mergeTimeout = time.Minute
	mergePoll    = 200 * time.Millisecond
	// mergeReport is how often the command says what it waits for.
	mergeReport = 5 * time.Second
)

func (a *app) lanesDisableCommand() *cobra.Command {
	var c clientFlags
	var force bool
	cmd := &cobra.Command{
		Use:   "disable GROUP",
		Short: "Switch lanes off, and wait until the partitions are whole",
		Long: `Switches lanes off for a group, even if --lanes-groups names it, and waits until
its partitions are whole. The faster lanes of a partition stop until the slowest
has caught up with them, so that no committed record repeats. Lanes that cannot
get level merge at the slowest, with a count. The merge also waits while it could
lose the position in a partition without a commit. After --timeout the command
exits 1 and the merge goes on; lanes enable calls it off.

With --force a partition resumes at the offset of its slowest lane, and records
that faster lanes have committed come again. The command says how many. A partition
whose position is in doubt starts by auto.offset.reset. That also ends the wait of
a rollback to Kafka.`,
		Args: oneLaneGroup,
		RunE: a.withLanes(&c, func(ctx context.Context, client *laneClient, args []string) error {
			g, err := a.disableLanes(ctx, client, args[0], force)
			if err != nil {
				return fmt.Errorf("cannot disable lanes for %s: %w", printable(args[0]), err)
			}
			if g, err = a.awaitWhole(ctx, client, g); err != nil {
				return err
			}
			if c.output == formatJSON {
				return a.printJSON(g)
			}
			_, err = fmt.Fprint(a.stdout, disabledText(&g))
			return err
		}),
	}
	forceFlag(cmd, &force, "do not wait for the slowest lane, and deliver parked keys; the records since then repeat")
	c.kafkaFlags(cmd)
	c.timeout = mergeTimeout
	cmd.Flags().Lookup("timeout").DefValue = mergeTimeout.String()
	return cmd
}

func (a *app) disableLanes(ctx context.Context, client *laneClient, group string, force bool) (laneconfig.Group, error) {
	keys, err := client.parkedKeys(ctx, group)
	if err != nil {
		return laneconfig.Group{}, err
	}
	warning, err := allowParked(&keys, force)
	if err != nil {
		return laneconfig.Group{}, err
	}
	if warning != "" {
		a.warnf("group %s: %s", printable(group), warning)
	}
	update := lane.SetMode(lane.Off)
	update.EndParks = force
	return client.set(ctx, group, update)
}

// uncommittedRepeats qualifies each count: the daemon sees commits, and not how far members have processed.
const uncommittedRepeats = "Records that were processed and not committed are not counted: they come again at each rebalance, and a merge can take several."

func disabledText(g *laneconfig.Group) string {
	state, repeats := "its partitions are whole", "The daemon has counted no committed record that comes again."
	if g.Split > 0 {
		state = "its next member gets whole partitions"
	}
	switch {
	case g.Levelling && g.Spread > 0:
		state = "its next members keep their lanes until the slowest has caught up"
		repeats = fmt.Sprintf("Members that cannot read lanes are refused until then. With --force, all get whole partitions and repeat up to %s.",
			plural(int(g.Spread), "committed record"))
	case g.Repeated+g.Spread > 0:
		repeats = fmt.Sprintf("Its lanes were not level: up to %s will be delivered again.", plural(int(g.Repeated+g.Spread), "committed record"))
	}
	text := fmt.Sprintf("Lanes are off for %s, and %s.\n%s\n%s\n", printable(g.Group), state, repeats, uncommittedRepeats)
	if g.MaxRate > 0 {
		text += "With the lanes, " + rateText(g.MaxRate) + " has ended: the consumers get records as fast as they take them.\n"
	}
	if !g.IsZero() {
		text += prefixed("options for the next lanes enable: ", optionWords(g.Options)) + "\n"
	}
	return text
}

// awaitWhole polls a group whose lanes were switched off, until it has no split partition or ctx ends. A group without members is not
// waited for: its next members end the split.
func (a *app) awaitWhole(ctx context.Context, c *laneClient, g laneconfig.Group) (laneconfig.Group, error) {
	var lastErr error
	reported := time.Now()
	for g.Split > 0 && g.Members > 0 && g.Mode == lane.Off.String() {
		select {
		case <-ctx.Done():
			return g, errors.Join(stillSplit(&g, c.flags.timeout), lastErr)
		case <-time.After(mergePoll):
		}
		if now, err := c.status(ctx, g.Group); err == nil {
			g, lastErr = now, nil
		} else if ctx.Err() == nil {
			lastErr = fmt.Errorf("the last request failed: %w", err)
		}
		if g.WaitsFor != "" && time.Since(reported) >= mergeReport {
			reported = time.Now()
			fmt.Fprintf(a.stderr, "Waiting for %s; %s\n", plural(g.Split, "partition"), printable(g.WaitsFor))
		}
	}
	if g.Mode != lane.Off.String() {
		return g, fmt.Errorf("another client has switched lanes on again for %s", printable(g.Group))
	}
	return g, nil
}

func stillSplit(g *laneconfig.Group, timeout time.Duration) error {
	next := "the merge goes on without this command"
	if g.Levelling {
		next += ", unless --force ends it and repeats up to " + plural(int(g.Spread), "committed record")
	}
	return fmt.Errorf("lanes are off for %s, but it still has %s split after --timeout %s; %s; %s",
		printable(g.Group), plural(g.Split, "partition"), timeout, next, printable(cmp.Or(g.WaitsFor, "groups describe shows who holds a lane")))
}
