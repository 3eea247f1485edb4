package lab

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
)

type fatalRecorder struct {
	testing.TB
	fatal []any
}

func (r *fatalRecorder) Fatal(args ...any) { r.fatal = args }

func TestAwait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tries, finished := 0, 0
		Await(t, func(a *Attempt) {
			tries++
			require.Equal(a, 3, tries)
			finished++
		})
		require.Equal(t, []int{3, 1}, []int{tries, finished})

		r := &fatalRecorder{TB: t}
		Until(r, func() bool { return false }, "never")
		require.ErrorContains(t, r.fatal[0].(error), "never")
		require.PanicsWithValue(t, "bug", func() { _ = Try(func(*Attempt) { panic("bug") }) })
	})
}
