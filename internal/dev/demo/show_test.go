package demo

import (
	"bytes"
	"context"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/test/leak"
)

func TestMain(m *testing.M) { leak.VerifyTestMain(m) }

// short is a demo of a few seconds; how fast things are is of no matter then.
func short(t *testing.T, out io.Writer) Config {
	return Config{
		Dir: t.TempDir(), Workers: 3, Handler: 5 * time.Millisecond, Seed: 7, Out: out,
		Sizes: Sizes{
			Plain: 50, Backlog: 100, Calm: 1500 * time.Millisecond, Hang: time.Second, Moved: 300 * time.Millisecond,
			Session: 5 * time.Second, Limit: 3 * time.Minute,
		},
	}
}

func TestDemo(t *testing.T) {
	t.Parallel()
	var out bytes.Buffer
	r, err := Run(t.Context(), short(t, &out))
	require.NoError(t, err, out.String())
	defer func() {
		if t.Failed() {
			t.Log(out.String())
		}
	}()

	// What does not depend on how busy the machine is.
	v := &r.verdict
	require.Empty(t, v.Violations)
	require.Empty(t, v.Lost)
	require.Empty(t, v.Unexplained)
	require.Greater(t, v.Records, 3*100)
	require.Equal(t, v.Records, v.Processed)
	require.Equal(t, int64(v.Records), r.committed)
	require.Empty(t, r.plainVerdict.Violations)
	require.Equal(t, 50+100, r.plainVerdict.Processed)
	require.Equal(t, 3*100, r.ranged.records)
	require.Positive(t, r.added)
	require.Positive(t, r.plainHandled)
	require.GreaterOrEqual(t, r.hangingKey, time.Second, "it has hung")
	require.GreaterOrEqual(t, r.killed, time.Second, "nobody notices before the session ends")

	require.NotRegexp(t, `.{81}`, strings.ReplaceAll(out.String(), r.Log, ""))
	text := unwrapped(out.String())
	require.NotContains(t, text, "\x1b", "it is no terminal")
	for _, want := range []string{
		"a plain consumer works alone on a backlog of 50 records", "3 workers share a backlog of 300 records", "hangs for 1s",
		"a worker is added: w3", "the worker w1 is killed", "a plain consumer joins the same group", "the plain consumer has left",
		"order violations", "records lost",
	} {
		require.Contains(t, text, want)
	}
	require.Equal(t, r.OK(), !strings.Contains(text, "FALLS SHORT"))
	require.Equal(t, r.OK(), r.Log == "")
}

// A demo that is stopped ends at once, in order, and says so.
func TestDemoIsStopped(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	out := &watched{on: map[string]func(){"a steady feed": cancel}}
	_, err := Run(ctx, short(t, out))
	require.ErrorContains(t, err, "the demo was interrupted")
}

func TestDemoHasALimit(t *testing.T) {
	t.Parallel()
	cfg := short(t, io.Discard)
	cfg.Sizes.Limit = time.Second
	_, err := Run(t.Context(), cfg)
	require.ErrorContains(t, err, "the demo did not finish within 1s")
}

func TestDemoRefusesWhatItCannotShow(t *testing.T) {
	for _, c := range []Config{
		{Workers: 1, Handler: time.Millisecond}, {Workers: 32, Handler: time.Millisecond}, {Workers: 8}, {Workers: 8, Handler: time.Second},
	} {
		_, err := Run(t.Context(), c)
		require.Error(t, err)
	}
}

// watched calls a function when a text is written.
type watched struct {
	mu sync.Mutex
	on map[string]func()
}

func (w *watched) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for text, f := range w.on {
		if bytes.Contains(p, []byte(text)) {
			f()
		}
	}
	return len(p), nil
}
