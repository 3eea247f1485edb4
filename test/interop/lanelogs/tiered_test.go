package lanelogs

import (
	"maps"
	"os/exec"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// A backlog has left the broker's disk. Before KIP-1018, the wait of a Fetch request is also the timeout of its remote read. A read
// that times out can close the broker's index of transactions, so a daemon with a short wait may fail the controls too.
func TestTieredStorageOfAnOldBroker(t *testing.T) {
	libs, err := realkafka.InstallBroker(t.Context(), realkafka.OldVersion)
	require.NoError(t, err)
	classes := t.TempDir()
	out, err := exec.CommandContext(t.Context(), "javac", "-proc:none", "-d", classes, "-cp", libs+"/*", "testdata/SlowStorage.java").CombinedOutput()
	require.NoError(t, err, "%s", out)
	options := kafkaOptions(1)
	options.Version = realkafka.OldVersion
	maps.Copy(options.Properties, map[string]string{
		"remote.log.storage.system.enable":                         "true",
		"remote.log.storage.manager.class.name":                    "SlowStorage",
		"remote.log.storage.manager.class.path":                    classes,
		"remote.log.metadata.manager.listener.name":                "INTERNAL",
		"remote.log.manager.task.interval.ms":                      "500",
		"log.retention.check.interval.ms":                          "500",
		"rsm.config.dir":                                           t.TempDir(),
		"rlmm.config.remote.log.metadata.topic.replication.factor": "1",
		"rlmm.config.remote.log.metadata.topic.num.partitions":     "1",
	})
	tiered := testbed.Topic{Configs: map[string]string{"remote.storage.enable": "true"}}
	r := newRow(t, testbed.Options{Kafka: testbed.StartKafka(t, options), Topic: tiered}, kgo.FetchMaxWait(5*time.Second))
	// A worker with a whole partition fetches from the broker itself, with a wait of 250 ms that a busy machine exceeds.
	r.cells = r.cellsWith(func(c *cell) bool { return c.reader != onRanges })
	r.begin()
	r.change(func() {
		r.send(r.Direct, spread, 16)
		backlogEnd := r.End
		r.Configure("segment.ms", "5000")
		r.Configure("local.retention.ms", "1")
		r.Await("the backlog is remote only", func(c *assert.CollectT) {
			r.send(r.Direct, 1, 1) // rolls the segment
			starts, err := r.Admin().ListLocalLogStartOffsets(t.Context(), r.Topic)
			require.NoError(c, err)
			require.GreaterOrEqual(c, starts[r.Topic][0].Offset, backlogEnd)
		})
	})
	r.end()
}
