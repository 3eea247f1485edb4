package demo

import (
	"bytes"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/ops/httpapi"
)

func someFrame() *frame {
	return &frame{
		phase:   "a key hangs",
		before:  tally{at: time.Second, written: 100, handled: 90, finished: map[string]int{"w0": 50, "w1": 40}},
		now:     tally{at: 3 * time.Second, written: 300, handled: 280, finished: map[string]int{"w0": 150, "w1": 130}},
		workers: []string{"w0", "w1", "w2", plainWorker},
		gone:    map[string]string{"w2": "killed"},
		shared: &httpapi.RangeGroup{Partitions: []httpapi.RangePartition{{
			Topic: topic, LowWatermark: 250, High: 280, Frontier: make([]httpapi.Step, 3),
			Ranges: []httpapi.Range{
				{Lo: 0, Hi: 1<<30 - 1, Worker: "w0", State: "owned", Offset: 280},
				{Lo: 1 << 30, Hi: 1<<31 - 1, Worker: "w1", State: "draining", Offset: 250},
				{Lo: 1 << 31, Hi: 1<<32 - 1, Worker: "w1", State: "owned", Offset: 270},
			},
		}}},
	}
}

func TestTableOnATerminal(t *testing.T) {
	var out bytes.Buffer
	s := newScreen(&out, true)
	s.show(someFrame())
	first := out.String()
	require.NotContains(t, first, "\x1b", "there is nothing to erase yet")
	for _, want := range []string{
		"a key hangs", "in 300 (100/s), processed 280 (95/s), lag 20, low watermark 250", "3 ranges, frontier of 3 steps from 250 to 280",
	} {
		require.Contains(t, first, want)
	}
	rows := strings.Split(first, "\n")
	field := func(worker string) []string {
		for _, row := range rows {
			if f := strings.Fields(row); len(f) > 0 && f[0] == worker {
				return f
			}
		}
		return nil
	}
	require.Equal(t, []string{"w0", "1", "25.0", "%", "50", "150", "280", "20", "owned"}, field("w0"))
	require.Equal(t, []string{"w1", "2", "75.0", "%", "45", "130", "250", "50", "draining+owned"}, field("w1"))
	require.Equal(t, []string{"w2", "0", "-", "0", "0", "-", "-", "killed"}, field("w2"))

	// What comes next takes the place of the table; what is said stays above it.
	lines := strings.Count(first, "\n")
	out.Reset()
	s.say("something happens")
	require.Regexp(t, `^\x1b\[`+strconv.Itoa(lines)+`A\x1b\[J +\d+s  something happens\n$`, out.String())
	out.Reset()
	s.show(someFrame())
	require.NotContains(t, out.String(), "\x1b", "it was erased already")
	out.Reset()
	s.show(someFrame())
	require.True(t, strings.HasPrefix(out.String(), "\x1b["+strconv.Itoa(lines)+"A\x1b[J"))
}

func TestLinesElsewhere(t *testing.T) {
	var out bytes.Buffer
	s := newScreen(&out, false)
	s.show(someFrame())
	s.say("something happens")
	s.show(&frame{phase: "nobody is there yet"})
	require.NotContains(t, out.String(), "\x1b")
	lines := strings.Split(strings.TrimSuffix(unwrapped(out.String()), "\n"), "\n")
	require.Len(t, lines, 3)
	require.Contains(t, lines[0], "a key hangs: in 300 (100/s), processed 280 (95/s), lag 20, low watermark 250; 3 steps; w0 25.0% 50/s, w1 75.0% 45/s")
	require.Contains(t, lines[1], "something happens")
	require.Contains(t, lines[2], "nobody is there yet: in 0 (0/s), processed 0 (0/s), lag 0")
}
