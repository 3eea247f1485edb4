package shard

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEachRowIsInOneShard(t *testing.T) {
	for of := 1; of < 5; of++ {
		for row := range 20 {
			var s Shard
			require.True(t, s.Has(row))
			found := 0
			for i := range of {
				require.NoError(t, s.Set(fmt.Sprint(i+1, "/", of)))
				if s.Has(row) {
					found++
				}
			}
			require.Equal(t, 1, found)
		}
	}
}

func TestAShardWithoutRowsIsRefused(t *testing.T) {
	for _, text := range []string{"0/3", "4/3", "1/0", "-1/-1", "1", "1/2/3", "a/b"} {
		require.Error(t, new(Shard).Set(text), text)
	}
}
