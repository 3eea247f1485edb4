package main

import (
	"fmt"
	"math"
	"strconv"
	"strings"

	"github.com/coordinatord/coordinatord/internal/lane/order"
	"github.com/coordinatord/coordinatord/internal/ops/attention"
	"github.com/coordinatord/coordinatord/internal/ops/estimate"
)

// barWidth is the length of the longest bar, in characters. The table then fits into 80 columns.
const barWidth = 28

func (a *app) printEstimate(r *estimate.Report, rule order.Rule, verbose bool) error {
	extent := "all that it has"
	if r.SampledOffsets < r.RetainedOffsets {
		extent = "from the newest of " + strconv.FormatInt(r.RetainedOffsets, 10) + " offsets"
	}
	if _, err := fmt.Fprintf(a.stdout, "%s has %s. Sampled %s (%s), %s.\nThey have %s, and %d (%s) have a null key.\n\nSpeed-up against one consumer:\n",
		r.Topic, plural(r.Partitions, "partition"), plural(int(r.SampledRecords), "record"), byteSize(r.SampledBytes), extent,
		plural(r.Keys, "different key"), r.NullKeys, percentage(r.NullKeyShare)); err != nil {
		return err
	}
	if err := a.printTable(speedUpTable(r, verbose)); err != nil {
		return err
	}
	heading, column, heaviest := "Heaviest keys", "KEY", r.HeaviestKeys
	if rule.By == order.Header {
		heading, column, heaviest = "Heaviest values of the "+orderedPart(rule), "VALUE", r.HeaviestValues
	}
	if len(heaviest) > 0 {
		if _, err := fmt.Fprintf(a.stdout, "\n%s:\n", heading); err != nil {
			return err
		}
		if err := a.printTable(keyTable(column, heaviest)); err != nil {
			return err
		}
	}
	lines := orderLines(r, rule)
	for _, note := range r.Notes {
		lines = append(lines, "Note: "+note)
	}
	if verbose {
		lines = append(lines, alternatives(r)...)
	}
	lines = append(lines, conclusion(r, rule)...)
	_, err := fmt.Fprintf(a.stdout, "\n%s\n", strings.Join(lines, "\n"))
	return err
}

func speedUpTable(r *estimate.Report, verbose bool) *table {
	view := "VIEW"
	if r.Factor > 0 {
		view = fmt.Sprintf("VIEW-X%d", r.Factor)
	}
	t := &table{heading: []string{"CONSUMERS", "TODAY", "LANES", view, "WORKERS", "LIMIT", "█ today ▒ lanes · limit"}}
	longest := r.SpeedUps[len(r.SpeedUps)-1].Limit
	length := func(speedUp float64) int { return max(1, int(math.Round(barWidth*speedUp/longest))) }
	for _, s := range r.SpeedUps {
		today := length(s.Plain)
		lanes := max(today, length(s.Lanes))
		bar := strings.Repeat("█", today) + strings.Repeat("▒", lanes-today) + strings.Repeat("·", max(0, length(s.Limit)-lanes))
		inView := ""
		if r.Factor > 0 {
			inView = times(s.View)
		}
		t.add(s.Consumers, times(s.Plain), times(s.Lanes), inView, times(s.Workers), times(s.Limit), bar)
	}
	if !verbose {
		t.drop(view)
		t.drop("WORKERS")
	}
	return t
}

func keyTable(column string, keys []estimate.Key) *table {
	t := &table{heading: []string{"SHARE", "RECORDS", "PARTITION", column}}
	for _, k := range keys {
		text := `"` + k.Text + `"`
		if k.Truncated {
			text += fmt.Sprintf("... (%d bytes)", k.Bytes)
		}
		partition := strconv.Itoa(int(k.Partitions[0]))
		if more := len(k.Partitions) - 1; more > 0 {
			partition += fmt.Sprintf(" and %d more", more)
		}
		t.add(percentage(k.Share), k.Records, partition, text)
	}
	return t
}

// orderLines says what follows from the rule of lanes.
func orderLines(r *estimate.Report, rule order.Rule) (lines []string) {
	if r.CustomPartitioner {
		lines = append(lines, "The keys fit no standard partitioner, so the producer chooses partitions, and consumers may need their whole order.",
			"A group gets lanes on this topic only with an explicit --order-by.")
	}
	if r.Lacking > 0 {
		lines = append(lines, fmt.Sprintf("%d records (%s) have no %s.%s", r.Lacking, percentage(r.LackingShare), orderedPart(rule), keylessAdvice(rule, true)))
	}
	s := r.SpeedUps[len(r.SpeedUps)-1]
	limits, heaviest := "The heaviest key limits", r.HeaviestKeys
	if rule.By == order.Header {
		limits, heaviest = "The heaviest value limits", r.HeaviestValues
	}
	if rule.Together && r.Lacking > 0 && (len(heaviest) == 0 || heaviest[0].Share*s.Limit < 0.99) {
		limits = "Their order limits"
	}
	if s.Limit < float64(s.Consumers) && (rule.Together || rule.By != order.None && len(heaviest) > 0) {
		lines = append(lines, fmt.Sprintf("%s the speed-up to %s, with any number of consumers.", limits, times(s.Limit)))
	}
	return lines
}

// conclusion says what lanes gain for the largest group of a report, and how to switch them on with the rule that was estimated.
func conclusion(r *estimate.Report, rule order.Rule) []string {
	s := r.SpeedUps[len(r.SpeedUps)-1]
	command := "  coordinatord lanes enable GROUP"
	if rule.By != order.Key {
		command += " --order-by " + printable(attention.ShellWord(rule.OrderBy()))
	}
	if rule.By != order.None && !rule.Together {
		command += " --keyless spread"
	}
	gain := fmt.Sprintf("With %s, lanes are %s times as fast as today.", plural(s.Consumers, "consumer"), times(s.Lanes/s.Plain))
	if times(s.Lanes/s.Plain) == times(1) {
		return []string{gain, "So Kafka alone does as well with that many, unless a backlog lies in only some partitions."}
	}
	return []string{gain, "To use them, point the group's bootstrap.servers at a daemon, and run:", command}
}

// alternatives is like conclusion, for workers and a view.
func alternatives(r *estimate.Report) (lines []string) {
	s := r.SpeedUps[len(r.SpeedUps)-1]
	lines = append(lines, fmt.Sprintf("%s would be %s times as fast as today.", plural(s.Consumers, "worker"), times(s.Workers/s.Plain)))
	if r.Factor == 0 {
		return append(lines, "No factor is recommended: a view would gain less than 10 %.")
	}
	return append(lines,
		fmt.Sprintf("The recommended factor of a view is %d, which is %s times as fast:", r.Factor, times(s.View/s.Plain)),
		fmt.Sprintf("  coordinatord views create %[1]s.x%[2]d --of %[1]s --factor %[2]d", r.Topic, r.Factor))
}

func times(speedUp float64) string { return strconv.FormatFloat(speedUp, 'f', 1, 64) }

func percentage(share float64) string {
	if share > 0 && share < 0.00005 {
		return "<0.01 %"
	}
	return strconv.FormatFloat(100*share, 'f', 2, 64) + " %"
}

func byteSize(n int64) string {
	if n < 1<<20 {
		return fmt.Sprintf("%.1f KiB", float64(n)/(1<<10))
	}
	return fmt.Sprintf("%.1f MiB", float64(n)/(1<<20))
}
