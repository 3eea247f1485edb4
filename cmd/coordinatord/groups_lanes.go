package main

import (
	"cmp"
	"context"
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// laneNotes has the options of a group's lanes, and whatever limits them.
func laneNotes(g *httpapi.Group) string {
	l := g.Lanes
	if l == nil {
		return ""
	}
	lines := noteLines(l)
	if l.Repeated > 0 {
		lines += "note: merges have repeated up to " + plural(int(l.Repeated), "committed record") + "\n"
	}
	return lines + rateLines(g)
}

// laneTable has a row for each range. Whole partitions and the ranges of workers have no lane number.
func laneTable(s *httpapi.RangeGroup) *table {
	t := &table{heading: []string{"TOPIC", "PARTITION", "LANE", "SLOTS", "OWNER", "STATE", "OFFSET", "DELAY", "LAG-RECORDS", "LAG-TIME", "REASON"}}
	for i := range s.Partitions {
		p := &s.Partitions[i]
		for j := range p.Ranges {
			r := &p.Ranges[j]
			number := ""
			delay := ""
			offset := ""
			if r.Lane != 0 {
				number, delay = strconv.Itoa(int(r.Lane)), delayText(r)
			}
			if r.Offset >= 0 {
				offset = strconv.FormatInt(r.Offset, 10)
			}
			t.add(p.Topic, p.Partition, number, slots(r), cmp.Or(r.Worker, r.MemberID), r.State, offset, delay,
				recordsText(&r.RecordLag), ageText(&r.RecordLag), waitReason(r))
		}
	}
	return t
}

func delayText(r *httpapi.Range) string {
	return (time.Duration(r.DelayMs) * time.Millisecond).Round(100 * time.Millisecond).String()
}

// laneWords returns, by member id, words such as "orders:lanes=100-103" for the lanes that the member holds; unless verbose,
// only their count.
func laneWords(s *httpapi.RangeGroup, verbose bool) map[string][]string {
	if s == nil {
		return nil
	}
	held := make(map[string]map[string][]int32)
	for i := range s.Partitions {
		p := &s.Partitions[i]
		for j := range p.Ranges {
			if r := &p.Ranges[j]; r.Lane != 0 && r.MemberID != "" {
				if held[r.MemberID] == nil {
					held[r.MemberID] = make(map[string][]int32)
				}
				held[r.MemberID][p.Topic] = append(held[r.MemberID][p.Topic], r.Lane)
			}
		}
	}
	words := make(map[string][]string, len(held))
	for member, topics := range held {
		for _, topic := range sortedKeys(topics) {
			word := "(" + plural(len(topics[topic]), "lane") + " of " + topic + ")"
			if verbose {
				word = topic + ":lanes=" + joinInts(topics[topic])
			}
			words[member] = append(words[member], word)
		}
	}
	return words
}

// groupsWithLanes returns the groups that have lanes on, or a split partition; none if the daemon does not know lanes.
func (c *clientFlags) groupsWithLanes(ctx context.Context) map[string]bool {
	var list laneconfig.Groups
	if c.get(ctx, httpapi.LanesPath, &list) != nil {
		return nil
	}
	names := make(map[string]bool)
	for _, g := range list.Groups {
		names[g.Group] = g.Mode != lane.Off.String() || g.Split > 0
	}
	return names
}
