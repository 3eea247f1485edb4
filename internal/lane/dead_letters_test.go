package lane

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSpringDeadLetters(t *testing.T) {
	names := []string{"a", "a-b-dlt", "a-dlt", "a-dlt2", "a-retry", "a-retry-0", "a-retry-1000-1", "a-retry-x", "a.DLT", "b-dlt"}
	require.Equal(t, []string{"a-dlt", "a-retry", "a-retry-0", "a-retry-1000-1", "a.DLT"}, SpringDeadLetters("a", names))
	require.Equal(t, []string{"a-dlt", "a-retry", "a-retry-1000-1", "a.DLT"}, SpringDeadLetters("a-retry-0", names))
	require.Empty(t, SpringDeadLetters("c", names))
}
