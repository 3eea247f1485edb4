package views

import (
	"fmt"
	"testing"
	"time"

	"github.com/coordinatord/coordinatord/test/lab"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// fetchWait is so long that a busy machine is not taken for a fetch that has waited to its end.
const fetchWait = time.Minute

func TestFetchMaxBytes(t *testing.T) {
	t.Parallel()
	r := startRig(t, setup{factor: 4})
	keys := keysOf(r.write(16, 600_000))
	kcat := r.kcat("-o", "beginning", "-e", "-X", "fetch.max.bytes=1000000", "-X", "receive.message.max.bytes=1100000")
	assert.ElementsMatch(t, keys, kcat.all())
	assert.NotContains(t, kcat.process.Stderr.String(), "Invalid response size")
}

// The virtual partition has a backlog of 2.5 MB, but less than fetch.min.bytes in each read from Kafka.
func TestFetchMinBytesOfABacklog(t *testing.T) {
	t.Parallel()
	r := startRig(t, setup{factor: 8})
	r.write(20_000, 1000)
	begin := time.Now()
	kcat := r.kcat("-p", "0", "-o", "beginning", "-X", "fetch.min.bytes=900000",
		"-X", fmt.Sprint("fetch.wait.max.ms=", fetchWait.Milliseconds()), "-X", fmt.Sprint("socket.timeout.ms=", 2*fetchWait.Milliseconds()))
	r.Await("1,500 records are read", func(c *assert.CollectT) { require.GreaterOrEqual(c, len(kcat.keys()), 1500) })
	assert.Less(t, time.Since(begin), fetchWait/2)
}

// A micro-batch of Spark reads up to the log end, behind the last record of its virtual partition.
func TestGapAtTheEndCostsNoWait(t *testing.T) {
	t.Parallel()
	r := startRig(t, setup{factor: 2})
	r.write(1, 10, 0)
	r.write(100, 10, 1)
	java := r.java([]int64{1}, fmt.Sprint("fetch.max.wait.ms=", fetchWait.Milliseconds()), fmt.Sprint("request.timeout.ms=", 2*fetchWait.Milliseconds()))
	begin, end := r.awaitPosition(0, 1, java), r.awaitPosition(0, r.End, java)
	assert.Less(t, end.Sub(begin), fetchWait/2)
}

// The topic is three times as large as the cache.
func TestReadAheadEndsWithItsReader(t *testing.T) {
	t.Parallel()
	const limit, readBytes = 16 << 20, "coordinatord_view_read_bytes_total"
	r := startRig(t, setup{factor: 2, partitions: 100, daemonArgs: []string{fmt.Sprint("--view-cache-bytes=", limit)}})
	for range 50 { // small batches, since a read takes at least one
		r.write(100, 10_000)
	}
	require.Len(t, r.kcat("-o", "beginning", "-c", "10").all(), 10)

	left := r.Metric(readBytes)
	for read := int64(-1); read != r.Metric(readBytes); lab.Pause(t.Context(), 3*time.Second) {
		read = r.Metric(readBytes)
		// The reads that the last fetch has begun still end.
		require.LessOrEqual(t, read-left, int64(limit), "bytes read without a client")
	}
	assert.LessOrEqual(t, r.Metric("coordinatord_view_cache_bytes"), int64(limit))
	t.Logf("read %d bytes until the client left, and %d afterwards", left, r.Metric(readBytes)-left)
}
