package codec

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestInternerIsBounded(t *testing.T) {
	var n Interner
	for i := range maxInterned + 10 {
		n.intern([]byte(fmt.Sprint(i)))
	}
	require.LessOrEqual(t, len(n.m), maxInterned)
	before := len(n.m)
	require.Equal(t, strings.Repeat("x", 300), n.intern([]byte(strings.Repeat("x", 300))))
	require.Len(t, n.m, before)
}
