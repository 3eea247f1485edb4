package engines

import (
	"fmt"
	"time"

	"github.com/stretchr/testify/require"
)

// Every job counts by key in Flink's state, so a record that a restore loses or applies twice makes later deliveries wrong.
var flink = engine{"flink", driverOf("Flink"), []scenario{
	{"bounded", flinkBounded},
	{"timestamp", flinkTimestamp},
	{"restore", flinkRestore},
	{"retention-latest", func(r *row) { flinkRetention(r, "start=latest") }},
	{"retention-committed", func(r *row) { flinkRetention(r, "start=committed") }},
	{"growth", flinkGrowth},
	{"exactly-once", flinkExactlyOnce},
	{"move", flinkMove},
}}

// runFlink starts a job, and returns the function that cancels it.
func (r *row) runFlink(args ...string) (cancel func()) {
	r.t.Helper()
	job := r.send("run", append([]string{"parallelism=4", "start=earliest"}, args...)...)
	r.watch(func() error {
		select {
		case <-job.done:
			return job.err
		default:
			return nil
		}
	})
	return func() {
		r.t.Helper()
		r.call("stop")
		_, err := r.wait(job)
		require.NoError(r.t, err)
	}
}

// checkpointFlink runs a job until it has had all records, and returns the argument that restores its last checkpoint.
func (r *row) checkpointFlink(args ...string) string {
	r.t.Helper()
	cancel := r.runFlink(args...)
	r.awaitAll()
	path := r.call("checkpoint")
	cancel()
	return "checkpoint=" + path
}

// The job must end, although no virtual partition has a record at the log end.
func flinkBounded(r *row) {
	r.onView()
	r.write(20)
	r.abort()
	r.write(20)
	r.silence()
	r.abort()
	r.call("run", "parallelism=8", "start=earliest", "bounded=true")
	r.judge(exactlyOnce, factor)
}

func flinkTimestamp(r *row) {
	r.onView()
	r.call("run", "parallelism=2", "start="+r.writeAroundTime(), "bounded=true")
	r.judge(exactlyOnce, factor)
}

// writeAroundTime writes records before and after a time, which it returns in milliseconds. Only the later ones are due.
func (r *row) writeAroundTime() string {
	r.t.Helper()
	boundary, early := time.Now().Add(-time.Minute), r.rounds(10, keys)
	for _, record := range early {
		record.Timestamp = boundary.Add(-time.Minute)
	}
	r.Produce(r.Direct, early)
	r.ledger.Skip()
	r.write(20)
	return fmt.Sprint(boundary.UnixMilli())
}

// The job is cancelled some records after its checkpoint, and restored with another parallelism.
func flinkRestore(r *row) {
	r.onView()
	stop, cancel := r.flow(), r.runFlink("parallelism=8")
	r.awaitProgress()
	path := r.call("checkpoint")
	r.awaitProgress()
	cancel()
	cancel = r.runFlink("parallelism=3", "checkpoint="+path)
	r.awaitProgress()
	r.crashDaemon()
	r.awaitProgress()
	stop()
	r.awaitAll()
	r.awaitNoLag(r.job)
	cancel()
	r.judge(atLeastOnce, factor)
}

// The checkpoint's offsets of seven virtual partitions fall below the log start. At OFFSET_OUT_OF_RANGE the job would skip to the
// log end with latest(), and fail with committedOffsets().
func flinkRetention(r *row, start string) {
	r.onView()
	r.write(10)
	r.silence()
	checkpoint := r.checkpointFlink()
	r.expire(10)
	r.checkpointFlink(start, checkpoint)
	r.judge(exactlyOnce, factor)
}

// The topic grows while the job is stopped, and again under the running job.
func flinkGrowth(r *row) {
	r.onView()
	r.write(20)
	checkpoint := r.checkpointFlink()
	r.grow(2)
	r.write(40)
	cancel := r.runFlink("start=latest", checkpoint)
	r.awaitAll()
	r.grow(3)
	r.write(20)
	r.awaitAll()
	cancel()
	r.judge(exactlyOnce, 2*factor)
}

// The sink's transactions go through the daemon too. A task fails, and the daemon is killed.
func flinkExactlyOnce(r *row) {
	r.onView()
	stop, cancel := r.flow(), r.runFlink("parallelism=2", "output="+r.output())
	r.awaitProgress()
	r.call("fail")
	r.await("a task has failed", func() bool { return r.call("has-failed") == "true" })
	r.awaitProgress()
	r.crashDaemon()
	r.awaitProgress()
	stop()
	r.awaitAll()
	cancel()
	r.judge(exactlyOnce, factor)
}

// A job goes from the topic to a view with its keyed state, as docs/reference/clients.md#flink says.
func flinkMove(r *row) {
	r.onTopic()
	r.write(20)
	cancel := r.runFlink()
	r.awaitAll()
	r.awaitNoLag(r.job)
	path := r.call("checkpoint")
	cancel()
	r.write(20)
	r.input = r.createView()
	r.Command(r.t, "views", "move", "--group", r.job, "--to", r.input)
	r.checkpointFlink("start=committed", "uid=source-of-view", "checkpoint="+path)
	r.judge(exactlyOnce, factor)
}
