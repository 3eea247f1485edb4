package raftstore

import (
	"testing"

	"github.com/stretchr/testify/require"
)

type pendingFuture chan error

func (f pendingFuture) Error() error { return <-f }

func TestAnUnresolvedFutureDoesNotHoldUpAStop(t *testing.T) {
	future, stop := make(pendingFuture, 1), make(chan struct{})
	defer close(future)
	future <- ErrNotLeader
	require.ErrorIs(t, awaitFuture(future, stop), ErrNotLeader)
	close(stop)
	require.ErrorIs(t, awaitFuture(future, stop), ErrClosed)
}
