package admin

import (
	"context"
	"errors"

	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

// opKeyChange parks, retries or skips a key; it is sent to the leader.
const opKeyChange = "key-change"

// keyChange is the content of an opKeyChange request.
type keyChange struct {
	Group string `json:"group"`
	User  string `json:"user"`
	laneconfig.KeyChange
}

// ChangeKey has the leader run [Server.StoreKey]. It retries across elections.
func (s *Server) ChangeKey(ctx context.Context, group, user string, c laneconfig.KeyChange) error {
	store := s.store.Load()
	if store == nil {
		return ErrStarting
	}
	r := s.toLeader(ctx, store, &request{Op: opKeyChange, KeyChange: &keyChange{group, user, c}})
	if r.KeyError != nil {
		return r.KeyError
	}
	return r.err()
}

func (s *Server) changeKey(ctx context.Context, req *keyChange) *response {
	if req == nil {
		return outcome(errFrame)
	}
	err := s.StoreKey(ctx, req.Group, req.User, req.KeyChange)
	r := outcome(err)
	r.KeyError, _ = errors.AsType[*laneconfig.KeyError](err)
	return r
}
