package topologies

import (
	"cmp"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/streams/scale/scaleclient"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// A plan is the outcome of the last dry run.
type plan struct {
	flags         []string
	before, tasks tasks
	refusal       string
}

// negotiate begins without flags, and adds the true ones that the refusals offer, until the dry run passes or none is left.
// Each refusal is repeated without --dry-run. Nothing may change.
func (r *pair) negotiate(factor int) (_ plan, accepted bool) {
	before := r.footprint()
	var flags []string
	for {
		report, refusal := r.streamsScaleOutput(r.subject.id, factor, append(slices.Clone(flags), "--dry-run", "--output=json")...)
		if refusal != "" && r.isSettled() {
			refusal = r.streamsScale(r.subject.id, factor, flags...)
			require.NotEmpty(r.T, refusal, "only the dry run refuses")
		}
		require.Equal(r.T, before, r.footprint(), "a refusal or a dry run has changed something")
		r.T.Logf("factor %d with %q: %s", factor, flags, cmp.Or(refusal, "accepted"))
		if refusal == "" {
			return r.readPlan(report, flags), true
		}
		given := flags
		if flags = r.withAnswers(given, refusal); slices.Equal(flags, given) {
			return plan{refusal: refusal}, false
		}
	}
}

// checkRelease has the command check the workload's topology before its deploy, and adds true flags to the given ones as negotiate does.
// It returns the last refusal; "" if the release may run.
func (r *pair) checkRelease(flags ...string) (_ []string, refusal string) {
	r.subject.saveDescription(r.work.topology())
	for {
		refusal = r.streamsScale(r.subject.id, r.factor, append(slices.Clone(flags), r.described.Flag())...)
		r.T.Logf("the release with %q: %s", flags, cmp.Or(refusal, "accepted"))
		given := flags
		if flags = r.withAnswers(given, refusal); slices.Equal(flags, given) {
			return flags, refusal
		}
	}
}

func (r *pair) withAnswers(given []string, refusal string) []string {
	flags := slices.Clone(given)
	for line := range strings.Lines(refusal) {
		for _, flag := range r.answers(line) {
			require.NotContains(r.T, given, flag, "the flag does not help: %s", line)
			flags = withFlag(flags, flag)
		}
	}
	return flags
}

var keepFlag = regexp.MustCompile(`(--\w+) (\S+=keep)`)

// answers returns the true flag for a line of a refusal, or else those with which the line offers to keep tasks.
func (r *pair) answers(line string) []string {
	if flag := r.work.answer(line); flag != "" {
		require.True(r.T, offers(line, flag), "%s is not offered: %s", flag, line)
		return []string{flag}
	}
	_, offer, _ := strings.Cut(line, "To leave those tasks")
	return keepFlags(offer)
}

func keepFlags(text string) (flags []string) {
	for _, match := range keepFlag.FindAllStringSubmatch(text, -1) {
		flags = append(flags, match[1]+"="+match[2])
	}
	return flags
}

// withFlag adds a flag. A name has only one value, and keep prevails.
func withFlag(flags []string, flag string) []string {
	name := flag[:strings.LastIndex(flag, "=")+1]
	switch {
	case slices.Contains(flags, flag), slices.Contains(flags, name+"keep"):
		return flags
	case flag == name+"keep":
		flags = slices.DeleteFunc(flags, func(other string) bool { return strings.HasPrefix(other, name) })
	}
	return append(flags, flag)
}

// offers reports whether a line of a refusal proposes a flag. It may list several values, and cannot know the path of a program.
func offers(line, flag string) bool {
	if strings.Contains(line, flag) {
		return true
	}
	words := strings.SplitN(flag, "=", 3)
	if len(words) < 3 {
		return strings.Contains(line, strings.Join(words, " "))
	}
	_, values, found := strings.Cut(line, words[0]+" "+words[1]+"=")
	return found && (words[0] == "--store-key" || strings.Contains("="+values, "="+words[2]))
}

var provenFlag = regexp.MustCompile(`(--store=(\S+)=\S+) is proven`)

// readPlan adds the flags that a dry run has added to its command, and requires that they are true.
func (r *pair) readPlan(output string, flags []string) plan {
	var report struct {
		Command       string
		Subtopologies []struct {
			Inputs []string
			Before int `json:"tasks_before"`
			Tasks  int
		}
	}
	require.NoError(r.T, json.Unmarshal([]byte(output), &report))
	p := plan{flags: flags, before: tasks{}, tasks: tasks{}}
	for _, match := range provenFlag.FindAllStringSubmatch(output, -1) {
		require.Contains(r.T, report.Command, match[1])
		require.Equal(r.T, r.work.declaration(match[2]), match[1])
		p.flags = append(p.flags, match[1])
	}
	read := r.reference.status().tasks() // the report also has the topics of an earlier release
	for _, part := range report.Subtopologies {
		for _, topic := range part.Inputs {
			if read[strings.Replace(topic, r.subject.id, r.reference.id, 1)] > 0 {
				p.before[topic], p.tasks[topic] = part.Before, part.Tasks
			}
		}
	}
	require.Subset(r.T, p.before, r.tasks, "the dry run shows the present tasks")
	require.Len(r.T, p.tasks, len(read), "the dry run shows the tasks of each topic")
	return p
}

// isSettled reports whether the subject is known to be idle. A scaled one that runs may still flush its caches, commit, or move tasks
// between its threads: its group's offsets do not show when each task has finished.
func (r *pair) isSettled() bool { return r.factor == 1 || !r.subject.started }

// footprint describes all that a scaling changes, of an idle application: its shape and its log ends.
func (r *pair) footprint() []string {
	if !r.isSettled() {
		return r.shape()
	}
	topics := r.topics(r.T.Context(), r.subject.id+"-", r.inputPrefix())
	var ends kadm.ListedOffsets
	r.Until("the last transaction has its markers", func() error {
		stable := r.Offsets(r.Admin().ListCommittedOffsets, topics...)
		ends = r.EndOffsets(topics...)
		for _, end := range ends.Offsets().Sorted() {
			if stable[end.Topic][end.Partition].Offset != end.At {
				return fmt.Errorf("it is open in %s", end.Topic)
			}
		}
		return nil
	})
	lines := r.shape()
	for _, end := range ends.Offsets().Sorted() {
		lines = append(lines, fmt.Sprintf("%s-%d ends at %d", end.Topic, end.Partition, end.At))
	}
	return lines
}

// shape describes the application's topics with their sizes and configs, the daemon's record, and the rebalances.
func (r *pair) shape() (lines []string) {
	ctx := r.T.Context()
	topics := r.topics(ctx, r.subject.id+"-", r.inputPrefix())
	for topic, partitions := range r.EndOffsets(topics...) {
		lines = append(lines, fmt.Sprintf("%s has %d partitions", topic, len(partitions)))
	}
	configs, err := r.Admin().DescribeTopicConfigs(ctx, topics...)
	require.NoError(r.T, err)
	for _, topic := range configs {
		require.NoError(r.T, topic.Err)
		for _, c := range topic.Configs {
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
				lines = append(lines, fmt.Sprint(topic.Name, " has ", c.Key, "=", c.MaybeValue()))
			}
		}
	}
	status, err := scaleclient.Client{Daemon: testbed.NewClient(r.T, r.Daemons.Bootstrap())}.Status(ctx, r.subject.id)
	require.NoError(r.T, err)
	lines = append(lines, fmt.Sprintf("the record is %+v", status.App))
	if r.subject.started && r.isSettled() {
		lines = append(lines, fmt.Sprint("rebalances: ", r.subject.status().Rebalances))
	}
	slices.Sort(lines)
	return lines
}
