package scan

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/coordinatord/coordinatord/internal/fetch"
	"github.com/coordinatord/coordinatord/internal/fetch/split"
)

// batchesAt returns three batches of one offset each, beginning before an offset, and a part of the next.
func batchesAt(offset int64) (batches []byte) {
	for i := range int64(4) {
		batches = split.AppendBatch(batches, offset-1+i, 0, 0, []byte{12, 0, 0, 0, 1, 1, 0})
	}
	return batches[:len(batches)-1]
}

func offsetsOf(ctx context.Context, f Fetch) (offsets []int64, err error) {
	for page, err := range f.Scan(ctx, fetch.Log{Topic: "t"}, 3, 8, ReadCommitted) {
		if err != nil {
			return offsets, err
		}
		records, err := page.Records()
		if err != nil {
			return offsets, err
		}
		for _, r := range records {
			offsets = append(offsets, r.Offset)
		}
	}
	return offsets, nil
}

func TestAScanHasEachOffsetOnceOrFails(t *testing.T) {
	damaged := batchesAt(5)
	damaged[100]++
	for name, c := range map[string]struct {
		batches []byte // at offset 5
		err     error
		lasts   time.Duration
		want    string
	}{
		"an election":            {nil, kerr.NotLeaderForPartition, retryFor / 2, ""},
		"a lost connection":      {nil, io.EOF, retryFor / 2, ""},
		"a high watermark lags":  {nil, nil, retryFor / 2, ""},
		"a log that ends early":  {nil, nil, 2 * retryFor, "no records"},
		"retention":              {nil, kerr.OffsetOutOfRange, time.Second, "OFFSET_OUT_OF_RANGE"},
		"the caller's own limit": {nil, Final(io.EOF), time.Second, "EOF"},
		"a damaged batch":        {damaged, nil, time.Second, "cannot read partition 0 at offset 5 of t"},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			offsets, err := offsetsOf(t.Context(), func(_ context.Context, q Request) (Response, error) {
				if q.Offset == 5 && time.Since(began) < c.lasts {
					return Response{Batches: c.batches}, c.err
				}
				return Response{Batches: batchesAt(q.Offset)}, nil
			})
			if c.want == "" {
				require.NoError(t, err, name)
				require.Equal(t, []int64{3, 4, 5, 6, 7}, offsets, name)
			} else {
				require.ErrorContains(t, err, c.want, name)
				require.Equal(t, []int64{3, 4}, offsets, name)
			}
		})
	}
}
