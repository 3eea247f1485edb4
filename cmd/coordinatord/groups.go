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

	"github.com/coordinatord/coordinatord/group/image"
	"github.com/coordinatord/coordinatord/internal/httpapi"
)

func sortedKeys[K cmp.Ordered, V any](m map[K]V) []K { return slices.Sorted(maps.Keys(m)) }

func (a *app) groupsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "groups",
		Short: "List, describe, delete, reset, import and export consumer groups",
		Args:  cobra.NoArgs,
		RunE: a.body(func(*cobra.Command, []string) error {
			return usagef("groups needs one of list, describe, delete, reset-offsets, import, export")
		}),
	}
	cmd.AddCommand(a.groupsListCommand(), a.groupsDescribeCommand(), a.groupsDeleteCommand(), a.groupsResetCommand(), a.groupsImportCommand(), a.groupsExportCommand())
	return cmd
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
		Short: "List the groups, with their lag and home",
		Args:  cobra.NoArgs,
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

func (a *app) groupsDescribeCommand() *cobra.Command {
	var verbose bool
	var c clientFlags
	cmd := &cobra.Command{
		Use:   "describe GROUP...",
		Short: "Show members, offsets and lag of groups",
		Args:  atLeastOneGroup,
		RunE: a.body(func(cmd *cobra.Command, args []string) error {
			ctx, cancel := context.WithTimeout(cmd.Context(), c.timeout)
			defer cancel()
			groups := make([]httpapi.Group, len(args))
			for i, name := range args {
				if err := c.get(ctx, httpapi.GroupPath(name), &groups[i]); err != nil {
					return err
				}
			}
			if c.output == formatJSON {
				return a.printJSON(groups)
			}
			for i := range groups {
				if i > 0 {
					fmt.Fprintln(a.stdout)
				}
				if err := a.printGroup(&groups[i], verbose); err != nil {
					return err
				}
			}
			return nil
		}),
	}
	cmd.Flags().BoolVar(&verbose, "verbose", false, "for a range group, also show the offsets by worker and each partition's frontier")
	c.httpFlags(cmd)
	return cmd
}

func (a *app) printGroup(g *httpapi.Group, verbose bool) error {
	about := ""
	if g.LagPartial {
		about = " (at least: some log end offsets are unknown)"
	}
	generation, protocol := "generation", "protocol"
	if g.Consumer != nil || g.Streams != nil {
		generation, protocol = "epoch", "assignor"
	}
	number := strconv.Itoa(int(g.Generation))
	if g.Home == httpapi.HomeKafka && g.Generation < 0 {
		number = "?"
	}
	if _, err := fmt.Fprintf(a.stdout, "group %s: %s, %s %s, %s, %s %s, lag %d%s\n%s%s", printable(g.Group), g.State,
		generation, number, plural(len(g.Members), "member"), protocol, cmp.Or(printable(g.Protocol), "none"), g.Lag, about, recordLagLine(&g.RecordLag), homeLine(g.GroupHome)+scalingLine(g.Scaling)); err != nil {
		return err
	}
	if g.Streams != nil {
		if err := a.printStreamsMembers(g); err != nil {
			return err
		}
	} else if t := memberTable(g); len(t.rows) > 0 {
		if err := a.printTable(t); err != nil {
			return err
		}
	}
	if t := offsetTable(g); len(t.rows) > 0 {
		if err := a.printTable(t); err != nil {
			return err
		}
	}
	if err := a.printStaged(g.Staged); err != nil {
		return err
	}
	if err := a.printStuckKeys(g); err != nil {
		return err
	}
	if g.Lanes != nil {
		return a.printLanes(g, verbose)
	}
	return a.printRanges(g.Shared, verbose)
}

func homeLine(h httpapi.GroupHome) string {
	if h.Home == "" {
		return ""
	}
	line := "home: " + h.Home
	if h.Phase != "" {
		line += ", " + h.Phase
	}
	if h.Reason != "" {
		line += " (" + h.Reason + ")"
	}
	return printable(line) + "\n"
}

func scalingLine(s *httpapi.Scaling) string {
	if s == nil {
		return ""
	}
	line := fmt.Sprintf("scaling: factor %d", s.Factor)
	if s.Target != s.Factor {
		line += fmt.Sprintf(" to %d", s.Target)
	}
	line += ", phase " + s.Phase
	if !s.Since.IsZero() {
		line += " since " + s.Since.Format(time.RFC3339)
	}
	if s.Note != "" {
		line += "; " + s.Note
	}
	return printable(line) + "\n"
}

// memberTable has a row for every member.
func memberTable(g *httpapi.Group) *table {
	t := &table{heading: []string{"MEMBER", "INSTANCE", "CLIENT", "HOST", "HEARD", "ASSIGNMENT"}}
	if g.Consumer != nil {
		t.heading = append(t.heading, "TARGET", "EPOCH", "PROTOCOL")
	}
	lanes := laneWords(g.Shared)
	for i := range g.Members {
		m := &g.Members[i]
		parts := append(partitionWords(m.Assignment), lanes[m.MemberID]...)
		if m.Reason != "" {
			parts = append(parts, "nothing: "+m.Reason)
		}
		id := m.MemberID
		if m.MemberID == g.Leader {
			id += " (leader)"
		}
		row := []any{id, m.InstanceID, m.ClientID, m.Host, heardText(m), strings.Join(parts, " ")}
		if c := m.Consumer; c != nil {
			row = append(row, strings.Join(partitionWords(c.Target), " "), c.Epoch, c.Protocol)
		}
		t.add(row...)
	}
	return t
}

func heardText(m *httpapi.Member) string {
	if m.LastHeard.IsZero() {
		return ""
	}
	if m.Silent {
		return "silent since " + timeText(&m.LastHeard)
	}
	return timeText(&m.LastHeard)
}

func partitionWords(topics []httpapi.TopicPartition) (words []string) {
	for _, t := range topics {
		words = append(words, t.Topic+":"+joinInts(t.Partitions))
	}
	return words
}

// offsetTable has a row for every partition of the group's topics, by topic and partition.
func offsetTable(g *httpapi.Group) *table {
	type partition struct {
		topic string
		id    int32
	}
	type row struct {
		at     partition
		cells  [3]string // offset, log end, lag
		lag    httpapi.RecordLag
		owners []string
	}
	rows := make(map[partition]row)
	for _, o := range g.Offsets {
		at := partition{o.Topic, o.Partition}
		rows[at] = row{at: at, cells: [3]string{strconv.FormatInt(o.Offset, 10), optional(o.LogEnd), optional(o.Lag)}, lag: o.RecordLag}
	}
	for _, u := range g.Uncommitted {
		at := partition{u.Topic, u.Partition}
		rows[at] = row{at: at, cells: [3]string{"", optional(u.LogEnd), optional(u.Lag)}, lag: u.RecordLag}
	}
	for _, m := range g.Members {
		for _, t := range m.Assignment {
			for _, p := range t.Partitions {
				at := partition{t.Topic, p}
				r := rows[at]
				r.at, r.owners = at, append(r.owners, m.MemberID)
				rows[at] = r
			}
		}
	}
	sorted := slices.SortedFunc(maps.Values(rows), func(a, b row) int {
		return cmp.Or(cmp.Compare(a.at.topic, b.at.topic), cmp.Compare(a.at.id, b.at.id))
	})
	t := &table{heading: []string{"TOPIC", "PARTITION", "OFFSET", "LOG-END", "LAG", "MEMBER", "LAG-RECORDS", "LAG-TIME"}}
	for _, r := range sorted {
		owners := strings.Join(r.owners, " ")
		if g.Lanes != nil && len(r.owners) > 1 { // the table of lanes names them
			owners = plural(len(r.owners), "member")
		}
		t.add(r.at.topic, r.at.id, r.cells[0], r.cells[1], r.cells[2], owners, recordsText(&r.lag), ageText(&r.lag))
	}
	return t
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
	if err == nil && failed {
		err = errReported
	}
	return err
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
