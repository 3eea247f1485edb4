package exactlyonce

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/coordinatord/coordinatord/test/numbered"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/suite"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

var (
	kills   = flag.Int("kills", 200, "kill at least this many clients, daemons and brokers in all; ignored with -short")
	only    = flag.String("rows", "", "a regular expression of the rows to run, such as lanes or java-on-view")
	seed    = flag.Uint64("seed", 1, "seed of the delays of kills")
	version = flag.String("transaction-version", "auto", "the daemons' --transaction-version")
)

// A library is a client library with its driver.
type library struct {
	name       string
	program    []string
	weight     int      // of each of its rows in the kills of clients; a JVM is slow to start and gets few
	inputs     []string // one row for each
	short      int      // how many of the inputs have a row with -short
	shortKills int
}

func libraries(t *testing.T) []library {
	t.Helper()
	java, err := suite.Java(t.Context(), "test/interop/drivers/java/Transform.java")
	require.NoError(t, err)
	// A killed JVM leaves its copy of RocksDB's library behind.
	java = slices.Clip(slices.Insert(java, 1, "-Djava.io.tmpdir="+t.TempDir(), "-Dorg.apache.logging.log4j.level=WARN"))
	python, err := suite.Venv(t.Context())
	require.NoError(t, err)
	script, err := filepath.Abs("../drivers/python/transform.py")
	require.NoError(t, err)
	golang := filepath.Join(t.TempDir(), "transform")
	out, err := exec.CommandContext(t.Context(), "go", "build", "-o", golang, "../drivers/transform").CombinedOutput()
	require.NoError(t, err, "%s", out)
	return []library{
		{"java", append(java, "plain"), 45, []string{topic, view, lanes}, 1, 1},
		{"streams", append(java, "streams"), 30, []string{view, topic}, 1, 1},
		{"franz-go", []string{golang, "franz-go"}, 150, []string{view, lanes, topic}, 2, 3},
		{"librdkafka", []string{python, script}, 135, []string{topic, view, lanes}, 1, 3},
		{"worker", []string{golang, "worker"}, 150, []string{topic}, 1, 3}, // A range group cannot read views.
	}
}

// share returns a share of all kills, rounded up.
func share(perMille int) int { return (*kills*perMille + 999) / 1000 }

// rows returns the selected rows, which share 87 % of the kills.
func (g *rig) rows(libraries []library, selected *regexp.Regexp) (rows []*row) {
	var weights []int
	total := 0
	for _, l := range libraries {
		inputs := l.inputs
		if testing.Short() && *only == "" {
			inputs = inputs[:l.short]
		}
		for _, input := range inputs {
			r := &row{
				rig: g, planned: l.shortKills, name: l.name + "-on-" + input, input: input, program: l.program,
				counts: l.name == "streams", ledger: numbered.NewLedger(), drained: make(chan struct{}),
			}
			if selected.MatchString(r.name) {
				g.CreateTopic(r.name, testbed.Topic{Partitions: partitions})
				rows, weights, total = append(rows, r), append(weights, l.weight), total+l.weight
			}
		}
	}
	require.NotEmpty(g.T, rows, "-rows matches no row")
	if !testing.Short() {
		for i, r := range rows {
			r.planned = (share(870)*weights[i] + total - 1) / total
		}
	}
	return rows
}

func TestExactlyOnceUnderKills(t *testing.T) {
	require.Positive(t, *kills, "-kills")
	selected, err := regexp.Compile(*only)
	require.NoError(t, err, "-rows")
	size, daemons, brokers := 3, tally{planned: share(115)}, tally{planned: share(15)}
	if testing.Short() {
		size, daemons, brokers = 1, tally{planned: 2}, tally{}
	}
	drivers := libraries(t)
	g := startRig(t, size, func(o *testbed.Options) { o.Args = append(o.Args, "--transaction-version="+*version) })
	ctx, fail := context.WithCancelCause(t.Context())
	defer fail(nil)
	g.fail = fail
	rows := g.rows(drivers, selected)

	var (
		feeder, killers     sync.WaitGroup
		killed              atomic.Bool
		rounds, clientKills int
	)
	g.spawn(&feeder, "input", func() (err error) {
		rounds, err = g.feed(ctx, rows, &killed)
		return err
	})
	for i, r := range rows {
		clientKills += r.planned
		g.spawn(&g.background, r.name, func() error { return r.read(ctx) })
		g.spawn(&killers, r.name, func() error { return r.killMembers(ctx, rand.New(rand.NewPCG(*seed, uint64(i)))) })
	}
	g.spawn(&killers, "daemons", func() error { return g.killServers(ctx, &daemons, clientKills, g.chooseDaemon) })
	g.spawn(&killers, "brokers", func() error { return g.killServers(ctx, &brokers, clientKills, g.chooseBroker) })
	killers.Wait()
	killed.Store(true)
	feeder.Wait()
	for _, r := range rows {
		g.spawn(&g.background, r.name, func() error {
			defer r.stop()
			return r.finish(ctx)
		})
	}
	g.background.Wait()

	total := printTable(rows, daemons, brokers)
	require.NoError(t, context.Cause(ctx))
	if !testing.Short() {
		require.GreaterOrEqual(t, total.kills, *kills)
	}
	fmt.Printf("Every output has each of the %d input records exactly once, in the order of its key.\n", rounds*keyCount)
}

func printTable(rows []*row, daemons, brokers tally) (total tally) {
	const format = "%-20s %6v %18v %14v\n"
	fmt.Printf(format, "killed", "kills", "on staged offsets", "client errors")
	line := func(name string, t tally, failures any) {
		fmt.Printf(format, name, t.kills, t.hits, failures)
		total.kills += t.kills
		total.hits += t.hits
	}
	for _, r := range rows {
		line(r.name, r.tally, r.failures.Load())
	}
	line("daemons", daemons, "")
	line("brokers", brokers, "")
	fmt.Printf(format, "total", total.kills, total.hits, "")
	return total
}
