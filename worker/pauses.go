package worker

import (
	"context"
	"log/slog"
	"maps"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/coordinatord/coordinatord/worker/internal/scheduler"
)

const (
	persistentAfter = 5                // failures in a row, after which a retriable error is no longer routine
	failuresLast    = 30 * time.Second // failures that are further apart are not in a row
)

// pauses decides which partitions a client does not fetch. A broker responds at once to a fetch in which any partition fails, so without
// a pause the client would spin. One goroutine uses it; the zero value is ready.
type pauses struct {
	paused  map[scheduler.Part]bool // as the client has it, which keeps a pause even for a partition that is removed
	failing map[scheduler.Part]failures
}

// failures are the consecutive failures of a partition.
type failures struct {
	count   int
	retryAt time.Time
}

// fail logs an error and begins a backoff. It reports whether the partition keeps failing.
func (ps *pauses) fail(log *slog.Logger, k scheduler.Part, err error) (persistent bool) {
	if ps.failing == nil {
		ps.failing = map[scheduler.Part]failures{}
	}
	count := ps.failing[k].count + 1
	ps.failing[k] = failures{count, time.Now().Add(backoff(count))}
	level := slog.LevelWarn
	if count < persistentAfter && kerr.IsRetriable(err) {
		level = slog.LevelDebug
	}
	log.Log(context.Background(), level, "cannot fetch a partition", "topic", k.Topic, "partition", k.Partition, "error", err)
	return count >= persistentAfter
}

func (ps *pauses) succeed(k scheduler.Part) { delete(ps.failing, k) }

func (ps *pauses) backsOff(k scheduler.Part) bool { return time.Now().Before(ps.failing[k].retryAt) }

// apply pauses the partitions that are in a backoff or in want, which it keeps, and resumes all others. It returns the time until it must
// be called again, at most a second.
func (ps *pauses) apply(cl *kgo.Client, want map[scheduler.Part]bool) time.Duration {
	maps.DeleteFunc(ps.failing, func(_ scheduler.Part, f failures) bool { return time.Since(f.retryAt) > failuresLast })
	next := time.Second
	for k, f := range ps.failing {
		if left := time.Until(f.retryAt); left > 0 {
			want[k] = true
			next = min(next, left)
		}
	}
	if added := without(want, ps.paused); len(added) > 0 {
		cl.PauseFetchPartitions(added)
	}
	if ended := without(ps.paused, want); len(ended) > 0 {
		cl.ResumeFetchPartitions(ended)
	}
	ps.paused = want
	return next
}

// without returns, by topic, the partitions of a that b lacks.
func without(a, b map[scheduler.Part]bool) map[string][]int32 {
	out := map[string][]int32{}
	for k := range a {
		if !b[k] {
			out[k.Topic] = append(out[k.Topic], k.Partition)
		}
	}
	return out
}
