package demo

import (
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
)

// A rebalance waits for all queued commits, so on a slow disk a queue would cost the consumer its membership.
func TestPlainConsumerQueuesNoCommitsBehindASlowOne(t *testing.T) {
	t.Parallel()
	const records, session = 10 * plainBatch, time.Minute
	h, err := startHost(t.Context(), t.TempDir(), session, zap.NewNop())
	require.NoError(t, err)
	defer h.stop()
	table, err := readKeys("a 1\n")
	require.NoError(t, err)
	s := show{plainTrace: newTrace(time.Now())}
	f, err := newFeed(h.bootstrap, topic, s.plainTrace, table, 1)
	require.NoError(t, err)
	defer f.close()
	require.NoError(t, f.backlog(t.Context(), records))

	var commits atomic.Int32
	released := make(chan struct{})
	release := sync.OnceFunc(func() { close(released) })
	defer release()
	ctx := kgo.PreCommitFnContext(t.Context(), func(*kmsg.OffsetCommitRequest) error {
		commits.Add(1)
		<-released
		return nil
	})
	began, handler := time.Now(), newSimulatedHandler(s.plainTrace, 10*time.Millisecond)
	p, err := startPlain(ctx, plainWorker, h.bootstrap, group, topic, session, handler, func(error) {}, kgo.WithContext(ctx))
	require.NoError(t, err)
	require.NoError(t, s.await(ctx, s.plainTrace, "all is processed", func() bool { return s.plainTrace.handled == records }))
	release()
	require.NoError(t, p.leave())

	automatic := int(time.Since(began) / (5 * time.Second)) // franz-go's default interval
	require.LessOrEqual(t, int(commits.Load()), 3+automatic, "the slow commit, the last batch's, and that at the end")
	committed, err := h.committed(t.Context())
	require.NoError(t, err)
	require.EqualValues(t, records, committed)
}
