package connlimit

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestLimitsFollowOpenFiles(t *testing.T) {
	unset := Limits{Unlimited, Unlimited}
	require.Equal(t, Limits{42, 38}, unset.Within(256))
	require.Equal(t, Limits{86_016, 77_415}, unset.Within(262_144))
	require.Equal(t, Limits{42, 40}, Limits{Unlimited, 40}.Within(256))
	require.Equal(t, Limits{100, Unlimited}, Limits{100, Unlimited}.Within(256), "the operator's total holds")
}
