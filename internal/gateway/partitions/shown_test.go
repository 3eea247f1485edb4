package partitions

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/lane"
)

func TestAListOfPartitionsIsSharedUntilAnyFieldChanges(t *testing.T) {
	table := &lane.Table{Partitions: 2, First: 100}
	inKafka := func() []metadataPartition { return []metadataPartition{{Partition: 1}, {Partition: 0}} }
	changes := []func(*metadataPartition){
		func(p *metadataPartition) { p.ErrorCode = 5 },
		func(p *metadataPartition) { p.Partition = 2 },
		func(p *metadataPartition) { p.Leader = 1 },
		func(p *metadataPartition) { p.LeaderEpoch = 1 },
		func(p *metadataPartition) { p.Replicas = []int32{1} },
		func(p *metadataPartition) { p.ISR = []int32{1} },
		func(p *metadataPartition) { p.OfflineReplicas = []int32{1} },
		func(p *metadataPartition) { p.UnknownTags.Set(9, nil) },
	}
	require.Len(t, changes, reflect.TypeFor[metadataPartition]().NumField(), "samePartition must compare each field")
	var last lastShown
	for _, change := range changes {
		first := last.partitions(inKafka(), table, minShared)
		require.Same(t, &first[0], &last.partitions(inKafka(), table, minShared)[0])
		changed := inKafka()
		change(&changed[0])
		want := changed[0]
		require.Equal(t, want, last.partitions(changed, table, minShared)[1])
	}
	first := last.partitions(inKafka(), table, minShared)
	next := table.Successor()
	require.NotSame(t, &first[0], &last.partitions(inKafka(), next, minShared)[0])
	require.Len(t, last.partitions(inKafka(), next, 2*minShared), 2*minShared)
}
