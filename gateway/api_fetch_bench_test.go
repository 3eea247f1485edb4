package gateway_test

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/coordinatord/coordinatord/internal/test/load"
)

// BenchmarkIdleFetch polls the end of 100 virtual partitions. The allocations include those of the client and the fake broker.
func BenchmarkIdleFetch(b *testing.B) {
	for _, epoch := range []int32{-1, 0} {
		b.Run(fmt.Sprint("session=", epoch == 0), func(b *testing.B) {
			s := newStand(b, 1, localFunc(echo), nil, kfake.SeedTopics(1, "orders"))
			v, f := s.show("orders.x100", "orders", 1, 100), s.fetcher()
			full := f.request(at{v.Name, 0, 0})
			for p := int32(1); p < v.Size(); p++ {
				full.Topics[0].Partitions = append(full.Topics[0].Partitions, f.request(at{v.Name, p, 0}).Topics[0].Partitions...)
			}
			full.SessionEpoch, full.MinBytes = epoch, 0
			require.Len(b, f.do(full).Topics[0].Partitions, 100)
			next := func() *kmsg.FetchRequest { return full }
			if epoch == 0 {
				next = func() *kmsg.FetchRequest {
					req := f.request()
					req.MinBytes = 0
					f.epoch++
					return req
				}
			}
			b.ReportAllocs()
			defer reportCPU(b)()
			for b.Loop() {
				_, err := f.nc.Write(load.Frame(next(), 1))
				require.NoError(b, err)
				_, err = f.read()
				require.NoError(b, err)
			}
		})
	}
}
