package coordinator

import (
	"context"
	"time"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
	"github.com/coordinatord/coordinatord/internal/lane/laneconfig"
)

// ChangePause pauses or resumes a group, or reads its pause. After an error the change may still be stored.
func (l *Loop) ChangePause(ctx context.Context, change event.ChangePause) (event.ChangePauseResult, error) {
	out := new(event.ChangePauseResult)
	request := func(id event.ReqID) event.Event {
		change.Req = id
		return change
	}
	code, err := l.query(ctx, request, func(res event.Result) image.Code {
		*out = res.(event.ChangePauseResult)
		return out.Code
	})
	switch {
	case err != nil:
		return event.ChangePauseResult{}, err
	case code != out.Code || code == image.NotCoordinator || code == image.CoordinatorLoadInProgress:
		return event.ChangePauseResult{}, ErrNotLeading
	}
	return *out, nil
}

// PauseJSON returns a pause as operators see it, and nil for nil.
func PauseJSON(p *event.Pause) *laneconfig.Pause {
	if p == nil {
		return nil
	}
	out := &laneconfig.Pause{Since: time.UnixMilli(p.Since).UTC(), Reason: p.Reason, WaitsFor: p.WaitsFor}
	if p.Until != 0 {
		out.Until = time.UnixMilli(p.Until).UTC()
	}
	return out
}
