package balance

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// runSink starts the tasks of a sink that keeps up easily, and commits files of 100 records.
func runSink(seed, tasks, uploading int) *model {
	m := newModel(seed, 1, habit{file: 100, uploading: uploading})
	m.produce(0, 30, m.even)
	for range tasks {
		m.add(1, time.Millisecond)
		m.run(4 * time.Second)
	}
	return m
}

func TestBufferedRecordsAreNoBacklog(t *testing.T) {
	for tasks := 3; tasks <= 6; tasks++ {
		m := runSink(tasks, tasks, 0)
		m.run(5 * time.Minute)
		require.Zero(t, m.divisions, "%d tasks", tasks)
		require.Equal(t, 4*len(m.partitions[0].target) > 5*tasks, m.undone > 0, "only surplus lanes are merged; %d tasks", tasks)
	}
}

func TestASplitThatDoesNotShortenTheDelayIsUndoneAndNotRepeated(t *testing.T) {
	futileSplits := 0
	for tasks := 2; tasks <= 5; tasks++ {
		m := runSink(tasks, tasks, 2)
		m.run(20 * time.Minute)
		t.Log(tasks, m.divisions, m.undone, len(m.partitions[0].target), m.check.verdict)
		require.LessOrEqual(t, m.divisions, 1, "%d tasks", tasks)
		if m.divisions > 0 {
			require.Equal(t, futile, m.check.verdict)
			require.Positive(t, m.undone)
			futileSplits++
		}
	}
	require.Positive(t, futileSplits)
}
