package daemon

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"hash/crc32"
	"runtime/debug"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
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

func TestABatchMustFitIntoTheContainer(t *testing.T) {
	t.Setenv("GOMEMLIMIT", "off")
	var records bytes.Buffer
	w, err := gzip.NewWriterLevel(&records, gzip.BestSpeed)
	require.NoError(t, err)
	_, err = w.Write(make([]byte, 17<<20))
	require.NoError(t, errors.Join(err, w.Close()))
	raw := kmsg.RecordBatch{Length: int32(49 + records.Len()), Magic: 2, Attributes: 1, NumRecords: 1, Records: records.Bytes()}
	raw.CRC = int32(crc32.Checksum(raw.AppendTo(nil)[21:], crc32.MakeTable(crc32.Castagnoli)))
	for limit, refused := range map[int64]bool{96 << 20: true, 108 << 20: false} {
		synctest.Test(t, func(t *testing.T) {
			keep := &Config{MemoryLimit: limit}
			go keepMemoryLimit(t.Context(), keep, func() cache.Stats { return cache.Stats{} }, zap.NewNop())
			synctest.Wait()
			var s split.Splitter
			s.Begin(split.Input{Records: raw.AppendTo(nil)})
			_, err := s.Next()
			require.Equal(t, refused, errors.Is(err, split.ErrTooLarge), "%v", err)
		})
	}
}
