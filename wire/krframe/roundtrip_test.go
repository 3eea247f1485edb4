package krframe

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/keyrange"
)

func TestTopicsAndPartitionsAreWrittenAscending(t *testing.T) {
	held := func(partition int32) HeldPartition {
		return HeldPartition{Partition: partition, Ranges: []HeldRange{{Range: keyrange.Whole(), Lease: 1}}}
	}
	f := &Subscription{
		Workers: []keyrange.DeclaredWorker{{ID: "w", Weight: UsualWeight}},
		Held:    []HeldTopic{{Topic: "b"}, {Topic: "a", Partitions: []HeldPartition{held(7), held(2)}}},
	}
	got, err := ParseSubscription(AppendSubscription(nil, f))
	require.NoError(t, err)
	require.Equal(t, []HeldTopic{
		{Topic: "a", Partitions: []HeldPartition{held(2), held(7)}},
		{Topic: "b", Partitions: []HeldPartition{}},
	}, got.Held)
	require.Equal(t, "b", f.Held[0].Topic, "what is given is left as it is")
}

func TestAppendAppends(t *testing.T) {
	f := &Commit{Coarse: &CoarseCommit{Worker: "w", Position: keyrange.Position{LeaderEpoch: -1}}}
	require.Equal(t, append([]byte("before"), AppendCommit(nil, f)...), AppendCommit([]byte("before"), f))
	require.Equal(t, "before"+string(AppendMetadata(nil, f)), string(AppendMetadata([]byte("before"), f)))
}

func TestMoreThanTheBoundsPanics(t *testing.T) {
	long := string(make([]byte, MaxWorkerID+1))
	for name, f := range map[string]func(){
		"workers":      func() { AppendSubscription(nil, &Subscription{Workers: make([]keyrange.DeclaredWorker, MaxWorkers+1)}) },
		"worker-id":    func() { AppendSubscription(nil, &Subscription{Workers: []keyrange.DeclaredWorker{{ID: long}}}) },
		"ranges":       func() { AppendCommit(nil, &Commit{Ranges: make([]keyrange.CommitRange, MaxRanges+1)}) },
		"loads":        func() { AppendCommit(nil, &Commit{Loads: make([]keyrange.SlotLoad, MaxSlotLoads+1)}) },
		"refused":      func() { AppendCommitResult(nil, &CommitResult{Refused: make([]RefusedRange, MaxRanges+1)}) },
		"steps":        func() { AppendProgress(nil, &Progress{Steps: make([]keyrange.Step, MaxSteps+1)}) },
		"owned ranges": func() { AppendProgress(nil, &Progress{Ranges: make([]OwnedRange, MaxRanges+1)}) },
	} {
		require.Panics(t, f, name)
	}
}
