package main

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

// workerNotes says why more workers would not be faster. The notes of lanes say the same for a group that has them.
func workerNotes(g *httpapi.Group) string {
	if g.Shared == nil || g.Lanes != nil {
		return ""
	}
	var b strings.Builder
	for _, note := range g.Shared.Notes {
		b.WriteString(prefixed("note: ", note) + "\n")
	}
	return b.String()
}

// printRanges prints the workers and key ranges of a range group.
func (a *app) printRanges(s *httpapi.RangeGroup) error {
	if s == nil {
		return nil
	}
	if _, err := fmt.Fprintf(a.stdout, "shared by key ranges: epoch %d, %s, each partition read %.2f times\n",
		s.Epoch, plural(len(s.Workers), "worker"), s.ReadAmplification); err != nil {
		return err
	}
	for _, t := range []*table{workerTable(s), frontierTable(s), rangeTable(s)} {
		if len(t.rows) == 0 {
			continue
		}
		if err := a.printTable(t); err != nil {
			return err
		}
	}
	return nil
}

// workerTable has a row for each partition of each worker; one that holds nothing has a row without a partition.
func workerTable(s *httpapi.RangeGroup) *table {
	t := &table{heading: []string{"WORKER", "WEIGHT", "MEMBER", "TOPIC", "PARTITION", "OFFSET", "LAG", "LAG-RECORDS", "LAG-TIME"}}
	for _, w := range s.Workers {
		idle := true
		for i := range s.Partitions {
			p := &s.Partitions[i]
			for _, o := range p.Workers {
				if o.Worker == w.Worker && o.MemberID == w.MemberID {
					t.add(workerName(w.Worker, w.Plain), w.Weight, w.MemberID, p.Topic, p.Partition, o.Offset, optional(o.Lag),
						recordsText(&o.RecordLag), ageText(&o.RecordLag))
					idle = false
				}
			}
		}
		if idle {
			t.add(workerName(w.Worker, w.Plain), w.Weight, w.MemberID, "", "", "", "", "", "")
		}
	}
	return t
}

// workerName returns the label of a worker. A plain member has no worker id.
func workerName(id string, plain bool) string {
	if plain {
		return "(plain)"
	}
	return id
}

func frontierTable(s *httpapi.RangeGroup) *table {
	t := &table{heading: []string{"TOPIC", "PARTITION", "LOW", "HIGH", "LOG-END", "LAG", "LOW-SINCE", "STEPS", "RANGES"}}
	for i := range s.Partitions {
		p := &s.Partitions[i]
		t.add(p.Topic, p.Partition, p.LowWatermark, p.High, optional(p.LogEnd), optional(p.Lag), timeText(p.LowSince), len(p.Frontier), len(p.Ranges))
	}
	return t
}

func rangeTable(s *httpapi.RangeGroup) *table {
	t := &table{heading: []string{"TOPIC", "PARTITION", "SLOTS", "WORKER", "LEASE", "STATE", "SINCE", "OFFSET", "REASON", "LAG-RECORDS", "LAG-TIME"}}
	for i := range s.Partitions {
		p := &s.Partitions[i]
		for j := range p.Ranges {
			r := &p.Ranges[j]
			t.add(p.Topic, p.Partition, slots(r), workerName(r.Worker, r.Plain), lease(r.Lease), r.State, timeText(r.Since), r.Offset,
				waitReason(r), recordsText(&r.RecordLag), ageText(&r.RecordLag))
		}
	}
	return t
}

func slots(r *httpapi.Range) string { return fmt.Sprintf("%08x-%08x", r.Lo, r.Hi) }

func lease(n uint64) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatUint(n, 10)
}

func timeText(t *time.Time) string {
	if t == nil {
		return ""
	}
	return t.UTC().Format(time.RFC3339)
}

// waitReason describes why a range waits, and its next owner.
func waitReason(r *httpapi.Range) string {
	text := r.Reason
	add := func(s string) {
		if text != "" {
			text += "; "
		}
		text += s
	}
	if r.Until != nil {
		add(fmt.Sprintf("drains up to offset %d", *r.Until))
	}
	if r.Target != "" {
		add("moves to " + r.Target)
	}
	return text
}
