package service

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestADaemonThatWasGoneAtAGrantHidesNoFirstFetch(t *testing.T) {
	const age = 5 * time.Second
	require.False(t, goneDaemons{}.mayHaveServed(time.Hour))
	require.False(t, goneDaemons{{Silent: time.Hour}}.mayHaveServed(age))
	require.False(t, goneDaemons{{Silent: -1}}.mayHaveServed(age), "this leader has never heard from it")
	require.True(t, goneDaemons{{Silent: time.Hour}, {Silent: age - time.Second}}.mayHaveServed(age))
	require.True(t, goneDaemons{{Silent: time.Hour}}.mayHaveServed(time.Minute), "it may be cut off")
}
