package engines

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"slices"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
	"github.com/coordinatord/coordinatord/test/numbered"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// A fleet is the running instances of an application, each with one consumer.
type fleet struct {
	*row
	args  []string
	stops []func()
}

// startFleet starts one instance. The records that it skips at its start, by its own reset policy, are not due.
func (r *row) startFleet(args ...string) *fleet {
	r.t.Helper()
	f := &fleet{row: r, args: args}
	r.t.Cleanup(func() {
		if r.t.Failed() {
			r.t.Logf("%s", r.commandOutput("groups", "describe", r.job))
		}
	})
	f.scale(1)
	stop := r.flow()
	r.awaitProgress()
	stop()
	r.startAfresh()
	return f
}

// startAfresh waits until the application has reached the end of the topic, and then forgets all records so far.
func (r *row) startAfresh() {
	r.t.Helper()
	n := r.ledger.Len()
	last := r.Produce(r.Direct, r.rounds(1, keys))
	r.await("the last round is delivered", func() bool {
		others := func(d numbered.Delivery) bool { return fmt.Sprint(d.Number) != string(last[0].Value) }
		return len(slices.DeleteFunc(r.ledger.Since(n), others)) >= keys
	})
	r.awaitNoLag(r.job)
	r.ledger.Skip()
}

// scale starts or stops instances, one after another. The oldest stay.
func (f *fleet) scale(n int) {
	f.t.Helper()
	for len(f.stops) < n {
		args := append([]string{fmt.Sprint("instance=", len(f.stops))}, f.args...)
		if f.program.driver != nil {
			f.call("start", args...)
			f.stops = append(f.stops, func() { f.call("stop", args...) })
		} else {
			p := f.startProcess(f.row.args(args)...)
			f.stops = append(f.stops, func() { f.stop(p) })
		}
	}
	for _, stop := range f.stops[n:] {
		stop()
	}
	f.stops = f.stops[:n]
}

// awaitWork waits until every instance gets further records by a lane.
func (f *fleet) awaitWork() {
	f.t.Helper()
	working := map[string]bool{}
	f.awaitDelivery(fmt.Sprint(len(f.stops), " instances have work"), func(d numbered.Delivery) bool {
		if d.Partition >= firstLane {
			working[d.Instance] = true
		}
		return len(working) == len(f.stops)
	})
}

// finish stops the application once it has processed everything, and judges the row. The daemon must have had no reason for an alert.
func (f *fleet) finish(g guarantee, partitions int) {
	f.t.Helper()
	f.awaitAll()
	f.awaitNoLag(f.job)
	for _, finding := range f.checkLanes(f.job).Findings {
		assert.Equal(f.t, lane.Withheld, finding.Kind, finding.Text)
	}
	f.scale(0)
	f.judge(g, partitions)
}

func (r *row) commandOutput(args ...string) []byte {
	r.t.Helper()
	out, err := exec.Command(testbed.Binary(), append(args, "--daemon", r.Daemons.Bootstrap())...).CombinedOutput()
	require.NoError(r.t, err, "%s", out)
	return out
}

func (r *row) checkLanes(group string) (report laneconfig.Report) {
	r.t.Helper()
	require.NoError(r.t, json.Unmarshal(r.commandOutput("lanes", "check", group, "--output", "json"), &report))
	return report
}

// awaitWithheld waits until a group has so many members, and a reason for whole partitions that matches a pattern.
func (r *row) awaitWithheld(group string, members int, pattern string) {
	r.t.Helper()
	r.Await("lanes are withheld", func(c *assert.CollectT) {
		report := r.checkLanes(group)
		require.Equal(c, members, report.Members)
		require.Regexp(c, "withheld .*"+pattern, fmt.Sprint(report.Findings))
	})
}

func (r *row) assertNeverSplit() {
	r.t.Helper()
	assert.False(r.t, slices.ContainsFunc(r.ledger.Since(0), func(d numbered.Delivery) bool { return d.Partition != 0 }), "a record came by a lane")
}
