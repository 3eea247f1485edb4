package image

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// A list of very many topics is copied in a time that grows with their number, not with its square: it is Apply that does
// it, for which all other groups wait.
func TestCopyOfVeryManyTopics(t *testing.T) {
	list := func(prefix string) []string {
		out := make([]string, 100_000)
		for i := range out {
			out[i] = fmt.Sprint(prefix, i)
		}
		return out
	}
	old, next := list("a"), list("b")
	next[7] = old[9]
	begin := time.Now()
	got := cloneStrings(old, next)
	require.Less(t, time.Since(begin), 5*time.Second, "the square takes half a minute")
	require.Equal(t, next, got)
}
