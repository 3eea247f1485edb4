package fetch

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestHashIsThatOfKafka(t *testing.T) {
	require.Equal(t, int32(-973932308), int32(murmur2([]byte("21"))))
	require.Equal(t, int32(-790332482), int32(murmur2([]byte("foobar"))))
	require.Equal(t, int32(-985981536), int32(murmur2([]byte("a-little-bit-long-string"))))
	require.Equal(t, int32(479470107), int32(murmur2([]byte("abc"))))
}
