package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/ops/attention"
	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// maxShownStalls keeps the description short in an outage, which stalls every partition.
const maxShownStalls = 5

// printStuckKeys prints a group's stalled offsets, its probe and its parked keys.
func (a *app) printStuckKeys(g *httpapi.Group) error {
	for _, line := range slices.Concat(stallLines(g), probeLines(g.Lanes)) {
		fmt.Fprintln(a.stdout, printable(line))
	}
	if len(g.Parked) == 0 {
		return nil
	}
	fmt.Fprintf(a.stdout, "parked: %s with %s, apart from the lag; see keys list, keys retry and keys skip\n",
		plural(len(g.Parked), "key"), plural(int(g.ParkedRecords), "record"))
	return a.printParked(g.Parked, false)
}

func stallLines(g *httpapi.Group) (lines []string) {
	if len(g.Stalls) == 0 {
		return nil
	}
	for _, s := range g.Stalls[:min(len(g.Stalls), maxShownStalls)] {
		lines = append(lines, stallLine(s))
	}
	if more := len(g.Stalls) - maxShownStalls; more > 0 {
		lines = append(lines, fmt.Sprintf("stalled: %d more", more))
	}
	// Only a record that the daemon has read can have reached a consumer, and failed there.
	if i := slices.IndexFunc(g.Stalls, func(s laneconfig.Stall) bool { return s.Unread == "" }); i >= 0 {
		lines = append(lines, stallAdvice(g, g.Stalls[i])...)
	}
	return lines
}

func stallLine(s laneconfig.Stall) string {
	lasted := time.Duration(s.Seconds) * time.Second
	if s.Unread != "" {
		return fmt.Sprintf("possibly stalled: %s/%d at offset %d, for %s; %s", s.Topic, s.Partition, s.Offset, lasted, s.Unread)
	}
	if s.Uncommitted { // with auto.offset.reset=latest it may have nothing to read
		return fmt.Sprintf("possibly stalled: %s/%d has had no commit for %s; its consumer begins at offset %d or later", s.Topic, s.Partition, lasted, s.Offset)
	}
	if s.LastRecord {
		return fmt.Sprintf("possibly stalled: %s/%d at offset %d, for %s; that is its last record, which some clients commit once they have processed it", s.Topic, s.Partition, s.Offset, lasted)
	}
	return fmt.Sprintf("stalled: %s/%d at offset %d, for %s", s.Topic, s.Partition, s.Offset, lasted)
}

func stallAdvice(g *httpapi.Group, s laneconfig.Stall) (lines []string) {
	if g.Streams != nil || g.Protocol == "stream" {
		return []string{"Kafka Streams cannot park keys: its exception handlers decide on a record that fails."}
	}
	group := attention.ShellWord(g.Group)
	lanes := g.Lanes != nil && g.Lanes.Mode != lane.Off.String()
	workers := g.Shared != nil && !lanes
	lines = append(lines, "If one record fails, there or later in its batch, park its key. The consumer's log has its OFFSET:")
	if !lanes && !workers {
		lines = append(lines, "  coordinatord lanes enable --group "+group)
	}
	lines = append(lines, fmt.Sprintf("  coordinatord keys park --group %s --topic %s --partition %d --offset OFFSET", group, s.Topic, s.Partition))
	if workers || lanes && g.Lanes.ParkAfter != 0 {
		return lines
	}
	return append(lines, "Or let the daemon find it:", "  coordinatord lanes enable --group "+group+" --park-after 1m")
}

func probeLines(g *laneconfig.Group) []string {
	if g == nil || g.Probe == nil {
		return nil
	}
	p := g.Probe
	lines := []string{fmt.Sprintf("probe: %s; for %s on %s, with %s", p.State, time.Duration(p.Seconds)*time.Second, plural(p.Lanes, "lane"), plural(p.Failures, "failed trial"))}
	if p.Member != "" {
		lines[0] += ", at member " + p.Member
	}
	if s := p.Suspect; s != nil {
		lines = append(lines, fmt.Sprintf("suspect: %s/%d at offset %d, slot %08x", s.Topic, s.Partition, s.Offset, s.Slot))
	}
	return lines
}
