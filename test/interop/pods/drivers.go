package pods

import (
	"context"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/suite"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// The drivers that also have a [Transform].
const (
	Java       = "java-4.4"
	Librdkafka = "confluent-kafka"
	Franz      = "franz-go"
)

// Driver returns a variant of a client of package suite. The first call for a name installs it: make that call before the rows start,
// where a download would count as a stall.
func Driver(t *testing.T, name, variant string) *suite.Client {
	t.Helper()
	client, err := install(name)
	require.NoError(t, err)
	own := *client
	own.Variant = variant
	return &own
}

var installations sync.Map // by name: a function that installs the client once

func install(name string) (*suite.Client, error) {
	once, _ := installations.LoadOrStore(name, sync.OnceValues(func() (*suite.Client, error) {
		client := &suite.Client{Name: name}
		for _, c := range suite.Clients() {
			if c.Name == name {
				client = c
			}
		}
		return client, suite.Install(context.Background(), []*suite.Client{client})
	}))
	return once.(func() (*suite.Client, error))()
}

// A Transform returns the command of a driver that copies its input to an output, exactly once. Each transaction waits for a line on
// standard input; see [Watch.Hold].
type Transform func(bootstrap, input, output, group, name string) *exec.Cmd

// InstallTransform builds the transform of [Java], [Librdkafka] or [Franz].
func InstallTransform(t *testing.T, driver string) Transform {
	t.Helper()
	var program []string
	switch driver {
	case Java:
		java, err := suite.Java(t.Context(), "test/interop/drivers/java/Transform.java")
		require.NoError(t, err)
		program = slices.Concat(java, []string{"plain"})
	case Librdkafka:
		python, err := suite.Venv(t.Context())
		require.NoError(t, err)
		program = []string{python, "../drivers/python/transform.py"}
	default:
		program = []string{filepath.Join(t.TempDir(), "transform"), driver}
		out, err := exec.CommandContext(t.Context(), "go", "build", "-o", program[0], "../drivers/transform").CombinedOutput()
		require.NoError(t, err, "%s", out)
	}
	return func(bootstrap, input, output, group, name string) *exec.Cmd {
		return exec.Command(program[0], slices.Concat(program[1:], []string{bootstrap, input, output, group, name})...)
	}
}

// ReadOutput creates the output topic of a [Transform], and passes each committed record to handle, with the time of its reading. The times
// rise strictly, so that an oracle sees the output's order.
func ReadOutput(bed *testbed.Bed, background *testbed.Background, topic string, handle func(r *kgo.Record, at int64)) {
	bed.CreateTopic(topic, testbed.Topic{})
	client := bed.Producer(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	background.Go(func(ctx context.Context) {
		for at := int64(0); ctx.Err() == nil; {
			for r := range client.PollFetches(ctx).RecordsAll() {
				at = max(at+1, testbed.Now())
				handle(r, at)
			}
		}
	})
}
