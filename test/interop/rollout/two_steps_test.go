package rollout

import (
	"regexp"
	"strconv"
	"testing"

	"github.com/coordinatord/coordinatord/internal/dev/oracle"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// The way back from lanes has two steps: lanes disable, and then the deploy. In these rows one key has a backlog.
func TestWaysBackInTwoSteps(t *testing.T) {
	app := application{library: librdkafka, protocol: cooperative}
	runRows(t, oneBroker, []row{
		{story: "steps-both", app: app, play: disableAndDeploy},
		{story: "steps-deploy-only", app: app, play: deployWithoutDisable},
	})
}

var announcedRepeats = regexp.MustCompile(`(?m)^rollback: .* up to (\d+) committed records? would repeat now`)

// announced returns how many records a rollback would repeat, according to groups describe.
func (d *deployment) announced() int {
	out, err := d.Cmd("groups", "describe", d.group).CombinedOutput()
	require.NoError(d.T, err, string(out))
	m := announcedRepeats.FindSubmatch(out)
	if m == nil {
		require.Regexp(d.T, `(?m)^rollback: safe.*; no committed record would repeat now`, string(out))
		return 0
	}
	n, err := strconv.Atoi(string(m[1]))
	require.NoError(d.T, err)
	return n
}

// repeats counts the handler calls for records that had been handled before.
func (h *history) repeats() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	distinct := map[[2]int64]bool{}
	for _, c := range h.calls {
		distinct[[2]int64{int64(c.Partition), c.Offset}] = true
	}
	return len(h.calls) - len(distinct)
}

// disableAndDeploy stops the daemon's pods right after the first pod has started at Kafka. The oracle excuses no repeat.
func disableAndDeploy(d *deployment) {
	d.fallBehind(250)
	d.Command(d.T, "lanes", "disable", d.group)
	require.Zero(d.T, d.announced())
	d.pods.Start(kafka)
	d.stopSide(daemon)
	d.awaitHome(kafka)
	d.awaitProgress()
}

// deployWithoutDisable leaves out the first step. The group still returns, and repeats no more than was announced.
func deployWithoutDisable(d *deployment) {
	d.fallBehind(500)
	d.stopFeed()
	d.stopSide(daemon)
	began, bound := testbed.Now(), d.announced()
	d.pods.Start(kafka)
	d.awaitBurst()
	d.startFeed()
	d.awaitProgress()
	d.unmerged = append(d.unmerged, oracle.Span{From: began, To: testbed.Now()})
	require.Positive(d.T, d.repeats())
	require.LessOrEqual(d.T, d.repeats(), bound)
}
