package engines

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Every query has failOnDataLoss=true. Each "stream" is a new start from the row's checkpoint.
var spark = engine{"spark", driverOf("Spark"), []scenario{
	{"bounded", sparkBounded},
	{"timestamp", sparkTimestamp},
	{"restore", sparkRestore},
	{"retention", sparkRetention},
	{"unread-deleted", sparkUnreadDeleted},
	{"growth", sparkGrowth},
	{"exactly-once", sparkExactlyOnce},
	{"move", sparkMove},
}}

// minPartitions cuts each virtual partition into ranges of offsets, which begin and end in gaps.
func sparkBounded(r *row) {
	r.onView()
	r.write(20)
	r.abort()
	r.write(20)
	r.silence()
	r.abort()
	r.call("batch", "option.minPartitions=16")
	r.judge(exactlyOnce, factor)
}

func sparkTimestamp(r *row) {
	r.onView()
	r.call("batch", "option.startingTimestamp="+r.writeAroundTime())
	r.judge(exactlyOnce, factor)
}

// The second start meets an aborted transaction and an open one.
func sparkRestore(r *row) {
	r.onView()
	r.write(20)
	var batches []int
	require.NoError(r.t, json.Unmarshal([]byte(r.call("stream", fmt.Sprint("option.maxOffsetsPerTrigger=", 1000*factor))), &batches))
	assert.Equal(r.t, 1000, slices.Max(batches), "the limit counts the gaps")
	r.abort()
	r.silence()
	commit := r.begin(r.rounds(5, keys))
	r.write(5)
	r.call("stream")
	commit(kgo.TryCommit)
	r.write(20)
	r.crashDaemon()
	r.call("stream")
	r.judge(exactlyOnce, factor)
}

func sparkRetention(r *row) {
	r.onView()
	r.write(10)
	r.silence()
	r.call("stream")
	r.expire(10)
	r.call("stream")
	r.judge(exactlyOnce, factor)
}

// Retention deletes records that neither Spark nor the daemon has read. The daemon goes on at the log start, but Spark compares that
// with its own offset: the query must fail, as on a topic. Once the loss is accepted it gets all that is left.
func sparkUnreadDeleted(r *row) {
	r.onView()
	r.write(10)
	r.call("stream")
	r.judge(exactlyOnce, factor)
	firstUnread := r.End
	r.write(10)
	r.ledger.Skip()
	r.expire(10)
	_, err := r.wait(r.send("stream"))
	// Only after an empty poll does this error have an OffsetOutOfRangeException for its cause.
	require.ErrorContains(r.t, err, fmt.Sprintf("Could not read records in offset [%d, ", firstUnread))
	r.call("stream", "option.failOnDataLoss=false")
	r.judge(exactlyOnce, factor)
}

func sparkGrowth(r *row) {
	r.onView()
	r.write(20)
	r.call("stream")
	r.grow(2)
	r.write(40)
	r.call("stream")
	r.judge(exactlyOnce, factor+1)
}

// Spark's Kafka sink is at least once, so this is its file sink. A task fails in the second micro-batch, which is run again.
func sparkExactlyOnce(r *row) {
	r.onView()
	r.write(30)
	args := []string{"files=" + filepath.Join(r.t.TempDir(), "files"), "fail-at=15", fmt.Sprint("option.maxOffsetsPerTrigger=", 1000*factor)}
	_, err := r.wait(r.send("stream", args...))
	require.ErrorContains(r.t, err, "the row has asked for this failure")
	r.crashDaemon()
	r.call("stream", args...)
	r.call("read-files", args...)
	r.judge(exactlyOnce, factor)
}

// A query goes from the topic to a view with a new checkpoint, as docs/reference/clients.md#spark says.
func sparkMove(r *row) {
	r.onTopic()
	r.write(20)
	r.call("stream")
	offsets := map[int]int64{}
	for p := range factor {
		offsets[p] = r.End
	}
	r.write(20)
	r.input, r.dir = r.createView(), r.t.TempDir()
	starts, err := json.Marshal(map[string]any{r.input: offsets})
	require.NoError(r.t, err)
	r.call("stream", "option.startingOffsets="+string(starts))
	r.judge(exactlyOnce, factor)
}
