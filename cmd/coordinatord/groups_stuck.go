package main

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

// maxShownStalls keeps the description short in an outage, which stalls every partition.
const maxShownStalls = 5

// stuckKeysText has the lines of a group's stalled offsets, its probe and its parked keys.
func stuckKeysText(g overview) string {
	var b strings.Builder
	for _, line := range slices.Concat(stallLines(g), queuedLines(g.Queued), probeLines(g.Lanes)) {
		b.WriteString(printable(line) + "\n")
	}
	if len(g.Parked) > 0 {
		fmt.Fprintf(&b, "parked: %s with %s, apart from the lag; see keys list, keys retry and keys skip\n",
			plural(len(g.Parked), "key"), plural(int(g.ParkedRecords), "record"))
	}
	return b.String()
}

func stallLines(g overview) (lines []string) {
	if len(g.Stalls) == 0 {
		return nil
	}
	for _, s := range g.Stalls[:min(len(g.Stalls), maxShownStalls)] {
		lines = append(lines, stallLine(s))
	}
	if more := len(g.Stalls) - maxShownStalls; more > 0 {
		lines = append(lines, fmt.Sprintf("stalled: %d more", more))
	}
	if s := firstRead(g.Stalls); s != nil {
		lines = append(lines, stallAdvice(g, s)...)
	}
	return lines
}

func queuedLines(queued []laneconfig.Stall) (lines []string) {
	for _, s := range queued[:min(len(queued), maxShownStalls)] {
		lines = append(lines, fmt.Sprintf("possibly stalled: %s/%d at offset %d, for %s; its consumer works off another partition, which is normal unless it has paused or retries this one",
			s.Topic, s.Partition, s.Offset, time.Duration(s.Seconds)*time.Second))
	}
	return lines
}

// firstRead returns the first stall at a record that the daemon has read, or nil. Only such a record can have reached a consumer, and
// failed there.
func firstRead(stalls []laneconfig.Stall) *laneconfig.Stall {
	if i := slices.IndexFunc(stalls, func(s laneconfig.Stall) bool { return s.Unread == "" }); i >= 0 {
		return &stalls[i]
	}
	return nil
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

func stallAdvice(g overview, s *laneconfig.Stall) (lines []string) {
	if g.isStreams() {
		return []string{"Kafka Streams cannot park keys: its exception handlers decide on a record that fails."}
	}
	lanes := g.lanesOn()
	workers := g.Shared != nil && !lanes
	lines = append(lines, "If one record fails, there or later in its batch, park its key. Take its PARTITION and OFFSET from the consumer's log:")
	if !lanes && !workers {
		lines = append(lines, "  "+g.command("lanes enable"))
	}
	lines = append(lines, "  "+g.command("keys park", "--topic "+s.Topic+" --partition PARTITION --offset OFFSET"))
	if workers || lanes && g.Lanes.ParkAfter != 0 {
		return lines
	}
	return append(lines, "Or let the daemon find it:", "  "+g.command("lanes enable", "--park-after 1m"))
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
		lines = append(lines, fmt.Sprintf("suspect: %s/%d at offset %d", s.Topic, s.Partition, s.Offset))
	}
	return lines
}
