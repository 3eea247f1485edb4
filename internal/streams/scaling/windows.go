package scaling

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// admitWindows answers [scale.Change.Windows] for a record, which may be nil. A refusal is stored, since it ends the instances that could
// tell the next leader.
func (d *Driver) admitWindows(ctx context.Context, app *scale.App, changelog string) error {
	if !app.Unchecked(changelog) {
		return nil
	}
	if app.Refused == "" && app.Phase == scale.Open { // in other phases the record belongs to a command
		wanted := *app
		wanted.Refused = changelog
		next, err := scale.Apps{app}.Successor(&wanted, time.Now().UnixMilli())
		if err != nil {
			return err
		}
		if err := d.store(ctx, app, next, zap.String("reason", app.LateRecords(changelog))); err != nil {
			return err
		}
	}
	return scale.Refusef("%s", app.LateRecords(changelog))
}
