package admin

import (
	"context"
	"errors"
	"fmt"

	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/internal/view/registry"
	"github.com/coordinatord/coordinatord/raftstore"
)

// viewsCodes are the error codes of a change of the views, in addition to the common codes.
var viewsCodes = map[string]error{
	"exists":  view.ErrExists,
	"unknown": view.ErrUnknown,
	"invalid": view.ErrInvalid,
	"full":    view.ErrFull,
	"read":    view.ErrRead,
	"behind":  view.ErrBehind,
}

// viewsOutcome turns the outcome of a change of the views into a response.
func viewsOutcome(err error) *response {
	if err == nil {
		return &response{}
	}
	code := codeFailed
	if errors.Is(err, view.ErrNoLeader) {
		code = codeNoLeader
	}
	for c, is := range viewsCodes {
		if errors.Is(err, is) {
			code = c
		}
	}
	return &response{Code: code, Error: raftstore.Sentence(err).Error()}
}

// ChangeViews has the leader change the views; it returns the errors of [registry.Registry.Decide]. It retries across elections.
func (s *Server) ChangeViews(ctx context.Context, c registry.Change) error {
	store := s.store.Load()
	if store == nil {
		return ErrStarting
	}
	r := s.toLeader(ctx, store, &request{Op: opViews, Views: &c})
	if is, ok := viewsCodes[r.Code]; ok {
		return &responseError{r.Error, is}
	}
	switch r.Code {
	case codeRefused: // the response of a release without views
		return fmt.Errorf("%w: the leader does not", view.ErrBehind)
	case codeNoLeader:
		return fmt.Errorf("%w: %s", view.ErrNoLeader, r.Error)
	}
	return r.err()
}
