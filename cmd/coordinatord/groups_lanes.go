package main

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// printLanes prints the state of a group's lanes, and the owner of each range.
func (a *app) printLanes(g *httpapi.Group, verbose bool) error {
	l := g.Lanes
	state := "no partition is split"
	if l.Split > 0 {
		state = fmt.Sprintf("%s split into %s", plural(l.Split, "partition"), plural(l.Lanes, "lane"))
	}
	if l.Repeated > 0 {
		state += fmt.Sprintf("; merges have repeated up to %s", plural(int(l.Repeated), "committed record"))
	}
	lines := noteLines(l)
	if l.UsefulConsumers > l.Members { // otherwise a note says so
		lines += prefixed(fmt.Sprintf("up to %d consumers can be of use: ", l.UsefulConsumers), l.UsefulReason) + "\n"
	}
	lines += rateLines(g) + rollbackLine(g)
	if _, err := fmt.Fprintf(a.stdout, "lanes %s: %s\n%s", printable(l.Mode), state, lines); err != nil || g.Shared == nil {
		return err
	}
	if t := laneTable(g.Shared); len(t.rows) > 0 {
		if err := a.printTable(t); err != nil {
			return err
		}
	}
	if verbose {
		return a.printRanges(g.Shared, true)
	}
	return nil
}

// rollbackLine says what it would cost to deploy a group with Kafka's address now. Kafka keeps one offset for a partition, which is that of
// the slowest lane.
func rollbackLine(g *httpapi.Group) string {
	switch l := g.Lanes; {
	case g.Home == httpapi.HomeKafka:
		return ""
	case l.Spread > 0:
		return fmt.Sprintf("rollback: wait for lanes disable first; without that, up to %s would repeat now\n", plural(int(l.Spread), "committed record"))
	case l.Split > 0:
		return "rollback: no committed record would repeat now; wait for lanes disable first, so that it stays so\n"
	}
	return "rollback: no committed record would repeat now\n"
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

// laneWords returns, by member id, words such as "orders:lanes=100-103" for the lanes that the member holds.
func laneWords(s *httpapi.RangeGroup) map[string][]string {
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
			words[member] = append(words[member], topic+":lanes="+joinInts(topics[topic]))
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
