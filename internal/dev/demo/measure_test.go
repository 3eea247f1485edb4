package demo

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// at is an event at so many milliseconds.
func at(ms int) event { return event{ms + 1, time.Duration(ms) * time.Millisecond} }

func runAt(worker string, offset int64, key string, from, to int) run {
	return run{offset: offset, key: key, worker: worker, lease: 1, begin: at(from), end: at(to), done: true}
}

func TestSpeedCountsWhileAllHaveWork(t *testing.T) {
	var runs []run
	for i := range 100 { // the first worker: 100 records of 10 ms from 0 on
		runs = append(runs, runAt("a", int64(i), "k", 10*i, 10*i+10))
	}
	for i := range 50 { // the second: 50 from 100 ms on, so to 600 ms
		runs = append(runs, runAt("b", int64(100+i), "l", 100+10*i, 110+10*i))
	}
	failed := runAt("b", 7, "l", 0, 1)
	failed.done = false
	s := speedOf(append(runs, failed), []string{"a", "b"})
	require.Equal(t, 150, s.records)
	require.Equal(t, 500*time.Millisecond, s.to-s.from)
	require.Equal(t, 100, s.inWindow)
	require.InDelta(t, 200, s.perSecond(), 0.01)
	require.Equal(t, time.Second, s.overall)
	require.InDelta(t, 150, s.overallPerSecond(), 0.01)
	require.InDelta(t, 2.0/3, s.heaviest, 0.001)

	require.Equal(t, 50, s.within(runs, speed{from: 300 * time.Millisecond, to: 550 * time.Millisecond}).inWindow)
	require.InDelta(t, 200, s.within(runs, speed{to: 300 * time.Millisecond}).perSecond(), 0.01)
	require.Zero(t, s.within(runs, speed{from: time.Hour, to: 2 * time.Hour}).perSecond())

	s = speedOf(runs, []string{"a", "b", "idle"})
	require.Zero(t, s.perSecond(), "a worker that never had anything is no speed")
	require.Zero(t, speedOf(nil, []string{"a"}).perSecond())
}

func TestDelays(t *testing.T) {
	ms := func(n int) time.Duration { return time.Duration(n) * time.Millisecond }
	records := []record{{"a", ms(0)}, {"b", ms(10)}, {"a", ms(20)}, {"b", ms(30)}, {"a", ms(40)}}
	runs := []run{
		runAt("w", 0, "a", 0, 100), runAt("w", 1, "b", 20, 30), runAt("w", 2, "a", 100, 125),
		runAt("w", 2, "a", 200, 500), // again: the first time counts
		runAt("w", 3, "b", 40, 900),
		// Nobody has processed the last one.
	}
	all := func(string) bool { return true }
	require.Equal(t, []time.Duration{ms(20), ms(100), ms(105), ms(870)}, delaysOf(records, runs, 0, time.Second, all).sorted)
	require.Equal(t, ms(105), delaysOf(records, runs, 0, time.Second, others("b")).worst())
	require.Equal(t, ms(20), delaysOf(records, runs, ms(10), ms(20), all).worst(), "from is in, to is not")
	require.Zero(t, delaysOf(records, runs, ms(40), time.Second, all).worst())
}
