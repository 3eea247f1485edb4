package demo

import (
	"bytes"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func unwrapped(text string) string { return strings.ReplaceAll(text, "\n"+hangingIndent, " ") }

func TestOutputFits80Columns(t *testing.T) {
	long := strings.Repeat("many words ", 20) + "end"
	f := someFrame()
	f.phase = long
	for _, terminal := range []bool{false, true} {
		var out bytes.Buffer
		s := newScreen(&out, terminal)
		s.say("%s", long)
		said := strings.Count(out.String(), "\n")
		s.show(f)
		require.NotRegexp(t, `.{81}`, out.String())
		require.Equal(t, 2, strings.Count(unwrapped(out.String()), long))
		if terminal {
			require.Equal(t, strings.Count(out.String(), "\n")-said, s.drawn)
		}
	}

	// Tables fit without wrapping.
	r := fine()
	r.workers, r.plainHandled, r.verdict.Records, r.verdict.Duplicates = MaxWorkers, 10_000, 1_000_000, nil
	require.Contains(t, r.String(), "FALLS SHORT")
	require.NotRegexp(t, `.{81}`, r.String()+someFrame().table(0))
}
