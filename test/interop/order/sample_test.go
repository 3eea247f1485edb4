package order

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/lane"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/pods"
)

// Both tests have six consumers, and 6,000 records of 60 customers whose records must stay in order.
const (
	consumers = 6
	events    = 6000
	customers = 60
)

func TestOnePartitionWithoutKeysStaysInOrder(t *testing.T) {
	driver := pods.Driver(t, pods.Franz, "")
	t.Parallel()
	tp := newTopic(t, 1)
	tp.partitionOf = func(*string, int64) int32 { return 0 }
	records := make([]*kgo.Record, events)
	for i := range records {
		records[i] = &kgo.Record{Value: fmt.Append(nil, i%customers)}
	}
	tp.write(records[:events/2])
	g := tp.newGroup("app", driver, 2*time.Millisecond)
	g.mayFollow(byKey)
	g.start(consumers)
	g.Await("the group has begun", func(c *assert.CollectT) { require.NotEmpty(c, g.callsSince(0)) })
	for _, verb := range []string{"check", "enable"} {
		require.Regexp(t, `1024 of the 1024 newest records of \w+ have no key\. They stay in order.*--keyless spread`, g.operator.Must("lanes", verb, g.name))
	}
	g.Await("the partition is split", func(c *assert.CollectT) { require.Positive(c, g.lanes(c).Split) })
	tp.write(records[events/2:])
	g.judge()
	require.True(t, slices.ContainsFunc(g.callsSince(0), func(c call) bool { return c.number >= firstLane }))
}

// The producer chooses the partition by customer, and the key is an event id. The setting switches lanes on, so no command samples.
func TestPartitionsByCustomerStayWhole(t *testing.T) {
	const partitions = 3
	driver := pods.Driver(t, pods.Franz, "")
	t.Parallel()
	tp := newTopic(t, partitions, "--lanes-groups=.*")
	tp.partitionOf = func(key *string, _ int64) int32 {
		var event int32
		fmt.Sscanf(*key, "event-%d", &event)
		return event % customers % partitions
	}
	write := func() {
		records := make([]*kgo.Record, events)
		for i := range records {
			event := tp.size() + i
			records[i] = &kgo.Record{
				Key: fmt.Append(nil, "event-", event), Partition: int32(event % customers % partitions),
				Headers: []kgo.RecordHeader{{Key: "customer", Value: fmt.Append(nil, event%customers)}},
			}
		}
		tp.write(records)
	}
	write()
	g := tp.newGroup("app", driver, 2*time.Millisecond)
	g.mayFollow(byHeader)
	g.start(consumers)
	g.Await("the finding", func(c *assert.CollectT) {
		findings := g.lanes(c).Findings
		require.Len(c, findings, 1)
		require.Equal(c, lane.CausePartitioner, findings[0].Cause)
	})
	require.Contains(t, g.operator.Must("lanes", "enable", g.name, "--force"), "fit no standard partitioner")
	g.judge()
	require.False(t, slices.ContainsFunc(g.callsSince(0), func(c call) bool { return c.number >= firstLane }))

	out, err := g.operator.Try("lanes", "enable", g.name, "--order-by=header:client")
	require.Error(t, err)
	require.Contains(t, out, `has the header "client"`)
	require.NotContains(t, g.operator.Must("lanes", "enable", g.name, "--force=false", "--order-by=header:customer"), "partitioner")
	g.Await("all partitions are split", func(c *assert.CollectT) { require.Equal(c, partitions, g.lanes(c).Split) })
	write()
	g.judge()
}
