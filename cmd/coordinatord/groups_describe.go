package main

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

func (a *app) groupsDescribeCommand() *cobra.Command {
	var verbose bool
	var c clientFlags
	cmd := &cobra.Command{
		Use:   "describe GROUP...",
		Short: "Show where groups run, their lag, and what limits them",
		Long: `Says first where a group runs, whether it can roll back to Kafka, its lag in records
and in time, what limits it, and the next step. Its members and offsets follow.`,
		Args: atLeastOneGroup,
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
				if err := a.printGroup(overview{&groups[i], a.connectionFlags(cmd)}, verbose); err != nil {
					return err
				}
			}
			return nil
		}),
	}
	cmd.Flags().BoolVar(&verbose, "verbose", false, "also show each lane, key range and parked key, and the lag in offsets")
	c.httpFlags(cmd)
	return cmd
}

func (a *app) printGroup(o overview, verbose bool) error {
	g := o.Group
	notes := scalingLine(g.Scaling) + pauseLine(g.Pause) + laneNotes(g) + workerNotes(g) + stuckKeysText(o)
	if verbose {
		notes += detailLines(g)
	}
	if _, err := fmt.Fprint(a.stdout, o.text(), paragraph(notes), "\n"); err != nil {
		return err
	}
	if g.Streams != nil {
		if err := a.printStreamsMembers(g); err != nil {
			return err
		}
	} else if t := memberTable(g, verbose); len(t.rows) > 0 {
		if err := a.printTable(t); err != nil {
			return err
		}
	}
	if t := offsetTable(g, verbose); len(t.rows) > 0 {
		if err := a.printTable(t); err != nil {
			return err
		}
	}
	if err := a.printStaged(g.Staged); err != nil || !verbose {
		return err
	}
	if len(g.Parked) > 0 {
		if err := a.printParked(g.Parked, false); err != nil {
			return err
		}
	}
	if g.Lanes != nil && g.Shared != nil {
		if t := laneTable(g.Shared); len(t.rows) > 0 {
			if err := a.printTable(t); err != nil {
				return err
			}
		}
	}
	return a.printRanges(g.Shared)
}

// paragraph puts an empty line before lines, if there are any.
func paragraph(lines string) string {
	if lines == "" {
		return ""
	}
	return "\n" + lines
}

// detailLines has the state of a group in the terms of its protocol, and of the daemon's log.
func detailLines(g *httpapi.Group) string {
	generation, protocol := "generation", "protocol"
	if g.Consumer != nil || g.Streams != nil {
		generation, protocol = "epoch", "assignor"
	}
	number := strconv.Itoa(int(g.Generation))
	if g.Home == httpapi.HomeKafka && g.Generation < 0 {
		number = "?"
	}
	lines := fmt.Sprintf("%s %s, %s %s, lag of %s\n", generation, number, protocol, cmp.Or(printable(g.Protocol), "none"), offsetLagText(g)) + homeLine(g.GroupHome)
	if l := g.Lanes; l != nil {
		lines += "lanes: " + printable(l.Mode)
		if l.UsefulConsumers > 0 {
			lines += fmt.Sprintf("; up to %s can be of use%s", plural(l.UsefulConsumers, "consumer"), prefixed(": ", l.UsefulReason))
		}
		lines += "\n"
	}
	return lines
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
	if len(s.Kept) > 0 {
		line += " (kept: " + strings.Join(s.Kept, ", ") + ")"
	}
	line += ", phase " + s.Phase
	if !s.Since.IsZero() {
		line += " since " + s.Since.Format(time.RFC3339)
	}
	if s.Unchecked != "" && !s.Stopped {
		line += "; " + s.Unchecked
	}
	if s.Note != "" {
		line += "; " + s.Note
	}
	return printable(line) + "\n"
}

// memberTable has a row for every member.
func memberTable(g *httpapi.Group, verbose bool) *table {
	t := &table{heading: []string{"MEMBER", "INSTANCE", "CLIENT", "HOST", "HEARD", "ASSIGNMENT"}}
	if g.Consumer != nil {
		t.heading = append(t.heading, "TARGET", "EPOCH", "PROTOCOL")
	}
	lanes := laneWords(g.Shared, verbose)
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

// offsetTable has a row for every partition of the group's topics, by topic and partition. Only a verbose one has the lag in offsets.
func offsetTable(g *httpapi.Group, verbose bool) *table {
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
		if g.Lanes != nil && len(r.owners) > 1 { // the table of members names them
			owners = plural(len(r.owners), "member")
		}
		t.add(r.at.topic, r.at.id, r.cells[0], r.cells[1], r.cells[2], owners, recordsText(&r.lag), ageText(&r.lag))
	}
	if !verbose {
		t.drop("LAG")
	}
	return t
}
