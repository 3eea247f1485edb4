package setting

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBytes(t *testing.T) {
	var n int32
	for text, want := range map[string]int32{"1GiB": 1 << 30, "1.5 gib": 3 << 29, "512Mi": 1 << 29, "2MB": 2e6, "09kB": 9000, "7B": 7, "0.1KiB": 102} {
		require.NoError(t, Bytes(&n).Set(text), text)
		require.Equal(t, want, n, text)
	}
	for _, text := range []string{"", "GiB", "1G", "1.5", "-1GiB", "1iB", "2GiB", "16777216TiB"} {
		require.Error(t, Bytes(&n).Set(text), text)
	}
}

// Every integer means what it means to an integer flag.
func FuzzBytes(f *testing.F) {
	for _, text := range []string{"1GiB", "0x1B", "0b1", "010", "1_000", "-1"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		var n int64
		err := Bytes(&n).Set(text)
		if want, notInteger := strconv.ParseInt(text, 0, 64); notInteger == nil {
			require.NoError(t, err)
			require.Equal(t, want, n)
		}
	})
}
