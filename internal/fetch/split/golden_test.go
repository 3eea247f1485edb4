package split

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestBatchesOfRealClients has what Kafka's own code wrote (4.4.0, testdata/WriteBatches.java; compacted, so that some last offsets are
// missing and one batch is empty) and what librdkafka 2.0.2 produced.
func TestBatchesOfRealClients(t *testing.T) {
	files, err := filepath.Glob("testdata/*-*.bin")
	require.NoError(t, err)
	require.Len(t, files, 10)
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			client, kind, _ := strings.Cut(strings.TrimSuffix(filepath.Base(file), ".bin"), "-")
			set, err := os.ReadFile(file)
			require.NoError(t, err)
			s := new(Splitter)
			if kind == "transactions" {
				got, err := divide(t, s, Input{Records: set, Aborted: []Aborted{{ProducerID: 1, FirstOffset: 0}}, Rule: rule(3, 4)}, Encoding{})
				require.NoError(t, err)
				require.Equal(t, []int64{0, 6}, []int64{got.first, got.next})
				var offsets []int64
				for _, r := range recordsOf(decode(t, bytes.Join(got.buckets, nil))...) {
					offsets = append(offsets, r.offset)
				}
				require.ElementsMatch(t, []int64{3, 4}, offsets)
				return
			}
			got := checkSplit(t, s, set, rule(3, 4))
			records, kinds := 0, map[string]bool{}
			for _, b := range decode(t, set) {
				records += len(b.records)
				kinds[codec(b.codec).String()] = true
			}
			if client == "java" {
				require.Equal(t, 50+30+30, records)
				require.Equal(t, int64(300), got.next)
			} else {
				require.Equal(t, 150, records)
				require.Equal(t, int64(150), got.next)
			}
			if kind != "none" {
				require.True(t, kinds[kind])
			}
		})
	}
}
