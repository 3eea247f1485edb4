package main

import (
	"runtime"
	"runtime/metrics"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/require"
)

func TestKeepHeap(t *testing.T) {
	goal := func() uint64 {
		runtime.GC()
		s := []metrics.Sample{{Name: "/gc/heap/goal:bytes"}}
		metrics.Read(s)
		return s[0].Value.Uint64()
	}
	t.Cleanup(func() { heapFloor = nil })

	t.Setenv("GOGC", "100")
	t.Setenv("GOMEMLIMIT", "")
	keepHeap()
	require.Nil(t, heapFloor, "somebody has decided otherwise")

	t.Setenv("GOGC", "")
	before := goal()
	keepHeap()
	require.GreaterOrEqual(t, goal(), before+heapFloorBytes)
	require.GreaterOrEqual(t, goal(), uint64(2*heapFloorBytes))
	runtime.KeepAlive(heapFloor)
}

func TestOnlyTheDefaultCacheShrinksToItsContainer(t *testing.T) {
	for limit, want := range map[int64]int64{0: 256, 32: 16, 512: 128, 1024: 256, 8192: 256} {
		d, cmd := newDaemonFlags(), new(cobra.Command)
		d.register(cmd)
		fitContainer(&d.config, cmd.Flags(), limit<<20)
		require.Equal(t, want<<20, d.config.ViewCacheBytes)

		require.NoError(t, cmd.Flags().Set("view-cache-bytes", "268435456"))
		fitContainer(&d.config, cmd.Flags(), limit<<20)
		require.EqualValues(t, 256<<20, d.config.ViewCacheBytes)
	}
}
