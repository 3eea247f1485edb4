package leak

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestVerify(t *testing.T) {
	require.Zero(t, Verify(0))
	require.Equal(t, 2, Verify(2), "a failure is told as it is")

	end := make(chan struct{})
	go func() { <-end }()
	time.AfterFunc(time.Second, func() { close(end) })
	require.Zero(t, Verify(0), "a goroutine that ends a little later is none that is left")

	defer func(n int) { tries = n }(tries)
	tries = 1
	stay := make(chan struct{})
	defer close(stay)
	go func() { <-stay }()
	require.Equal(t, 1, Verify(0))
}
