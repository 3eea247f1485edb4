package migrate

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestABatchNeverWritesOverAnUrgentJob(t *testing.T) {
	var l groupLocks
	atOnce := make(chan struct{})
	close(atOnce)
	require.True(t, l.lock("earlier", atOnce))
	l.beginBatch()
	l.unlock("earlier")
	require.True(t, l.lock("running", atOnce), "a batch that only reads holds up no job")
	require.False(t, l.lock("running", atOnce))
	require.False(t, l.lockForBatch("earlier"))
	require.False(t, l.lockForBatch("running"))
	require.True(t, l.lockForBatch("written"))
	require.False(t, l.lock("written", atOnce), "the batch's commit may be in flight")
	go l.endBatch()
	require.True(t, l.lock("written", nil))
	l.beginBatch()
	require.True(t, l.lockForBatch("earlier"))
}
