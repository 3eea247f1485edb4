package scaling

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/coordinatord/coordinatord/internal/streams/scale"
)

// admitWindows answers [scale.Change.Windows] for a record, which may be nil. A refusal is stored, since it ends the instances that could
// tell the next leader. While a daemon is outdated, no consent could be stored, so none is needed.
func (d *Driver) admitWindows(ctx context.Context, app *scale.App, changelog string) error {
	if !app.Unchecked(changelog) || d.Cluster.Outdated() != nil {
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
