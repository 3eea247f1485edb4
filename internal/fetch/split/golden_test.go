package split

import (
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
			s := New(3, 4)
			if kind == "transactions" {
				c, err := s.Split(set, []Aborted{{ProducerID: 1, FirstOffset: 0}})
				require.NoError(t, err)
				require.True(t, c.Transactional)
				require.Equal(t, []int64{0, 6}, []int64{c.First, c.Next})
				var offsets []int64
				for _, share := range c.Shares {
					for _, b := range decode(t, share.Bytes) {
						for _, r := range b.parsed {
							offsets = append(offsets, b.FirstOffset+int64(r.OffsetDelta))
						}
					}
				}
				require.ElementsMatch(t, []int64{3, 4}, offsets)
				return
			}
			checkSplit(t, s, set)
			records, kinds := 0, map[string]bool{}
			for _, b := range decode(t, set) {
				records += len(b.records)
				kinds[codec(b.codec).String()] = true
			}
			c, err := s.Split(set, nil)
			require.NoError(t, err)
			if client == "java" {
				require.Equal(t, 50+30+30, records)
				require.Equal(t, int64(300), c.Next)
			} else {
				require.Equal(t, 150, records)
				require.Equal(t, int64(150), c.Next)
			}
			if kind != "none" {
				require.True(t, kinds[kind])
			}
		})
	}
}
