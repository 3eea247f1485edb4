package soak

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/coordinatord/coordinatord/internal/await"
	"github.com/coordinatord/coordinatord/internal/home"
	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/coordinatord/coordinatord/internal/position"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	examples = 4 // of each kind of violation
	// flood is the most warnings with one message that a daemon may log in a minute.
	flood = 60
	// stall is the longest pause of a group. A crash and a fault may each cost it a session.
	stall = 75 * time.Second
)

// report applies the rules that need the whole history, prints a line for each group, and writes the timelines.
func (r *run) report() {
	var text strings.Builder
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "\nGROUP\tSTEPS\tRECORDS\tMISSING\tLONGEST PAUSE\tREPEATS")
	for _, g := range r.groups {
		v := g.history.judge(r.input, g.topics, &r.faults)
		for rule, found := range v.violations {
			r.T.Errorf("%s: %s: %d records, such as %q", g.name, rule, len(found), found[:min(len(found), examples)])
		}
		pause, end := g.history.longestPause(&r.outages)
		if pause > stall {
			r.T.Errorf("%s stood still for %v, until %s", g.name, pause, testbed.Clock(end))
		}
		g.checkHome()
		fmt.Fprintf(table, "%s\t%d\t%d\t%d\t%v\t%s\n", g.name, g.steps, v.Records, len(g.history.missing(r.input, g.topics)), pause, v.Causes())
		r.WriteTimeline(r.dir, g.name, slices.Concat(r.Events(), g.Events()))
	}
	table.Flush()
	r.T.Log(text.String())
	if !*control {
		for _, n := range r.Daemons.Nodes {
			r.checkDaemon(n)
		}
	}
}

func (g *group) checkHome() {
	returned := fmt.Sprintf(`"group": %q, "phase": %q`, g.name, home.OnKafka)
	events := g.run.DaemonEvents(g.name)
	for _, e := range g.run.unexplainedBlocks(events) {
		g.run.T.Errorf("the return of %s was blocked, though no fault had emptied it: %s %s", g.name, testbed.Clock(e.At), e.Text)
	}
	for _, e := range events {
		if strings.Contains(e.Text, returned) && g.history.atHome.has(e.At) {
			g.run.T.Errorf("%s has returned to Kafka unasked: %s %s", g.name, testbed.Clock(e.At), e.Text)
		}
	}
}

// unexplainedBlocks returns a group's reports of a blocked return, but for the true ones: a fault has cost the group all its members.
func (r *run) unexplainedBlocks(events []testbed.Event) (blocks []testbed.Event) {
	emptied := false
	for _, e := range slices.SortedStableFunc(slices.Values(events), func(a, b testbed.Event) int { return cmp.Compare(a.At, b.At) }) {
		switch {
		case strings.Contains(e.Text, "\tgroup empty\t"):
			emptied = r.faults.has(e.At)
		case strings.Contains(e.Text, "\tmember joined\t"):
			emptied = false
		case strings.Contains(e.Text, string(lane.CauseReturnBlocked)) && !emptied:
			blocks = append(blocks, e)
		}
	}
	return blocks
}

// watchFindings fails the run at any finding: all applications are fit for lanes. A blocked return is left to [group.checkHome].
func (r *run) watchFindings(ctx context.Context) {
	seen := map[string]bool{}
	for await.Sleep(ctx, 3*interval) {
		var lanes struct {
			Groups []struct {
				Group    string
				Findings []struct{ Cause, Text string }
			}
		}
		_ = lab.Try(func(a *lab.Attempt) { r.Get(a, "/v1/lanes", &lanes) }) // There may be no leader.
		for _, g := range lanes.Groups {
			for _, f := range g.Findings {
				if !seen[g.Group+f.Cause] && f.Cause != string(lane.CauseReturnBlocked) {
					seen[g.Group+f.Cause] = true
					r.T.Errorf("%s %s has the finding %s: %s", testbed.Clock(testbed.Now()), g.Group, f.Cause, f.Text)
				}
			}
		}
	}
}

// alerting matches the samples on which a rule of deploy/alerts.yml fires, as far as one sample tells.
var alerting = regexp.MustCompile(`(?m)^coordinatord_(kafka_reachable 0|mirror_delay_seconds ([6-9]\d|\d{3}).*|(` + strings.Join([]string{
	"raft_voteless", "raft_unpromoted", "isolated", "kafka_brokers_cut_off", "lag_unknown", "views_stopped", "view_refused_batches", "parked_keys",
	"lane_findings", "lane_losses_total", "gaps_passed_total", "groups_on_both_sides", "groups_waiting", "dropped_log_lines_total",
}, "|") + `)(\{.*\})? [1-9].*)$`)

func (r *run) awaitNoAlerts() {
	r.Await("all alerts have ended", func(c *assert.CollectT) {
		for _, n := range r.Daemons.Nodes {
			status, body, err := n.Get(r.T.Context(), "/metrics")
			require.NoError(c, err)
			require.Equal(c, http.StatusOK, status)
			require.Empty(c, alerting.FindAllString(string(body), -1), "node %d", n.ID)
		}
	})
}

// A warning is a log line of that level, or a higher one.
type warning struct {
	at                   int64
	message, group, line string
}

var (
	warningLine = regexp.MustCompile(`(?mi)^(\S+)\t(?:warn|error)\t([^{\n]*).*$`)
	groupField  = regexp.MustCompile(`"group": "([^"]*)"`)
	// ofSteps matches the warnings that steps cause: members die, keys are parked and skipped, and the topic of a view grows.
	ofSteps = regexp.MustCompile(`member expired|member fenced|parked|a member waits at Kafka|a view has grown|group paused|group resumed|reset repeats committed records`)
	// ofRewinds matches those that are true only if an operator has accepted repeats.
	ofRewinds = regexp.MustCompile(`lanes merged at their lowest offset`)
)

func parseWarnings(t require.TestingT, log string) (warnings []warning) {
	for _, m := range warningLine.FindAllStringSubmatch(log, -1) {
		at, err := time.Parse("2006-01-02T15:04:05Z0700", m[1])
		require.NoError(t, err)
		w := warning{at: at.UnixMicro(), message: strings.TrimSpace(m[2]), line: m[0]}
		if field := groupField.FindStringSubmatch(w.line); field != nil {
			w.group = field[1]
		}
		warnings = append(warnings, w)
	}
	return warnings
}

// hasCause reports whether a step or a fault explains a warning.
func (r *run) hasCause(w warning) bool {
	if ofRewinds.MatchString(w.message) {
		return slices.ContainsFunc(r.groups, func(g *group) bool {
			return g.name == w.group && g.history.rewinds.touches(w.at-aftermath.Microseconds(), w.at)
		})
	}
	unknownStart := strings.Contains(w.line, string(position.UnknownStart)) // New and deleted groups lack commits, and share client ids.
	return w.at < r.startedAt || unknownStart || ofSteps.MatchString(w.message) || r.faults.touches(0, w.at)
}

func (r *run) checkDaemon(n *lab.Node) {
	byMessage := map[string][]warning{}
	for _, w := range parseWarnings(r.T, n.Log.String()) {
		byMessage[w.message] = append(byMessage[w.message], w)
	}
	for message, warnings := range byMessage {
		if i := slices.IndexFunc(warnings, func(w warning) bool { return !r.hasCause(w) }); i >= 0 {
			r.T.Errorf("node %d has warned without a cause: %s", n.ID, warnings[i].line)
		}
		if most := mostInAMinute(warnings); most > flood {
			r.T.Errorf("node %d has warned %d times in a minute: %s", n.ID, most, message)
		}
	}
	assert.True(r.T, n.Running(), "node %d has exited", n.ID)
}

func mostInAMinute(warnings []warning) (most int) {
	first := 0
	for i, w := range warnings {
		for w.at-warnings[first].at > time.Minute.Microseconds() {
			first++
		}
		most = max(most, i+1-first)
	}
	return most
}
