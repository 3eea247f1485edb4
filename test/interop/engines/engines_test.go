package engines

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"sync"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/coordinatord/coordinatord/test/numbered"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/shard"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

var chosen = flag.String("rows", "", "a regular expression for the rows to run, whose names are like flink/growth")

// An engine is a program under test. Engines run one after another, and the rows of each side by side.
type engine struct {
	name  string
	start func(*testing.T) *program // installs it, and starts what its rows share
	rows  []scenario
}

type scenario struct {
	name string
	run  func(*row)
}

var share shard.Shard

func TestMain(m *testing.M) {
	flag.Var(&share, "shard", "a share of the engines, such as 2/3")
	testbed.Main(m, realkafka.Options{Properties: testbed.Properties(nil)})
	results.print()
}

func TestEngines(t *testing.T) {
	pattern, err := regexp.Compile(*chosen)
	require.NoError(t, err)
	var names []string
	for i, e := range []engine{flink, spark, connect, iceberg, spring, cloudStream, parallel, platformatic, quix, registry, mirrorMaker} {
		var rows []scenario
		for _, s := range e.rows {
			if names = append(names, e.name+"/"+s.name); pattern.MatchString(e.name + "/" + s.name) {
				rows = append(rows, s)
			}
		}
		if rows != nil && share.Has(i) {
			t.Run(e.name, func(t *testing.T) { runRows(t, e, rows) })
		}
	}
	require.True(t, slices.ContainsFunc(names, pattern.MatchString), "no row matches %q; the rows are %v", *chosen, names)
}

func runRows(t *testing.T, e engine, rows []scenario) {
	lines := make([]*result, len(rows))
	for i, s := range rows {
		lines[i] = results.add(e.name + "/" + s.name)
	}
	p := e.start(t)
	for i, s := range rows {
		t.Run(s.name, func(t *testing.T) {
			t.Parallel()
			r, began := &row{t: t, program: p, job: e.name + "-" + s.name, ledger: numbered.NewLedger()}, time.Now()
			t.Cleanup(func() {
				results.set(lines[i], r.ledger.Tally(), time.Since(began), !t.Failed())
			})
			p.register(r)
			s.run(r)
			require.True(t, r.judged, "the row has not judged its records")
		})
	}
}

var results table

type table struct {
	mu    sync.Mutex
	lines []*result
}

type result struct {
	name, verdict string
	numbered.Tally
	took time.Duration
}

func (t *table) add(name string) *result {
	t.lines = append(t.lines, &result{name: name})
	return t.lines[len(t.lines)-1]
}

func (t *table) set(line *result, counts numbered.Tally, took time.Duration, passed bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	line.Tally, line.took, line.verdict = counts, took, "FAIL"
	if passed {
		line.verdict = "ok"
	}
}

func (t *table) print() {
	if t.lines == nil {
		return
	}
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "\nROW\tRECORDS\tLOST\tREPEATED\tOUT-OF-ORDER\tWRONG\tPARTITIONS\tTIME\tRESULT")
	for _, l := range t.lines {
		fmt.Fprintf(w, "%s\t%d\t%d\t%d\t%d\t%d\t%d\t%v\t%s\n",
			l.name, l.Records, l.Lost, l.Repeated, l.OutOfOrder, l.Wrong, l.Partitions, l.took.Round(time.Second), cmp.Or(l.verdict, "not run"))
	}
	w.Flush()
}
