package daemon

import (
	"context"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/fetch/cache"
)

func TestTheRuntimeLeavesRoomForTheCache(t *testing.T) {
	given := debug.SetMemoryLimit(-1)
	for variable, want := range map[string][]int64{"": {9 << 30, 7 << 30}, "off": {given, given}} {
		t.Setenv("GOMEMLIMIT", variable)
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			var held atomic.Int64
			stats := func() cache.Stats { return cache.Stats{Held: held.Load()} }
			go keepMemoryLimit(ctx, &Config{MemoryLimit: 10 << 30, ViewCacheBytes: 2 << 30}, stats, zap.NewNop())
			for _, limit := range want {
				time.Sleep(time.Minute)
				require.Equal(t, limit, debug.SetMemoryLimit(-1))
				held.Store(1)
			}
		})
	}
}
