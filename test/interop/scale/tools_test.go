package scale

import (
	"errors"
	"fmt"
	"regexp"
	"testing"

	"github.com/coordinatord/coordinatord/test/realkafka"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

// Kafka's tools see the real partitions of a scaled application, whose lag reaches 0. A reset moves all tasks of a partition.
func TestTools(t *testing.T) {
	forEach(t, []client{streamsProtocol, classic}, func(t *testing.T, c client) {
		a := newRow(t, count, testbed.Options{}).application("count", c).run(1)
		name, topicFlag := "kafka-streams-groups", "--input-topic"
		if c == classic {
			name, topicFlag = "kafka-consumer-groups", "--topic"
		}
		tool := func(args ...string) string {
			out, err := realkafka.Tool(t.Context(), name, append(args, "--bootstrap-server", a.Daemons.Bootstrap(), "--group", a.id)...)
			require.NoError(t, err, out)
			return out
		}
		admin := a.DaemonAdmin()
		atEnd := func() error {
			offsets, err := admin.FetchOffsets(t.Context(), a.id)
			for partition, end := range a.EndOffsets(a.Topic)[a.Topic] {
				at := offsets[a.Topic][partition].At
				err = errors.Join(err, unless(at == end.Offset, "partition %d is at %d of %d", partition, at, end.Offset))
			}
			return errors.Join(err, unless(len(offsets[a.Topic]) == partitions, "%v", offsets))
		}
		a.grows(4)
		a.catchesUp()
		a.await("has no lag", atEnd)
		described := tool("--describe")
		for partition := range partitions + 1 {
			row := regexp.MustCompile(fmt.Sprint(" ", regexp.QuoteMeta(a.Topic), " +", partition, " "))
			require.Equal(t, partition < partitions, row.MatchString(described), described)
		}

		a.stop()
		a.awaitEmpty()
		a.load.write(a.Producer(), 1)
		require.Error(t, atEnd())
		reset := tool("--reset-offsets", topicFlag, a.Topic, "--to-latest", "--execute")
		require.NoError(t, atEnd(), reset)
	})
}
