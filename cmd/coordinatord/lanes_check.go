package main

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/internal/lane/order"
)

// laneReport is the output of lanes check.
type laneReport struct {
	laneconfig.Report
	IsTopic bool `json:"is_topic"` // the group does not exist, and the user can see a topic of its name
}

func (a *app) lanesCheckCommand() *cobra.Command {
	var c clientFlags
	cmd := &cobra.Command{
		Use:   "check GROUP",
		Short: "Show whether a group is fit for lanes",
		Long: `Prints what speaks against lanes for a group, on the daemon or still on Kafka,
how many of its topics' newest records have no key, what could not be checked, and
the habits that no request shows. It does not disturb the group.
The exit code is 0 with any findings, and 1 if there is no such group.`,
		Args: oneLaneGroup,
		RunE: a.withLanes(&c, func(ctx context.Context, client *laneClient, args []string) error {
			r, err := client.check(ctx, args[0])
			if err != nil {
				return fmt.Errorf("cannot check %s: %w", printable(args[0]), err)
			}
			if c.output == formatJSON {
				err = a.printJSON(r)
			} else {
				_, err = fmt.Fprint(a.stdout, r.text())
			}
			if err == nil && !r.found() {
				return errReported
			}
			return err
		}),
	}
	c.kafkaFlags(cmd)
	return cmd
}

// found reports whether the group exists, here or on Kafka.
func (r *laneReport) found() bool { return r.Exists || r.OnKafka || r.CheckedOnKafka }

func (r *laneReport) text() string {
	verdict, members := r.absence(), plural(r.Members, "member")
	switch {
	case r.OnKafka:
		members = "its members are on Kafka"
	case r.CheckedOnKafka:
		members = "it is on Kafka, without members"
	}
	switch {
	case !r.found() || len(r.Notes) > 0:
	case r.Members == 0 && !r.CheckedOnKafka:
		verdict += "The daemon can check only a running group: start a consumer, or wait until its rebalance has ended.\n"
	default:
		verdict += "The daemon has seen nothing that speaks against lanes.\n"
	}
	return fmt.Sprintf("Lanes are %s for %s (%s).\n%s%s%s%s",
		modeWords(&r.Group), printable(r.Group.Group), members, verdict, noteLines(&r.Group)+r.sampleLines(), r.uncheckedLines(), habitLines())
}

// absence returns a line if the name is likely a mistake, or the daemon does not coordinate the group yet.
func (r *laneReport) absence() string {
	name := printable(r.Group.Group)
	switch {
	case r.OnKafka:
		return "The group " + name + " runs on Kafka itself. With lanes on, the daemon takes it over once all its consumers use the daemon's address;\n" +
			"groups list shows what the takeover waits for.\n"
	case r.IsTopic:
		return "The group " + name + " does not exist: that is the name of a topic. Lanes are switched by the consumers' group.id; see groups list.\n"
	case !r.found():
		return "The group " + name + " does not exist yet; groups list shows those that do.\n"
	}
	return ""
}

func (r *laneReport) limited() bool {
	return slices.ContainsFunc(r.Findings, func(f laneconfig.Finding) bool { return f.Kind != lane.Warning })
}

// sampleLines says for each topic how many records lack the key or header, and what becomes of them.
func (r *laneReport) sampleLines() string {
	var b strings.Builder
	rule := r.Chosen().Order()
	for _, s := range r.Samples {
		line := fmt.Sprintf("%d of the %d newest records of %s have no %s.", s.Lacking, s.Records, s.Topic, orderedPart(rule))
		b.WriteString(prefixed("sample: ", line+keylessAdvice(rule, s.Lacking > 0)) + "\n")
	}
	return b.String()
}

// orderedPart names the part of a record that a rule other than none orders by.
func orderedPart(rule order.Rule) string {
	if rule.By == order.Header {
		return "header " + strconv.Quote(rule.Header)
	}
	return "key"
}

// keylessAdvice returns a sentence with a space before it, if some records lack that part.
func keylessAdvice(rule order.Rule, some bool) string {
	switch {
	case !some:
		return ""
	case rule.Together:
		return " They stay in order, so one consumer gets those of a partition; if they need no order, use --keyless spread."
	}
	return " They are spread over the lanes, in no order (--keyless spread)."
}

// uncheckedLines lists the facts that this check could not find out, and that another may.
func (r *laneReport) uncheckedLines() string {
	return listLines("The daemon could not check:", slices.DeleteFunc(slices.Clone(r.Unseen), func(s string) bool { return slices.Contains(laneconfig.Habits, s) }))
}

// habitLines lists what the operator has to vouch for.
func habitLines() string {
	return listLines("No request shows these habits, with which lanes lose or reorder records. Make sure that the application has none:", laneconfig.Habits)
}

// listLines returns "" without items.
func listLines(heading string, items []string) string {
	if len(items) == 0 {
		return ""
	}
	var b strings.Builder
	b.WriteString(heading + "\n")
	for _, item := range items {
		b.WriteString("  - " + printable(item) + "\n")
	}
	return b.String()
}

// labelledNotes returns a group's notes. Those of findings begin with their kind.
func labelledNotes(g *laneconfig.Group) []string {
	notes := slices.Clone(g.Notes)
	for _, f := range g.Findings {
		if i := slices.Index(notes, f.Text); i >= 0 {
			notes[i] = strings.ReplaceAll(string(f.Kind), "_", " ") + ": " + f.Text
		}
	}
	return notes
}

// noteLines returns the lines for a group's options and notes.
func noteLines(g *laneconfig.Group) string {
	var b strings.Builder
	if o := g.Chosen(); !o.IsZero() {
		b.WriteString(prefixed("options: ", optionWords(o)) + "\n")
	}
	if g.NoMergeByDefault {
		b.WriteString("Groups of Kafka Connect merge only with --merge: a sink that stores its offsets would replay everything since the split.\n")
	}
	for _, note := range labelledNotes(g) {
		b.WriteString(prefixed("note: ", note) + "\n")
	}
	return b.String()
}

// optionWords returns options as the flags of lanes enable.
func optionWords(o lane.Options) string {
	var words []string
	if o.NoMerge {
		words = append(words, "--no-merge")
	}
	if o.NoBalance {
		words = append(words, "--no-balance")
	}
	if o.Force {
		words = append(words, "--force")
	}
	if o.Merge {
		words = append(words, "--merge")
	}
	if o.ParkAfter != 0 {
		words = append(words, "--park-after="+o.ParkAfter.String())
	}
	if o.OrderBy != "" {
		words = append(words, "--order-by="+o.OrderBy)
	}
	if o.KeylessSpread {
		words = append(words, "--keyless=spread")
	}
	if o.MaxRate != 0 {
		words = append(words, fmt.Sprint("--max-rate=", o.MaxRate))
	}
	if len(o.RetryAfter) > 0 {
		waits := make([]string, len(o.RetryAfter))
		for i, wait := range o.RetryAfter {
			waits[i] = wait.String()
		}
		words = append(words, "--retry-after="+strings.Join(waits, ","))
	}
	if o.SkipTo != "" {
		words = append(words, "--then-skip-to="+o.SkipTo)
	}
	if o.MaxSkips != 0 {
		words = append(words, fmt.Sprint("--max-skips-per-hour=", o.MaxSkips))
	}
	for _, topic := range o.DeadLetterTopics {
		words = append(words, "--dead-letter-topic="+topic)
	}
	return strings.Join(words, " ")
}
