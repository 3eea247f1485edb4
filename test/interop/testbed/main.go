// Package testbed is the rig of the tests on a real Kafka: one Kafka for a package, and for each test a topic and daemons of its own.
package testbed

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"os"
	"sync"
	"testing"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"
)

var (
	daemonPath = flag.String("daemon", "", "the daemon to test, as an absolute path; built from the source by default")
	keep       = flag.Bool("keep", false, "keep the logs and data of a test that passes, if it would keep them on failure")

	sharedKafka func() (*realkafka.Cluster, error)
)

// Main runs the tests of a package. The options are those of the shared Kafka, which the first test that needs it starts.
// Under make ci the package attaches to a running broker instead: see [realkafka.AttachOrStart].
func Main(m *testing.M, kafka realkafka.Options) {
	flag.Parse()
	_ = os.Unsetenv("COORDINATORD_KAFKA") // It switches on tests of the main module, and the daemon would take it for a setting.
	if err := run(m, kafka); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(m *testing.M, kafka realkafka.Options) error {
	dir, err := os.MkdirTemp("", "interop-testbed-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	if *daemonPath == "" {
		if *daemonPath, err = lab.Build(context.Background(), dir); err != nil {
			return err
		}
	}
	var started *realkafka.Cluster
	sharedKafka = sync.OnceValues(func() (_ *realkafka.Cluster, err error) {
		started, err = realkafka.AttachOrStart(context.Background(), kafka)
		return started, err
	})
	if m.Run(); started != nil {
		return started.Close()
	}
	return nil
}

// SharedKafka returns the Kafka of [Main].
func SharedKafka(t *testing.T) *realkafka.Cluster {
	t.Helper()
	kafka, err := sharedKafka()
	require.NoError(t, err)
	return kafka
}

// LogDir returns a new directory that outlives a failed test, and with -keep any test.
func LogDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "interop-logs-") //nolint:usetesting // It may outlive the test.
	require.NoError(t, err)
	t.Cleanup(func() {
		if t.Failed() || *keep {
			t.Log("logs and data are in", dir)
			return
		}
		require.NoError(t, os.RemoveAll(dir))
	})
	return dir
}

// Binary returns the path of the daemon under test.
func Binary() string { return *daemonPath }

// Properties returns the settings of a broker with small internal topics that creates no topic by itself, and further ones.
func Properties(further map[string]string) map[string]string {
	properties := map[string]string{
		"offsets.topic.num.partitions":         "1",
		"transaction.state.log.num.partitions": "1",
		"auto.create.topics.enable":            "false",
	}
	maps.Copy(properties, further)
	return properties
}

// StartKafka starts a Kafka that ends with the test.
func StartKafka(t *testing.T, o realkafka.Options) *realkafka.Cluster {
	t.Helper()
	kafka, err := realkafka.Start(t.Context(), o)
	require.NoError(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the end of the log of the first broker:\n%s", kafka.Brokers()[0].Console())
		}
		_ = kafka.Close()
	})
	return kafka
}
