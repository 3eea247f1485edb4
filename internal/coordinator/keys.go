package coordinator

import (
	"context"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// ChangePark parks, retries or skips a slot. After an error the change may still be stored.
func (l *Loop) ChangePark(ctx context.Context, change event.ChangePark) (event.ChangeParkResult, error) {
	out := new(event.ChangeParkResult)
	request := func(id event.ReqID) event.Event {
		change.Req = id
		return change
	}
	code, err := l.query(ctx, request, func(res event.Result) image.Code {
		*out = res.(event.ChangeParkResult)
		return out.Code
	})
	switch {
	case err != nil:
		return event.ChangeParkResult{}, err
	case code != out.Code || code == image.NotCoordinator || code == image.CoordinatorLoadInProgress:
		return event.ChangeParkResult{}, ErrNotLeading
	}
	return *out, nil
}
