package views

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/kafka/feed"
	"github.com/coordinatord/coordinatord/internal/lab"
)

// A broker loses the unflushed tail of its log, as after a power failure; an unclean election does the same. The test kills the shared
// broker, so it does not run in parallel.
func TestTruncatedLog(t *testing.T) {
	r := startRig(t, setup{factor: 2})
	segment := filepath.Join(kafka.Dir(), "1", "data", r.topic+"-0", "00000000000000000000.log")
	kept := r.write(50, 10)
	flushed, err := os.Stat(segment)
	require.NoError(t, err)
	vanished := r.write(50, 10)
	java := r.join("java-4.4", "")
	r.awaitRecords(slices.Concat(kept, vanished), java)
	admin := r.admin()
	r.awaitNoLag(admin, java.name)

	broker := kafka.Broker(1)
	broker.Kill()
	require.NoError(t, os.Truncate(segment, flushed.Size()))
	require.NoError(t, broker.Start(t.Context()))
	before := len(java.keys())

	shorter := r.write(20, 10)
	require.EqualValues(t, 70, r.end, "the log was not truncated")
	r.awaitRecords(shorter, java)
	longer := r.write(80, 10)
	r.awaitRecords(longer, java)
	log := keysOf(slices.Concat(kept, shorter, longer))
	assert.Empty(t, without(java.keys()[before:], log), "vanished records were served")
	assert.ElementsMatch(t, log, r.kcat("-o", "beginning", "-e", "-X", "isolation.level=read_uncommitted").all())
	r.awaitNoLag(admin, java.name)
}

func TestDeletedRecordsAreNotServed(t *testing.T) {
	t.Parallel()
	r := startRig(t, setup{factor: 2})
	keys := keysOf(r.write(100, 10, 0))
	readAt10 := func() []string {
		return r.kcat("-p", "0", "-o", "10", "-e", "-X", "auto.offset.reset=earliest").all()
	}
	require.Equal(t, keys[10:], readAt10())
	r.kcat("-p", "0", "-o", "end") // keeps the cache in use

	r.deleteRecords(60)
	lab.Pause(t.Context(), feed.MaxStale)
	assert.Equal(t, keys[60:], readAt10())

	r.deleteRecords(100)
	lab.Pause(t.Context(), feed.MaxStale)
	assert.Empty(t, readAt10())
}
