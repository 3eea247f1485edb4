package admin

import (
	"context"
	"errors"
	"fmt"

	"github.com/coordinatord/coordinatord/internal/view"
	"github.com/coordinatord/coordinatord/internal/view/registry"
	"github.com/coordinatord/coordinatord/raftstore"
)

// viewsCodes are the codes of answers to a change of the views, beside those that all requests have.
var viewsCodes = map[string]error{
	"exists":  view.ErrExists,
	"unknown": view.ErrUnknown,
	"invalid": view.ErrInvalid,
	"full":    view.ErrFull,
	"read":    view.ErrRead,
	"behind":  view.ErrBehind,
}

// viewsOutcome turns the outcome of a change of the views into an answer.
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

// ChangeViews has the leader, wherever it is, change the views; the errors are those of [registry.Registry.Decide]. It rides out an
// election.
func (s *Server) ChangeViews(ctx context.Context, c registry.Change) error {
	store := s.store.Load()
	if store == nil {
		return ErrStarting
	}
	r := s.toLeader(ctx, store, &request{Op: opViews, Views: &c})
	if is, ok := viewsCodes[r.Code]; ok {
		return &answerError{r.Error, is}
	}
	switch r.Code {
	case codeRefused: // what a release before the views answers
		return fmt.Errorf("%w: the one that leads does not", view.ErrBehind)
	case codeNoLeader:
		return fmt.Errorf("%w: %s", view.ErrNoLeader, r.Error)
	}
	return r.err()
}
