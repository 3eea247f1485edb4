package linear

import (
	"context"
	"flag"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/lab"
)

var (
	which   = flag.String("faults", "^leader killed$", "the faults to try, a regular expression; make linearizability tries all")
	picture = flag.String("picture", "", "where to draw a history that is not linearizable, as HTML")
)

// start starts three daemons for the faults that match a pattern.
func start(t *testing.T, pattern string, tags ...string) (*lab.Cluster, []lab.Fault) {
	faults, err := lab.Faults(pattern)
	require.NoError(t, err)
	kafka, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, topic))
	require.NoError(t, err)
	t.Cleanup(kafka.Close)
	fill(t, kafka.ListenAddrs())
	return lab.StartForTest(t, lab.Options{Kafka: kafka.ListenAddrs()[0], Faults: faults, Tags: tags, Args: []string{lab.NoInitialDelay}}), faults
}

// fill gives the topic records: key ranges are committed no further than the log goes.
func fill(t *testing.T, addrs []string) {
	client, err := kgo.NewClient(kgo.SeedBrokers(addrs...), kgo.MaxBufferedRecords(logEnd))
	require.NoError(t, err)
	defer client.Close()
	for range logEnd {
		client.Produce(t.Context(), &kgo.Record{Topic: topic}, func(_ *kgo.Record, err error) {
			if err != nil {
				t.Error(err)
			}
		})
	}
	require.NoError(t, client.Flush(t.Context()))
}

// try records what clients see of a fault and returns whether the history is linearizable.
func try(t *testing.T, c *lab.Cluster, name string, f lab.Fault) porcupine.CheckResult {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	rec, err := newRecorder(ctx, name, c.Addrs())
	require.NoError(t, err)
	load, stop := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() { defer close(done); rec.run(load) }()
	lab.Pause(ctx, time.Second)
	_, err = lab.Trial{Cluster: c, Load: rec, Downtime: 2 * time.Second}.Inject(ctx, f)
	lab.Pause(ctx, time.Second)
	stop()
	<-done
	require.NoError(t, err)
	_, err = rec.Served(ctx)
	require.NoError(t, err)

	result, info := check(rec.history)
	open := 0
	for _, o := range rec.history {
		if o.open {
			open++
		}
	}
	t.Logf("%s: %d operations, %d with an unknown outcome, errors %v: %s", f.Name, len(rec.history), open, rec.codes, result)
	if result != porcupine.Ok && *picture != "" {
		require.NoError(t, porcupine.VisualizePath(model, info, *picture))
	}
	return result
}

func TestLinearizable(t *testing.T) {
	c, faults := start(t, *which)
	for _, f := range faults {
		t.Run(f.Name, func(t *testing.T) {
			require.Equal(t, porcupine.Ok, try(t, c, t.Name(), f))
		})
	}
	require.NoError(t, c.Stop())
}
