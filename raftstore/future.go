package raftstore

import "github.com/hashicorp/raft"

// awaitFuture returns the error of a future, or ErrClosed once stop is closed: Raft leaves some futures unresolved at shutdown.
func awaitFuture(future raft.Future, stop <-chan struct{}) error {
	done := make(chan error, 1)
	go func() { done <- future.Error() }()
	select {
	case err := <-done:
		return err
	case <-stop:
		return ErrClosed
	}
}
