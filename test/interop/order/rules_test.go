package order

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/internal/kafka"
	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/test/interop/pods"
	"github.com/coordinatord/coordinatord/test/interop/testbed"
)

const (
	spring = "spring-kafka"

	partitions = 2
	members    = 3
	backlog    = 200 // records that the feed keeps ahead of the group
	handler    = 20 * time.Millisecond
	// Of each period records in a partition, one has no key.
	period = 4
)

// A rule is a choice of lanes enable.
type rule struct {
	flags   string
	inForce string // as the daemon reports it
	by      value
	// frees selects records of one key, or without one, that only this rule lets different lanes share. It may be nil.
	frees func(key *string) bool
}

func isTenant(key *string) bool  { return key != nil && strings.HasPrefix(*key, "tenant") }
func isKeyless(key *string) bool { return key == nil }

var (
	byDefault = rule{"--order-by= --keyless=ordered", "key", byKey, nil}
	byInvoice = rule{"--order-by=header:" + header, "header:" + header, byHeader, isTenant}
	noOrder   = rule{"--order-by=none", "none", byNothing, isTenant}
	spreading = rule{"--order-by= --keyless=spread", "spread,key", byKeyAlone, isKeyless}
)

// keyIn returns a key with a prefix that Java's partitioner puts into a partition, so that the default order gets lanes.
func keyIn(partition int32, prefix string) []byte {
	for n := 0; ; n++ {
		if key := fmt.Append(nil, prefix, "-", n); kafka.JavaPartition(key, partitions) == partition {
			return key
		}
	}
}

// recordAt has the key of its partition's one tenant, that of one of 32 users, or none. Every seventh lacks the header.
func recordAt(partition int32, offset int) *kgo.Record {
	r := &kgo.Record{Partition: partition, Value: []byte("v")}
	switch (offset + period - int(partition)) % period {
	case 0:
	case 1:
		r.Key = keyIn(partition, fmt.Sprint("user", offset/period%32))
	default:
		r.Key = keyIn(partition, "tenant")
	}
	if offset%7 != 0 {
		r.Headers = []kgo.RecordHeader{{Key: header, Value: fmt.Append(nil, offset/3%41)}}
	}
	return r
}

func partitionOfRecord(key *string, offset int64) int32 {
	if key == nil {
		return int32(offset % period)
	}
	return kafka.JavaPartition([]byte(*key), partitions)
}

// Each client's group goes through all rules while it runs with a backlog. A second group reads the topic by another rule meanwhile.
func TestRules(t *testing.T) {
	neighbour := pods.Driver(t, pods.Franz, "")
	for _, client := range []struct{ name, variant string }{
		{pods.Java, ""},
		{pods.Franz, ""},
		{pods.Librdkafka, ""},
		{pods.Java, "consumer"},
		{pods.Franz, "consumer"},
		{pods.Librdkafka, "consumer"},
		{spring, ""},
		{"kafkajs", ""},
		{spring, "consumer"},
	} {
		driver := pods.Driver(t, client.name, client.variant)
		t.Run(client.name+"-"+cmp.Or(client.variant, "classic"), func(t *testing.T) {
			t.Parallel()
			tp := newTopic(t, partitions)
			tp.partitionOf = partitionOfRecord
			g, other := tp.newGroup("app", driver, handler), tp.newGroup("neighbour", neighbour, handler/4)
			g.feed()
			g.enable(byDefault)
			other.enable(byInvoice)
			g.start(members)
			other.start(members)
			g.awaitRule(g, byDefault)
			other.awaitRule(g, byInvoice)
			for i, r := range []rule{byInvoice, noOrder, spreading, byDefault} {
				if i == 0 {
					other.enable(noOrder)
				}
				g.feed()
				g.enable(r)
				g.awaitRule(g, r)
				if i == 0 {
					other.awaitRule(g, noOrder)
				}
			}
			g.judge()
			other.judge()
			require.Empty(t, g.lanes(t).Findings)
			require.Zero(t, g.lanes(t).Repeated)
		})
	}
}

// feed tops up the group's backlog.
func (g *group) feed() {
	var records []*kgo.Record
	for i := range (backlog - g.backlog()) / partitions {
		for p := range int32(partitions) {
			records = append(records, recordAt(p, len(g.logs[p])+i))
		}
	}
	if len(records) > 0 {
		g.write(records)
	}
}

func (g *group) enable(r rule) {
	g.timeline.Step("lanes enable %s", r.flags)
	g.mayFollow(r.by)
	g.operator.Must(append([]string{"lanes", "enable", g.name}, strings.Fields(r.flags)...)...)
}

// awaitRule waits until a rule is in force, all members have worked under it, and its lanes share what it frees. fed keeps its backlog.
func (g *group) awaitRule(fed *group, r rule) {
	g.T.Helper()
	g.operator.Until(g.name+" has the rule "+r.inForce, func() error {
		fed.feed()
		return lab.Try(func(a *lab.Attempt) { require.Equal(a, r.inForce, g.lanes(a).InForce.String()) })
	})
	g.mustFollow()
	since := testbed.Now()
	g.operator.Until(g.name+" works on lanes of the rule "+r.inForce, func() error {
		fed.feed()
		calls, working := g.callsSince(since), map[string]bool{}
		onLanes := slices.DeleteFunc(slices.Clone(calls), func(c call) bool { return c.number < firstLane })
		for _, c := range calls {
			working[c.Member] = true
		}
		switch {
		case len(working) < members || len(onLanes) < backlog:
			return fmt.Errorf("%d members have worked, with %d records on lanes", len(working), len(onLanes))
		case r.frees != nil && !alternate(slices.DeleteFunc(onLanes, func(c call) bool { return !r.frees(c.Key) })):
			return errors.New("no lanes share the records that the rule frees")
		}
		return nil
	})
}

// alternate reports whether the records of some partition change lanes more often than splits and merges could explain.
func alternate(calls []call) bool {
	slices.SortFunc(calls, func(a, b call) int {
		return cmp.Or(cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Offset, b.Offset))
	})
	changes := 0
	for i := 1; i < len(calls); i++ {
		if calls[i].Partition == calls[i-1].Partition && calls[i].Offset != calls[i-1].Offset && calls[i].number != calls[i-1].number {
			changes++
		}
	}
	return changes >= 15
}
