package gateway

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/coordinatord/coordinatord/internal/test/realkafka"
)

// FreePorts reserves n consecutive ports of the loopback address until the test ends.
func FreePorts(t testing.TB, n int) int32 {
	t.Helper()
	p, err := realkafka.ReservePorts(n)
	require.NoError(t, err)
	t.Cleanup(p.Release)
	return int32(p.Numbers[0])
}
