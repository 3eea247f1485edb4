package admin

import (
	"context"

	"github.com/coordinatord/coordinatord/internal/fetch/cache"
	"github.com/coordinatord/coordinatord/raftstore"
)

// opLanesPassed asks the leader whether the log start has passed every lane of a partition.
const opLanesPassed = "lanes-passed"

// LanesPassed returns the leader's result of [Server.Passed]. It retries across elections, and returns false if ctx ends first or the
// leader is older than v0.4.0.
func (s *Server) LanesPassed(ctx context.Context, d *cache.Deletion) bool {
	store := s.store.Load()
	return store != nil && s.toLeader(ctx, store, &request{Op: opLanesPassed, Deletion: d}).Passed
}

func (s *Server) lanesPassed(ctx context.Context, store *raftstore.Store, d *cache.Deletion) *response {
	if d == nil || len(d.Cursors) != 1 {
		return outcome(errFrame)
	}
	passed, err := s.Passed(d)
	if !passed {
		return outcome(err)
	}
	confirmed := make(chan error, 1) // a leader that was frozen does not know of its successor
	store.Confirm(func(err error) { confirmed <- err })
	select {
	case err = <-confirmed:
	case <-ctx.Done():
		err = ctx.Err()
	}
	r := outcome(err)
	r.Passed = err == nil
	return r
}
