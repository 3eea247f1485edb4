package coordinator

import (
	"context"

	"github.com/coordinatord/coordinatord/internal/group/event"
	"github.com/coordinatord/coordinatord/internal/group/image"
)

// Hold sets the partitions that a group may assign; see [event.Hold]. The caller repeats it while it is pending.
func (l *Loop) Hold(ctx context.Context, group string, holdings event.Holdings, starts []image.Position) (pending bool, err error) {
	result := new(event.HoldResult)
	hold := func(id event.ReqID) event.Event {
		return event.Hold{Req: id, Group: group, Holdings: holdings, Starts: starts}
	}
	code, err := l.query(ctx, hold, func(res event.Result) image.Code {
		*result = res.(event.HoldResult)
		return result.Code
	})
	if err == nil && code != image.None {
		err = ErrNotLeading
	}
	return err == nil && result.Pending, err
}
