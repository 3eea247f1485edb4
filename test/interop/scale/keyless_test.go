package scale

import (
	"fmt"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// keepsKeylessOrder scales an application whose records all have keys. Later, changes of its rows come without keys, and each row must end
// at its last version. The version is the timestamp.
func keepsKeylessOrder(a *ordinary) {
	const versions = 7
	a.begins(compactKey)
	a.stops()
	a.scale(4, "--store=state=key-value", "--repartition=KSTREAM-TOTABLE-0000000002=resize")
	var changes []*kgo.Record
	last := firstRound.Add(versions * time.Minute)
	for row := range ordinaryKeys {
		for version := range versions {
			changes = append(changes, &kgo.Record{Topic: a.Topic, Value: fmt.Append(nil, "page-", row), Timestamp: firstRound.Add(time.Duration(version+1) * time.Minute)})
		}
	}
	a.Produce(a.Producer(), changes)
	a.starts()
	a.Until("each row is at its last version", func() error {
		current := map[string]bool{}
		for _, r := range a.readAll(a.EndOffsets(a.Topic + "-results")) {
			delete(current, string(r.Key))
			if r.Timestamp.Equal(last) {
				current[string(r.Key)] = true
			}
		}
		return unless(len(current) == ordinaryKeys, "%d of %d are", len(current), ordinaryKeys)
	})
	plan, _ := a.Try(a.scaleArgs(8, "--dry-run")...)
	require.Contains(a.T, plan, "the tasks from 1 on get none of them")
}
