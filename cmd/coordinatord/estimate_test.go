package main

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/ops/estimate"
)

func TestProgressLine(t *testing.T) {
	for redraw, want := range map[bool]string{
		true:  eraseLine + "Sampling t: 0 %, 0 records, 0.0 KiB" + eraseLine + "Sampling t: 50 %, 7 records, 3.0 MiB" + eraseLine,
		false: "Sampling t: 50 %, 7 records, 3.0 MiB\n",
	} {
		var out strings.Builder
		begin := time.Unix(0, 0)
		line := progressLine{w: &out, topic: "t", redraw: redraw, printedAt: begin}
		line.update(estimate.Progress{}, begin)
		line.update(estimate.Progress{Done: 0.1}, begin.Add(time.Millisecond))
		line.update(estimate.Progress{Done: 0.5, Records: 7, Bytes: 3 << 20}, begin.Add(5*time.Second))
		line.clear()
		require.Equal(t, want, out.String())
	}
}
