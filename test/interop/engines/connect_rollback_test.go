package engines

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/coordinatord/coordinatord/test/numbered"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A rolling deploy gives the workers Kafka's address again. The new worker waits until the old one has stopped: a second group would run
// each connector again. It waits for longer than its rebalance timeout, and also behind a guard member that a new leader has resumed.
func connectRollback(r *row) {
	const rebalanceTimeout = 6 * time.Second
	r.onTopic()
	source, err := os.Create(filepath.Join(r.dir, "source.txt"))
	require.NoError(r.t, err)
	defer source.Close()
	write := func() {
		for _, record := range r.rounds(2, keys) {
			fmt.Fprintf(source, "0 %s %s\n", record.Key, record.Value)
		}
		r.awaitAll()
	}
	r.collect(r.Topic, func(record *kgo.Record) numbered.Delivery { return parseDelivery(string(record.Value)) })
	settings := map[string]string{"value.converter": "org.apache.kafka.connect.storage.StringConverter", "offset.flush.interval.ms": "200"}
	old := r.startWorker(settings)
	old.request(http.MethodPut, "/config", map[string]string{
		"connector.class": "org.apache.kafka.connect.file.FileStreamSourceConnector", "file": source.Name(), "topic": r.Topic,
	})
	write()

	settings["bootstrap.servers"], settings["rebalance.timeout.ms"] = r.Kafka.Bootstrap(), fmt.Sprint(rebalanceTimeout.Milliseconds())
	r.startWorker(settings)
	r.await("the new worker has joined at Kafka", func() bool {
		groups, _ := r.Admin().DescribeGroups(r.t.Context(), r.job+"-workers")
		for _, m := range groups[r.job+"-workers"].Members {
			if m.ClientID != "coordinatord-guard" {
				return true
			}
		}
		return false
	})
	writeFor := func(d time.Duration) {
		for range d / time.Second {
			write()
			time.Sleep(time.Second)
		}
	}
	writeFor(3 * rebalanceTimeout)
	r.crashDaemon()
	writeFor(time.Minute) // its SyncGroup times out after 40 s
	r.stop(old.worker)
	write()
	r.judge(exactlyOnce, 1)
}
