package topologies

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/coordinatord/coordinatord/internal/streams/scale/scaleclient"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/interop/testbed"
)

// negotiate begins without flags, and adds the true ones that the refusals ask for, until the dry run passes or none is left.
// Each refusal is repeated without --dry-run. Nothing may change.
func (r *run) negotiate(factor int, occasion string) (flags []string, accepted bool) {
	before := r.footprint()
	counted := map[string]bool{}
	for {
		plan, refusal := r.streamsScaleOutput(r.subject.id, factor, append(slices.Clone(flags), "--dry-run")...)
		if refusal != "" {
			refusal = r.streamsScale(r.subject.id, factor, flags...)
			require.NotEmpty(r.T, refusal, "only the dry run refuses")
			r.T.Logf("with %q: %s", flags, refusal)
		}
		require.Equal(r.T, before, r.footprint(), "a refusal or a dry run has changed something")
		given := len(flags)
		var standing []string
		for line := range strings.Lines(refusal) {
			name, flag := r.judge(line)
			if flag == "" {
				standing = append(standing, name)
				continue
			}
			require.NotContains(r.T, flags[:given], flag, "the flag does not help: %s", line)
			if !slices.Contains(flags, flag) {
				flags = append(flags, flag)
			}
			if !counted[name] {
				counted[name] = true
				r.tally.add(occasion+", refused until a true flag was added", name)
			}
		}
		if len(flags) > given {
			continue
		}
		slices.Sort(standing)
		for _, name := range slices.Compact(standing) {
			r.tally.add(occasion+", refused", name)
		}
		return append(flags, r.provenFlags(plan)...), refusal == ""
	}
}

var provenFlag = regexp.MustCompile(`(--store=(\S+)=(\S+)) is proven`)

// provenFlags returns the flags that a dry run has added to its command, and requires that they are true.
func (r *run) provenFlags(plan string) (flags []string) {
	_, command, _ := strings.Cut(plan, ", run:")
	for _, match := range provenFlag.FindAllStringSubmatch(plan, -1) {
		require.Contains(r.T, command, match[1])
		require.Equal(r.T, r.nodes[nodeID(match[2])].kindOf(match[2]), match[3], match[1])
		flags = append(flags, match[1])
	}
	return flags
}

// judge requires that a line of a refusal has one of the listed reasons, and that it is true. It returns the reason's name, and the flag that answers it.
func (r *run) judge(line string) (name, flag string) {
	reason, claim := r.explain(line, r.release)
	require.NotNil(r.T, reason, "an unknown reason: %s", line)
	assert.True(r.T, reason.holds(claim), "this is not true of %v: %s", claim.node, line)
	if reason.flag == nil {
		return reason.name, ""
	}
	return reason.name, reason.flag(claim)
}

// checkConsent fails the test unless the command has asked for consent wherever results could change, even if these do not.
func (r *run) checkConsent(flags []string) {
	if r.keyless {
		assert.Contains(r.T, flags, "--accept-unordered")
	}
	if slices.ContainsFunc(r.release, func(n node) bool { return n.shuffled && n.hasWindowsBehindRepartition() }) {
		assert.Contains(r.T, flags, "--accept-late-records")
	}
}

// footprint describes all that a scaling changes, of an idle application: its shape and its log ends.
func (r *run) footprint() []string {
	topics := r.topics(r.T.Context(), r.subject.id+"-", r.inputPrefix())
	var ends kadm.ListedOffsets
	r.until("the last transaction has its markers", func() error {
		stable := r.offsets(r.Admin().ListCommittedOffsets, topics...)
		ends = r.offsets(r.Admin().ListEndOffsets, topics...)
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
func (r *run) shape() (lines []string) {
	ctx := r.T.Context()
	topics := r.topics(ctx, r.subject.id+"-", r.inputPrefix())
	for topic, partitions := range r.offsets(r.Admin().ListEndOffsets, topics...) {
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
	if r.subject.started {
		lines = append(lines, fmt.Sprint("rebalances: ", r.subject.status().Rebalances))
	}
	slices.Sort(lines)
	return lines
}
