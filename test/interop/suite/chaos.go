package suite

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/load"
	"github.com/twmb/franz-go/pkg/kfake"
)

const (
	steadyTopic      = "steady"
	steadyPartitions = 10
	steadyPace       = 5 * time.Millisecond
	steadySession    = 10 * time.Second
	steadyReplace    = 200 // commits
	rangeSession     = 30 * time.Second
)

// ChaosFlags make kills fall into snapshots, and into what is done with them.
var ChaosFlags = append([]string{
	"--group.initial.rebalance.delay.ms=0", "--raft-snapshot-interval=5ms", "--raft-snapshot-threshold=20", "--raft-trailing-logs=100",
	"--raft-write-behind=50ms", "--advertise-return-delay=1s",
}, RangeFlags...)

// ChaosKills is the default schedule: of ten kills, two end with the leader's replacement and one takes all daemons.
var ChaosKills = []lab.Fault{
	lab.LeaderKilled, lab.LeaderKilled, lab.NodeReplaced, lab.LeaderKilled, lab.LeaderKilled,
	lab.NodeReplaced, lab.LeaderKilled, lab.LeaderKilled, lab.LeaderKilled, lab.AllKilled,
}

// ChaosOptions describe a run.
type ChaosOptions struct {
	Faults []lab.Fault // injected in turn
	Rounds int         // how many injections
	Groups int         // with a plain member each, beside one range group
	Binary string      // default: built from the source
	Dir    string      // for data and logs
	Out    io.Writer   // gets a line for each fault
}

// Chaos is what a run has shown.
type Chaos struct {
	Recovery  map[string]Times // by fault: until each plain group had committed again
	Snapshots int              // daemons that were killed in the middle of a snapshot
	Plain     load.Tally
	Records   int    // different records that the range members handled
	Again     string // how many of them more than once, and why
}

// String is the report.
func (c *Chaos) String() string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(c.Recovery)) {
		fmt.Fprintf(&b, "%s, %d times: every group committed again after %s\n", name, len(c.Recovery[name]), c.Recovery[name])
	}
	return b.String() + fmt.Sprintf(`%d daemons were killed in the middle of a snapshot
plain groups: %d commits acknowledged, 0 lost; 0 generations given out twice; %d members had to join again
range group: %d records handled, 0 lost, 0 out of order; again: %s
`, c.Snapshots, c.Plain.Commits, c.Plain.Joins, c.Records, c.Again)
}

// Times are how long something took, each time.
type Times []time.Duration

// Worst is the longest, 0 if there is none.
func (t Times) Worst() time.Duration {
	if len(t) == 0 {
		return 0
	}
	return slices.Max(t)
}

// String has the median and the worst.
func (t Times) String() string {
	if len(t) == 0 {
		return "-"
	}
	median := slices.Sorted(slices.Values(t))[len(t)/2]
	return fmt.Sprintf("%v (median), %v (worst)", median.Round(time.Millisecond), t.Worst().Round(time.Millisecond))
}

// chaos is one run, and its load.
type chaos struct {
	ChaosOptions
	*crowd
	cluster *lab.Cluster
	steady  *lab.Steady
	seen    Chaos
}

// RunChaos injects faults into three daemons while plain groups and a range group commit. An error is a broken promise, or a group
// that was not served again.
func RunChaos(ctx context.Context, o ChaosOptions) (*Chaos, error) {
	cluster, err := lab.Start(ctx, lab.Options{
		Bin: o.Binary, Dir: o.Dir, Faults: o.Faults, Args: ChaosFlags,
		StandIn: []kfake.Opt{kfake.NumBrokers(3), kfake.SeedTopics(steadyPartitions, steadyTopic)},
	})
	if err != nil {
		return nil, err
	}
	target := &Cluster{cluster: cluster}
	c := &chaos{ChaosOptions: o, cluster: cluster, seen: Chaos{Recovery: map[string]Times{}}}
	return &c.seen, errors.Join(c.run(ctx, target), target.Close())
}

func (c *chaos) run(ctx context.Context, target Target) (err error) {
	workers := RangeMembers()[:1]
	// The client finds a coordinator that has moved within seconds, and kills follow one another as fast: in a session of 6 s a
	// member would sometimes fence itself, and repeat what it had not committed.
	workers[0].args = []string{"--session", rangeSession.String()}
	if err := Install(ctx, workers); err != nil {
		return err
	}
	if c.crowd, err = newCrowd(Range, "chaos", c.Dir); err != nil {
		return err
	}
	c.clients[workers[0].Name], c.target = workers[0], target
	if err := c.connect(); err != nil {
		return err
	}
	defer c.disconnect()
	defer c.killAll()
	c.feeder.keys, c.feeder.partitions = rangeKeys, rangePartitions
	if err := within(ctx, c.fillRange); err != nil {
		return err
	}
	c.feeder.run()
	members := func(ctx context.Context) error {
		return c.works(ctx, func() error { return c.join(workers[0].Name, "A", "B", "C") })
	}
	if err := within(ctx, members); err != nil {
		return fmt.Errorf("the range members: %w", err)
	}

	c.steady = lab.StartSteady(ctx, c.Groups, load.SteadyConfig{
		Group: "steady", Topic: steadyTopic, Partitions: steadyPartitions, Addrs: c.cluster.Addrs(),
		Session: steadySession, Pace: steadyPace, Replace: steadyReplace,
	})
	if err = c.injectAll(ctx); err == nil {
		err = c.passSnapshotAround(ctx)
	}
	err = cmp.Or(err, c.steady.Stop())
	c.seen.Plain = c.steady.Tally()
	if err != nil {
		return err
	}
	return c.drainAndJudge(ctx)
}

func (c *chaos) injectAll(ctx context.Context) error {
	if err := within(ctx, func(ctx context.Context) error { _, err := c.Served(ctx); return err }); err != nil {
		return err
	}
	for round := range c.Rounds {
		fault := c.Faults[round%len(c.Faults)]
		lab.Pause(ctx, rand.N(500*time.Millisecond)) // lands anywhere in what the daemons do
		outcome, err := lab.Trial{Cluster: c.cluster, Load: c}.Inject(ctx, fault)
		if err != nil {
			return fmt.Errorf("round %d: %w", round+1, err)
		}
		c.seen.Snapshots += outcome.InSnapshot
		c.seen.Recovery[fault.Name] = append(c.seen.Recovery[fault.Name], outcome.Recovery)
		fmt.Fprintf(c.Out, "%s round %d, %s (node %d led): every group commits again after %v\n",
			time.Now().Format(time.TimeOnly), round+1, fault.Name, outcome.Leader.ID, outcome.Recovery.Round(time.Millisecond))
	}
	return nil
}

// passSnapshotAround replaces each node once more while the load goes on, so that the clients judge the state that was passed on.
func (c *chaos) passSnapshotAround(ctx context.Context) error {
	began := time.Now()
	if err := c.cluster.PassSnapshotAround(ctx); err != nil {
		return err
	}
	fmt.Fprintf(c.Out, "%s each node has brought an empty one up to date, in %v\n", time.Now().Format(time.TimeOnly), time.Since(began).Round(time.Millisecond))
	return within(ctx, func(ctx context.Context) error { _, err := c.Served(ctx); return err })
}

// Served waits until each plain group has committed and each range member has handled records. The time is that of the plain groups.
func (c *chaos) Served(ctx context.Context) (time.Time, error) {
	mark := c.journal.mark()
	at, err := c.steady.Served(ctx)
	if err != nil {
		return at, err
	}
	return at, c.journal.wait(ctx, mark, func(entries []entry) error { return busy(entries, []string{"A", "B", "C"}) })
}

// drainAndJudge lets the range members come to the end of their topic, and applies the oracle to what they printed.
func (c *chaos) drainAndJudge(ctx context.Context) error {
	err := within(ctx, func(ctx context.Context) error {
		if err := c.feeder.halt(ctx); err != nil {
			return err
		}
		if err := c.drained(ctx); err != nil {
			return err
		}
		return c.leave(ctx, "A", "B", "C")
	})
	j := c.judgeAll()
	c.seen.Records, c.seen.Again = j.Processed, j.Causes()
	return errors.Join(err, j.Err(), c.journal.save(filepath.Join(c.Dir, "journal.jsonl")))
}

// within gives f the time of a step.
func within(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, stepTimeout)
	defer cancel()
	return f(ctx)
}
