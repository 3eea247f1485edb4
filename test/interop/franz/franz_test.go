// Package franz runs franz-go's own transactional tests, unchanged, on Kafka and through the daemon.
package franz

import (
	"flag"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

var (
	cases   = flag.String("cases", "", "run only the cases that match this subtest pattern, such as ./848")
	records = flag.Int("records", 500_000, "records that each case sends through its three groups; the default is franz-go's")
)

// suite is the one test of package kgo that runs transactions on a broker.
const suite = "TestTxnEtl"

var outcomeLine = regexp.MustCompile(`--- (PASS|FAIL|SKIP): (` + suite + `/\S+)`)

func TestMain(m *testing.M) { testbed.Main(m, realkafka.Options{}) }

func TestTransactionsPassAsOnKafka(t *testing.T) {
	tests := filepath.Join(t.TempDir(), "kgo.test")
	out, err := exec.CommandContext(t.Context(), "go", "test", "-c", "-vet=off", "-o", tests, "github.com/twmb/franz-go/pkg/kgo").CombinedOutput()
	require.NoError(t, err, "%s", out)
	kafka := testbed.SharedKafka(t)

	var want map[string]string
	require.True(t, t.Run("Kafka", func(t *testing.T) { want = run(t, tests, kafka.Bootstrap()) }))
	for name, outcome := range want {
		require.Equal(t, "PASS", outcome, name)
	}
	for _, version := range []string{"1", "2"} {
		t.Run("daemon with transaction version "+version, func(t *testing.T) {
			b := testbed.Start(t, testbed.Options{Args: []string{"--transaction-version", version}})
			require.Equal(t, want, run(t, tests, b.Daemons.Bootstrap()))
			ended := b.Metric(`coordinatord_transaction_verdicts_total{verdict="committed"}`)
			require.Positive(t, ended, "no offsets went through the daemon")
			t.Logf("the daemon committed the offsets of %d transactions", ended)
		})
	}
}

// run returns PASS or SKIP for each case of the suite. A case that fails ends the test.
func run(t *testing.T, tests, bootstrap string) map[string]string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), tests, "-test.run=^"+suite+"$/"+*cases, "-test.v", "-test.timeout=8m")
	cmd.Env = append(os.Environ(), "KGO_SEEDS="+bootstrap, "KGO_TEST_RF=1", "KGO_LOG_LEVEL=none", "KGO_TEST_RECORDS="+strconv.Itoa(*records))
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	outcomes := map[string]string{}
	for _, m := range outcomeLine.FindAllStringSubmatch(string(out), -1) {
		outcomes[m[2]] = m[1]
	}
	require.NotEmpty(t, outcomes, "%s", out)
	for _, name := range slices.Sorted(maps.Keys(outcomes)) {
		t.Log(outcomes[name], name)
	}
	return outcomes
}
