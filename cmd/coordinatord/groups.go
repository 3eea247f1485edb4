package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }

func (a *app) groupsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "groups",
		Short: "List, describe, pause, reset, delete, import and export groups",
	}
	return a.parentCommand(cmd, a.groupsListCommand(), a.groupsDescribeCommand(), a.groupsPauseCommand(), a.groupsResumeCommand(),
		a.groupsDeleteCommand(), a.groupsResetCommand(), a.groupsImportCommand(), a.groupsExportCommand())
}

// atLeastOneGroup refuses a command line that names no group.
func atLeastOneGroup(_ *cobra.Command, args []string) error {
	if len(args) == 0 {
		return usagef("expected at least one GROUP")
	}
	return nil
}

// plural returns a number with its noun: "1 group", "2 groups".
func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

func (a *app) groupsListCommand() *cobra.Command {
	var c clientFlags
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the groups, with their lag and where they run",
		Long: `HOME says whether Kafka or the daemon coordinates a group. Under PHASE, guarded
means that the daemon keeps consumers at Kafka from processing the same records,
so that the group can be rolled back; unguarded means that it is empty or cannot.
groups describe explains the state of one group in full.`,
		Args: cobra.NoArgs,
		RunE: a.body(func(cmd *cobra.Command, _ []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), c.timeout)
			defer cancel()
			var list httpapi.Groups
			if err := c.get(ctx, "/v1/groups", &list); err != nil {
				return err
			}
			if c.output == formatJSON {
				return a.printJSON(list)
			}
			t := table{heading: []string{"GROUP", "STATE", "TYPE", "PROTOCOL-TYPE", "ASSIGNS", "LAG-RECORDS", "LAG-TIME", "HOME", "PHASE", "REASON"}}
			var parked strings.Builder
			lanes := c.groupsWithLanes(ctx)
			for _, g := range list.Groups {
				assigns := "partitions"
				switch {
				case lanes[g.Group]:
					assigns = "lanes"
				case g.Shared:
					assigns = "key-ranges"
				case g.Type == image.StreamsProtocolType:
					assigns = "tasks"
				case g.ProtocolType != "" && g.ProtocolType != "consumer":
					assigns = "" // Kafka Connect and others assign other resources
				}
				if g.Phase == "" && g.Home == httpapi.HomeDaemon {
					g.Reason = "" // the same for all such groups
				}
				t.add(g.Group, g.State, g.Type, g.ProtocolType, assigns, recordsText(&g.RecordLag), ageText(&g.RecordLag), g.Home, g.Phase, g.Reason)
				if g.Pause != nil {
					fmt.Fprintf(&parked, "note: %s is paused %s\n", printable(g.Group), printable(g.Pause.Text()))
				}
				if g.ParkedRecords > 0 {
					fmt.Fprintf(&parked, "note: %s also has %s; see keys list\n", printable(g.Group), plural(int(g.ParkedRecords), "parked record"))
				}
			}
			err := a.printTable(&t)
			fmt.Fprint(a.stderr, parked.String())
			return err
		}),
	}
	c.httpFlags(cmd)
	return cmd
}

func optional(n *int64) string {
	if n == nil {
		return "?"
	}
	return strconv.FormatInt(*n, 10)
}

// joinInts writes 0,1,2,5 as 0-2,5.
func joinInts(ns []int32) string {
	ns = slices.Clone(ns)
	slices.Sort(ns)
	var parts []string
	for i := 0; i < len(ns); {
		j := i
		for j+1 < len(ns) && ns[j+1] == ns[j]+1 {
			j++
		}
		if i == j {
			parts = append(parts, strconv.Itoa(int(ns[i])))
		} else {
			parts = append(parts, fmt.Sprintf("%d-%d", ns[i], ns[j]))
		}
		i = j + 1
	}
	return strings.Join(parts, ",")
}

func (a *app) groupsDeleteCommand() *cobra.Command {
	var c clientFlags
	cmd := &cobra.Command{
		Use:   "delete GROUP...",
		Short: "Delete groups that have no members, with their offsets",
		Args:  atLeastOneGroup,
		RunE: a.body(func(cmd *cobra.Command, args []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), c.timeout)
			defer cancel()
			return a.deleteGroups(ctx, &c, args)
		}),
	}
	c.kafkaFlags(cmd)
	return cmd
}

// deletion is the result of deleting one group.
type deletion struct {
	Group   string `json:"group"`
	Deleted bool   `json:"deleted"`
	Error   string `json:"error,omitempty"`
}

func (a *app) deleteGroups(ctx context.Context, c *clientFlags, names []string) error {
	admin, err := c.admin()
	if err != nil {
		return err
	}
	defer admin.Close()
	resps, err := admin.DeleteGroups(ctx, names...)
	if err != nil && len(resps) == 0 {
		return fmt.Errorf("cannot delete the groups: %w", c.explain(err))
	}
	results := make([]deletion, 0, len(names))
	failed := false
	for _, name := range names {
		d := deletion{Group: name}
		r, ok := resps[name]
		switch {
		case !ok:
			d.Error = "the daemon's response omits the group"
		case r.Err != nil:
			d.Error = groupError(r.Err)
		default:
			d.Deleted = true
		}
		failed = failed || !d.Deleted
		results = append(results, d)
	}
	if c.output == formatJSON {
		err = a.printJSON(results)
	} else {
		t := table{heading: []string{"GROUP", "DELETED", "REASON"}}
		for _, d := range results {
			t.add(d.Group, d.Deleted, d.Error)
		}
		err = a.printTable(&t)
	}
	a.noteCopies(ctx, admin, results)
	if err == nil && failed {
		err = errReported
	}
	return err
}

// noteCopies names the deleted groups for which the daemon still shows offsets, which are then Kafka's.
func (a *app) noteCopies(ctx context.Context, admin *kadm.Client, results []deletion) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	for _, d := range results {
		if !d.Deleted {
			continue
		}
		if offsets, _ := admin.FetchOffsets(ctx, d.Group); len(offsets) > 0 {
			a.warnf("group %s: only the daemon's copy is deleted. The group resumes at Kafka's offsets, unless you delete it at Kafka's address too.", printable(d.Group))
		}
	}
}

// rootCause returns the innermost error; of a request to several brokers, that of the first one.
func rootCause(err error) error {
	err = firstShardError(err)
	for {
		next := errors.Unwrap(err)
		if next == nil {
			return err
		}
		err = next
	}
}

// firstShardError returns the first broker's error of a request to several brokers, and any other error unchanged.
func firstShardError(err error) error {
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok && len(shards.Errs) > 0 {
		return shards.Errs[0].Err
	}
	return err
}
