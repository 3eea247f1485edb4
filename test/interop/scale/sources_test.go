package scale

import (
	"os"
	"strings"
	"testing"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// A classic member subscribes to the topics that match, so only the description shows a pattern. A false one must not give wrong
// results, even when a new topic matches. A streams group cannot have a pattern, as in Kafka.
func TestSourceByPattern(t *testing.T) {
	t.Parallel()
	r := newRow(t, count, testbed.Options{})
	a := r.application("count", classic, "pattern="+r.Topic+"(-late)?", "main.consumer.metadata.max.age.ms=3000", steady).run(1)
	a.refuses("source by pattern", a.scaleArgs(2)...)
	text, err := os.ReadFile(string(a.described))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(string(a.described), []byte(strings.Replace(string(text), r.Topic+"(-late)?", "["+r.Topic+"]", 1)), 0o600))
	a.grows(2)
	a.catchesUp()
	r.CreateTopic(r.Topic+"-late", testbed.Topic{Partitions: partitions})
	r.load.streams = []string{r.Topic + "-late"}
	r.load.resume()
	a.runsWith(4)
	a.ends()
}

// A source with auto.offset.reset=latest is refused until it has committed. Then it gets the records of the pause.
func TestSourceWithoutACommit(t *testing.T) {
	forEach(t, protocols, func(t *testing.T, c client) {
		r := newRow(t, count, testbed.Options{})
		idle, copies := r.Topic+"-idle", r.Topic+"-copies"
		r.CreateTopic(idle, testbed.Topic{})
		r.CreateTopic(copies, testbed.Topic{})
		producer := r.Producer(kgo.DefaultProduceTopic(idle))
		write := func(value string) {
			var records []*kgo.Record
			for _, customer := range customers {
				records = append(records, kgo.KeyStringRecord(customer, value))
			}
			r.Produce(producer, records)
		}
		copied := func() map[string]int {
			values := map[string]int{}
			for _, record := range r.readAll(r.EndOffsets(copies)) {
				values[string(record.Value)]++
			}
			return values
		}
		write("before the start")
		a := r.application("count", c, "extra=idle", steady).run(1)
		awaitCopies := func(value string) {
			a.await("has copied the records "+value, func() error { return unless(copied()[value] >= len(customers), "some are missing") })
		}
		a.refuses("partition 0 of "+idle+".*--assume-earliest", a.scaleArgs(2)...)
		write("after the refusal")
		awaitCopies("after the refusal")
		s := a.stepper(2).runTo(scale.Cut)
		write("in the pause")
		s.finish()
		awaitCopies("in the pause")
		a.runsWith(4)
		a.ends()
		require.Equal(t, map[string]int{"after the refusal": len(customers), "in the pause": len(customers)}, copied())
	})
}
